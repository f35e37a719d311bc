// Original file: proto/cadastre/v1/ownership.proto

import type { Header as _cadastre_v1_Header, Header__Output as _cadastre_v1_Header__Output } from '../../cadastre/v1/Header.ts';
import type { Long } from '@grpc/proto-loader';

export interface DescribeNodeResponse {
  'header'?: (_cadastre_v1_Header | null);
  'incarnation'?: (number | string | Long);
  'draining'?: (boolean);
  'rangesMovable'?: (number | string | Long);
  'rangesWithoutTarget'?: (number | string | Long);
  'rangesLocal'?: (number | string | Long);
  'rangesManual'?: (number | string | Long);
}

export interface DescribeNodeResponse__Output {
  'header': (_cadastre_v1_Header__Output | null);
  'incarnation': (string);
  'draining': (boolean);
  'rangesMovable': (string);
  'rangesWithoutTarget': (string);
  'rangesLocal': (string);
  'rangesManual': (string);
}
