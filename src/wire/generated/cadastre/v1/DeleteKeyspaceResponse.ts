// Original file: proto/cadastre/v1/keyspaces.proto

import type { Header as _cadastre_v1_Header, Header__Output as _cadastre_v1_Header__Output } from '../../cadastre/v1/Header.ts';
import type { Long } from '@grpc/proto-loader';

export interface DeleteKeyspaceResponse {
  'header'?: (_cadastre_v1_Header | null);
  'keyspaceId'?: (number | string | Long);
  'deleted'?: (boolean);
  'waitMs'?: (number | string | Long);
}

export interface DeleteKeyspaceResponse__Output {
  'header': (_cadastre_v1_Header__Output | null);
  'keyspaceId': (string);
  'deleted': (boolean);
  'waitMs': (string);
}
