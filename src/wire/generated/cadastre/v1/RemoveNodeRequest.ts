// Original file: proto/cadastre/v1/ownership.proto

import type { Long } from '@grpc/proto-loader';

export interface RemoveNodeRequest {
  'nodeId'?: (string);
  'incarnation'?: (number | string | Long);
  'acceptDataLoss'?: (boolean);
}

export interface RemoveNodeRequest__Output {
  'nodeId': (string);
  'incarnation': (string);
  'acceptDataLoss': (boolean);
}
