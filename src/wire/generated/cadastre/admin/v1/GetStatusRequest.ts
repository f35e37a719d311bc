// Original file: proto/cadastre/admin/v1/cluster.proto


export interface GetStatusRequest {
  'linearizableGroup'?: (number);
  '_linearizableGroup'?: "linearizableGroup";
}

export interface GetStatusRequest__Output {
  'linearizableGroup'?: (number);
  '_linearizableGroup'?: "linearizableGroup";
}
