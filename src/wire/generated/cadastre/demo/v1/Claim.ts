// Original file: proto/cadastre/demo/v1/demo.proto

import type { Long } from '@grpc/proto-loader';

export interface Claim {
  'keyspace'?: (string);
  'epoch'?: (number | string | Long);
  'nodeId'?: (string);
  'startKey'?: (Buffer | Uint8Array | string);
  'endKey'?: (Buffer | Uint8Array | string);
  'epochFloor'?: (number | string | Long);
  'maxStalenessMs'?: (number);
  'hops'?: (number);
  'operationAgeMs'?: (number);
}

export interface Claim__Output {
  'keyspace': (string);
  'epoch': (string);
  'nodeId': (string);
  'startKey': (Buffer);
  'endKey': (Buffer);
  'epochFloor': (string);
  'maxStalenessMs': (number);
  'hops': (number);
  'operationAgeMs': (number);
}
