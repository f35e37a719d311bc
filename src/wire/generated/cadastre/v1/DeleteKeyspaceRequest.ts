// Original file: proto/cadastre/v1/keyspaces.proto

import type { Long } from '@grpc/proto-loader';

export interface DeleteKeyspaceRequest {
  'keyspace'?: (string);
  'keyspaceId'?: (number | string | Long);
  'force'?: (boolean);
}

export interface DeleteKeyspaceRequest__Output {
  'keyspace': (string);
  'keyspaceId': (string);
  'force': (boolean);
}
