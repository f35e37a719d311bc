// Original file: proto/cadastre/v1/ownership.proto


export interface ExplainRangeRequest {
  'rangeId'?: (string);
}

export interface ExplainRangeRequest__Output {
  'rangeId': (string);
}
