// Original file: proto/cadastre/v1/directory.proto

import type { Header as _cadastre_v1_Header, Header__Output as _cadastre_v1_Header__Output } from '../../cadastre/v1/Header.ts';
import type { Route as _cadastre_v1_Route, Route__Output as _cadastre_v1_Route__Output } from '../../cadastre/v1/Route.ts';
import type { Staleness as _cadastre_v1_Staleness, Staleness__Output as _cadastre_v1_Staleness__Output } from '../../cadastre/v1/Staleness.ts';

export interface LookupResponse {
  'header'?: (_cadastre_v1_Header | null);
  'route'?: (_cadastre_v1_Route | null);
  'staleness'?: (_cadastre_v1_Staleness | null);
  'position'?: (Buffer | Uint8Array | string);
  '_position'?: "position";
}

export interface LookupResponse__Output {
  'header': (_cadastre_v1_Header__Output | null);
  'route': (_cadastre_v1_Route__Output | null);
  'staleness': (_cadastre_v1_Staleness__Output | null);
  'position'?: (Buffer);
  '_position'?: "position";
}
