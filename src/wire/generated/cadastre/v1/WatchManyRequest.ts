// Original file: proto/cadastre/v1/directory.proto

import type { WatchRequest as _cadastre_v1_WatchRequest, WatchRequest__Output as _cadastre_v1_WatchRequest__Output } from '../../cadastre/v1/WatchRequest.ts';
import type { Long } from '@grpc/proto-loader';

export interface WatchManyRequest {
  'id'?: (number | string | Long);
  'start'?: (_cadastre_v1_WatchRequest | null);
  'taken'?: (number);
  'cancel'?: (boolean);
  'step'?: "start"|"taken"|"cancel";
}

export interface WatchManyRequest__Output {
  'id': (string);
  'start'?: (_cadastre_v1_WatchRequest__Output | null);
  'taken'?: (number);
  'cancel'?: (boolean);
  'step'?: "start"|"taken"|"cancel";
}
