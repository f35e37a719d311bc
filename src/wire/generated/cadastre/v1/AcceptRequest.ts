// Original file: proto/cadastre/v1/ownership.proto

import type { Owner as _cadastre_v1_Owner, Owner__Output as _cadastre_v1_Owner__Output } from '../../cadastre/v1/Owner.ts';
import type { AcceptItem as _cadastre_v1_AcceptItem, AcceptItem__Output as _cadastre_v1_AcceptItem__Output } from '../../cadastre/v1/AcceptItem.ts';

export interface AcceptRequest {
  'owner'?: (_cadastre_v1_Owner | null);
  'group'?: (number);
  'ranges'?: (_cadastre_v1_AcceptItem)[];
}

export interface AcceptRequest__Output {
  'owner': (_cadastre_v1_Owner__Output | null);
  'group': (number);
  'ranges': (_cadastre_v1_AcceptItem__Output)[];
}
