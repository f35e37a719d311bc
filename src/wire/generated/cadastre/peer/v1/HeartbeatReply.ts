// Original file: proto/cadastre/peer/v1/peer.proto

import type { Long } from '@grpc/proto-loader';

export interface HeartbeatReply {
  'round'?: (number | string | Long);
  'promiseMs'?: (number | string | Long);
  'appliedIndex'?: (number | string | Long);
  '_appliedIndex'?: "appliedIndex";
}

export interface HeartbeatReply__Output {
  'round': (string);
  'promiseMs': (string);
  'appliedIndex'?: (string);
  '_appliedIndex'?: "appliedIndex";
}
