// Original file: proto/cadastre/v1/directory.proto

import type { ReadOptions as _cadastre_v1_ReadOptions, ReadOptions__Output as _cadastre_v1_ReadOptions__Output } from '../../cadastre/v1/ReadOptions.ts';

export interface LookupRequest {
  'keyspace'?: (string);
  'key'?: (Buffer | Uint8Array | string);
  'read'?: (_cadastre_v1_ReadOptions | null);
  'hashKey'?: (boolean);
}

export interface LookupRequest__Output {
  'keyspace': (string);
  'key': (Buffer);
  'read': (_cadastre_v1_ReadOptions__Output | null);
  'hashKey': (boolean);
}
