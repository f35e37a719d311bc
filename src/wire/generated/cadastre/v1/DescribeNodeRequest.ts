// Original file: proto/cadastre/v1/ownership.proto


export interface DescribeNodeRequest {
  'nodeId'?: (string);
}

export interface DescribeNodeRequest__Output {
  'nodeId': (string);
}
