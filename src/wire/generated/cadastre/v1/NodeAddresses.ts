// Original file: proto/cadastre/v1/directory.proto

import type { Owner as _cadastre_v1_Owner, Owner__Output as _cadastre_v1_Owner__Output } from '../../cadastre/v1/Owner.ts';
import type { Long } from '@grpc/proto-loader';

export interface NodeAddresses {
  'owner'?: (_cadastre_v1_Owner | null);
  'addresses'?: (string)[];
  'revision'?: (number | string | Long);
}

export interface NodeAddresses__Output {
  'owner': (_cadastre_v1_Owner__Output | null);
  'addresses': (string)[];
  'revision': (string);
}
