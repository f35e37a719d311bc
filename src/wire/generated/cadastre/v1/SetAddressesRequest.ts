// Original file: proto/cadastre/v1/ownership.proto

import type { Owner as _cadastre_v1_Owner, Owner__Output as _cadastre_v1_Owner__Output } from '../../cadastre/v1/Owner.ts';
import type { Long } from '@grpc/proto-loader';

export interface SetAddressesRequest {
  'owner'?: (_cadastre_v1_Owner | null);
  'sequence'?: (number | string | Long);
  'addresses'?: (string)[];
}

export interface SetAddressesRequest__Output {
  'owner': (_cadastre_v1_Owner__Output | null);
  'sequence': (string);
  'addresses': (string)[];
}
