// Original file: proto/cadastre/v1/ownership.proto

import type { Header as _cadastre_v1_Header, Header__Output as _cadastre_v1_Header__Output } from '../../cadastre/v1/Header.ts';

export interface ExplainRangeResponse {
  'header'?: (_cadastre_v1_Header | null);
  'reason'?: (string);
  'message'?: (string);
  'holderNodeId'?: (string);
}

export interface ExplainRangeResponse__Output {
  'header': (_cadastre_v1_Header__Output | null);
  'reason': (string);
  'message': (string);
  'holderNodeId': (string);
}
