// Original file: proto/cadastre/v1/directory.proto

import type { WatchFrame as _cadastre_v1_WatchFrame, WatchFrame__Output as _cadastre_v1_WatchFrame__Output } from '../../cadastre/v1/WatchFrame.ts';
import type { Status as _google_rpc_Status, Status__Output as _google_rpc_Status__Output } from '../../google/rpc/Status.ts';
import type { Long } from '@grpc/proto-loader';

export interface WatchManyResponse {
  'id'?: (number | string | Long);
  'frame'?: (_cadastre_v1_WatchFrame | null);
  'end'?: (_google_rpc_Status | null);
  'outcome'?: "frame"|"end";
}

export interface WatchManyResponse__Output {
  'id': (string);
  'frame'?: (_cadastre_v1_WatchFrame__Output | null);
  'end'?: (_google_rpc_Status__Output | null);
  'outcome'?: "frame"|"end";
}
