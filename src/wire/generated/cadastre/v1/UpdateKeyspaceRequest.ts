// Original file: proto/cadastre/v1/keyspaces.proto

import type { RequestId as _cadastre_v1_RequestId, RequestId__Output as _cadastre_v1_RequestId__Output } from '../../cadastre/v1/RequestId.ts';
import type { Placement as _cadastre_v1_Placement, Placement__Output as _cadastre_v1_Placement__Output } from '../../cadastre/v1/Placement.ts';

export interface UpdateKeyspaceRequest {
  'requestId'?: (_cadastre_v1_RequestId | null);
  'keyspace'?: (string);
  'leaseDurationMs'?: (number);
  'renewIntervalMs'?: (number);
  'placement'?: (_cadastre_v1_Placement);
  'reassignAfterMs'?: (number);
  'requiredLabels'?: ({[key: string]: string});
}

export interface UpdateKeyspaceRequest__Output {
  'requestId': (_cadastre_v1_RequestId__Output | null);
  'keyspace': (string);
  'leaseDurationMs': (number);
  'renewIntervalMs': (number);
  'placement': (_cadastre_v1_Placement__Output);
  'reassignAfterMs': (number);
  'requiredLabels': ({[key: string]: string});
}
