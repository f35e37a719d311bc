// Original file: proto/cadastre/v1/ownership.proto

import type { Long } from '@grpc/proto-loader';

export interface AcceptItem {
  'rangeId'?: (string);
  'epoch'?: (number | string | Long);
  'descriptorRevision'?: (number | string | Long);
}

export interface AcceptItem__Output {
  'rangeId': (string);
  'epoch': (string);
  'descriptorRevision': (string);
}
