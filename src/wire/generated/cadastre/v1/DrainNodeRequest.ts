// Original file: proto/cadastre/v1/ownership.proto

import type { RequestId as _cadastre_v1_RequestId, RequestId__Output as _cadastre_v1_RequestId__Output } from '../../cadastre/v1/RequestId.ts';
import type { Long } from '@grpc/proto-loader';

export interface DrainNodeRequest {
  'requestId'?: (_cadastre_v1_RequestId | null);
  'nodeId'?: (string);
  'incarnation'?: (number | string | Long);
  'undrain'?: (boolean);
}

export interface DrainNodeRequest__Output {
  'requestId': (_cadastre_v1_RequestId__Output | null);
  'nodeId': (string);
  'incarnation': (string);
  'undrain': (boolean);
}
