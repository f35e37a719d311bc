// Original file: proto/cadastre/v1/ownership.proto

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { AcceptRequest as _cadastre_v1_AcceptRequest, AcceptRequest__Output as _cadastre_v1_AcceptRequest__Output } from '../../cadastre/v1/AcceptRequest.ts';
import type { AcceptResponse as _cadastre_v1_AcceptResponse, AcceptResponse__Output as _cadastre_v1_AcceptResponse__Output } from '../../cadastre/v1/AcceptResponse.ts';
import type { BoundsResponse as _cadastre_v1_BoundsResponse, BoundsResponse__Output as _cadastre_v1_BoundsResponse__Output } from '../../cadastre/v1/BoundsResponse.ts';
import type { DescribeNodeRequest as _cadastre_v1_DescribeNodeRequest, DescribeNodeRequest__Output as _cadastre_v1_DescribeNodeRequest__Output } from '../../cadastre/v1/DescribeNodeRequest.ts';
import type { DescribeNodeResponse as _cadastre_v1_DescribeNodeResponse, DescribeNodeResponse__Output as _cadastre_v1_DescribeNodeResponse__Output } from '../../cadastre/v1/DescribeNodeResponse.ts';
import type { DrainNodeRequest as _cadastre_v1_DrainNodeRequest, DrainNodeRequest__Output as _cadastre_v1_DrainNodeRequest__Output } from '../../cadastre/v1/DrainNodeRequest.ts';
import type { DrainNodeResponse as _cadastre_v1_DrainNodeResponse, DrainNodeResponse__Output as _cadastre_v1_DrainNodeResponse__Output } from '../../cadastre/v1/DrainNodeResponse.ts';
import type { ExplainRangeRequest as _cadastre_v1_ExplainRangeRequest, ExplainRangeRequest__Output as _cadastre_v1_ExplainRangeRequest__Output } from '../../cadastre/v1/ExplainRangeRequest.ts';
import type { ExplainRangeResponse as _cadastre_v1_ExplainRangeResponse, ExplainRangeResponse__Output as _cadastre_v1_ExplainRangeResponse__Output } from '../../cadastre/v1/ExplainRangeResponse.ts';
import type { GrantRequest as _cadastre_v1_GrantRequest, GrantRequest__Output as _cadastre_v1_GrantRequest__Output } from '../../cadastre/v1/GrantRequest.ts';
import type { GrantResponse as _cadastre_v1_GrantResponse, GrantResponse__Output as _cadastre_v1_GrantResponse__Output } from '../../cadastre/v1/GrantResponse.ts';
import type { MergeRangesRequest as _cadastre_v1_MergeRangesRequest, MergeRangesRequest__Output as _cadastre_v1_MergeRangesRequest__Output } from '../../cadastre/v1/MergeRangesRequest.ts';
import type { OpenSessionRequest as _cadastre_v1_OpenSessionRequest, OpenSessionRequest__Output as _cadastre_v1_OpenSessionRequest__Output } from '../../cadastre/v1/OpenSessionRequest.ts';
import type { OpenSessionResponse as _cadastre_v1_OpenSessionResponse, OpenSessionResponse__Output as _cadastre_v1_OpenSessionResponse__Output } from '../../cadastre/v1/OpenSessionResponse.ts';
import type { RefuseBoundsRequest as _cadastre_v1_RefuseBoundsRequest, RefuseBoundsRequest__Output as _cadastre_v1_RefuseBoundsRequest__Output } from '../../cadastre/v1/RefuseBoundsRequest.ts';
import type { RefuseBoundsResponse as _cadastre_v1_RefuseBoundsResponse, RefuseBoundsResponse__Output as _cadastre_v1_RefuseBoundsResponse__Output } from '../../cadastre/v1/RefuseBoundsResponse.ts';
import type { RegisterRequest as _cadastre_v1_RegisterRequest, RegisterRequest__Output as _cadastre_v1_RegisterRequest__Output } from '../../cadastre/v1/RegisterRequest.ts';
import type { RegisterResponse as _cadastre_v1_RegisterResponse, RegisterResponse__Output as _cadastre_v1_RegisterResponse__Output } from '../../cadastre/v1/RegisterResponse.ts';
import type { ReleaseRequest as _cadastre_v1_ReleaseRequest, ReleaseRequest__Output as _cadastre_v1_ReleaseRequest__Output } from '../../cadastre/v1/ReleaseRequest.ts';
import type { ReleaseResponse as _cadastre_v1_ReleaseResponse, ReleaseResponse__Output as _cadastre_v1_ReleaseResponse__Output } from '../../cadastre/v1/ReleaseResponse.ts';
import type { RemoveNodeRequest as _cadastre_v1_RemoveNodeRequest, RemoveNodeRequest__Output as _cadastre_v1_RemoveNodeRequest__Output } from '../../cadastre/v1/RemoveNodeRequest.ts';
import type { RemoveNodeResponse as _cadastre_v1_RemoveNodeResponse, RemoveNodeResponse__Output as _cadastre_v1_RemoveNodeResponse__Output } from '../../cadastre/v1/RemoveNodeResponse.ts';
import type { RenewRequest as _cadastre_v1_RenewRequest, RenewRequest__Output as _cadastre_v1_RenewRequest__Output } from '../../cadastre/v1/RenewRequest.ts';
import type { RenewResponse as _cadastre_v1_RenewResponse, RenewResponse__Output as _cadastre_v1_RenewResponse__Output } from '../../cadastre/v1/RenewResponse.ts';
import type { SetAddressesRequest as _cadastre_v1_SetAddressesRequest, SetAddressesRequest__Output as _cadastre_v1_SetAddressesRequest__Output } from '../../cadastre/v1/SetAddressesRequest.ts';
import type { SetAddressesResponse as _cadastre_v1_SetAddressesResponse, SetAddressesResponse__Output as _cadastre_v1_SetAddressesResponse__Output } from '../../cadastre/v1/SetAddressesResponse.ts';
import type { SplitRangeRequest as _cadastre_v1_SplitRangeRequest, SplitRangeRequest__Output as _cadastre_v1_SplitRangeRequest__Output } from '../../cadastre/v1/SplitRangeRequest.ts';
import type { WithdrawSuccessorRequest as _cadastre_v1_WithdrawSuccessorRequest, WithdrawSuccessorRequest__Output as _cadastre_v1_WithdrawSuccessorRequest__Output } from '../../cadastre/v1/WithdrawSuccessorRequest.ts';
import type { WithdrawSuccessorResponse as _cadastre_v1_WithdrawSuccessorResponse, WithdrawSuccessorResponse__Output as _cadastre_v1_WithdrawSuccessorResponse__Output } from '../../cadastre/v1/WithdrawSuccessorResponse.ts';

export interface OwnershipClient extends grpc.Client {
  Accept(argument: _cadastre_v1_AcceptRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  Accept(argument: _cadastre_v1_AcceptRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  Accept(argument: _cadastre_v1_AcceptRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  Accept(argument: _cadastre_v1_AcceptRequest, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  accept(argument: _cadastre_v1_AcceptRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  accept(argument: _cadastre_v1_AcceptRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  accept(argument: _cadastre_v1_AcceptRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  accept(argument: _cadastre_v1_AcceptRequest, callback: grpc.requestCallback<_cadastre_v1_AcceptResponse__Output>): grpc.ClientUnaryCall;
  
  DescribeNode(argument: _cadastre_v1_DescribeNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  DescribeNode(argument: _cadastre_v1_DescribeNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  DescribeNode(argument: _cadastre_v1_DescribeNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  DescribeNode(argument: _cadastre_v1_DescribeNodeRequest, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  describeNode(argument: _cadastre_v1_DescribeNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  describeNode(argument: _cadastre_v1_DescribeNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  describeNode(argument: _cadastre_v1_DescribeNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  describeNode(argument: _cadastre_v1_DescribeNodeRequest, callback: grpc.requestCallback<_cadastre_v1_DescribeNodeResponse__Output>): grpc.ClientUnaryCall;
  
  DrainNode(argument: _cadastre_v1_DrainNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  DrainNode(argument: _cadastre_v1_DrainNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  DrainNode(argument: _cadastre_v1_DrainNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  DrainNode(argument: _cadastre_v1_DrainNodeRequest, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  drainNode(argument: _cadastre_v1_DrainNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  drainNode(argument: _cadastre_v1_DrainNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  drainNode(argument: _cadastre_v1_DrainNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  drainNode(argument: _cadastre_v1_DrainNodeRequest, callback: grpc.requestCallback<_cadastre_v1_DrainNodeResponse__Output>): grpc.ClientUnaryCall;
  
  ExplainRange(argument: _cadastre_v1_ExplainRangeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  ExplainRange(argument: _cadastre_v1_ExplainRangeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  ExplainRange(argument: _cadastre_v1_ExplainRangeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  ExplainRange(argument: _cadastre_v1_ExplainRangeRequest, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  explainRange(argument: _cadastre_v1_ExplainRangeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  explainRange(argument: _cadastre_v1_ExplainRangeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  explainRange(argument: _cadastre_v1_ExplainRangeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  explainRange(argument: _cadastre_v1_ExplainRangeRequest, callback: grpc.requestCallback<_cadastre_v1_ExplainRangeResponse__Output>): grpc.ClientUnaryCall;
  
  Grant(argument: _cadastre_v1_GrantRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  Grant(argument: _cadastre_v1_GrantRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  Grant(argument: _cadastre_v1_GrantRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  Grant(argument: _cadastre_v1_GrantRequest, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  grant(argument: _cadastre_v1_GrantRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  grant(argument: _cadastre_v1_GrantRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  grant(argument: _cadastre_v1_GrantRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  grant(argument: _cadastre_v1_GrantRequest, callback: grpc.requestCallback<_cadastre_v1_GrantResponse__Output>): grpc.ClientUnaryCall;
  
  MergeRanges(argument: _cadastre_v1_MergeRangesRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  MergeRanges(argument: _cadastre_v1_MergeRangesRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  MergeRanges(argument: _cadastre_v1_MergeRangesRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  MergeRanges(argument: _cadastre_v1_MergeRangesRequest, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  mergeRanges(argument: _cadastre_v1_MergeRangesRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  mergeRanges(argument: _cadastre_v1_MergeRangesRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  mergeRanges(argument: _cadastre_v1_MergeRangesRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  mergeRanges(argument: _cadastre_v1_MergeRangesRequest, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  
  OpenSession(argument: _cadastre_v1_OpenSessionRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  OpenSession(argument: _cadastre_v1_OpenSessionRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  OpenSession(argument: _cadastre_v1_OpenSessionRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  OpenSession(argument: _cadastre_v1_OpenSessionRequest, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  openSession(argument: _cadastre_v1_OpenSessionRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  openSession(argument: _cadastre_v1_OpenSessionRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  openSession(argument: _cadastre_v1_OpenSessionRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  openSession(argument: _cadastre_v1_OpenSessionRequest, callback: grpc.requestCallback<_cadastre_v1_OpenSessionResponse__Output>): grpc.ClientUnaryCall;
  
  RefuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  RefuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  RefuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  RefuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  refuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  refuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  refuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  refuseBounds(argument: _cadastre_v1_RefuseBoundsRequest, callback: grpc.requestCallback<_cadastre_v1_RefuseBoundsResponse__Output>): grpc.ClientUnaryCall;
  
  Register(argument: _cadastre_v1_RegisterRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  Register(argument: _cadastre_v1_RegisterRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  Register(argument: _cadastre_v1_RegisterRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  Register(argument: _cadastre_v1_RegisterRequest, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  register(argument: _cadastre_v1_RegisterRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  register(argument: _cadastre_v1_RegisterRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  register(argument: _cadastre_v1_RegisterRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  register(argument: _cadastre_v1_RegisterRequest, callback: grpc.requestCallback<_cadastre_v1_RegisterResponse__Output>): grpc.ClientUnaryCall;
  
  Release(argument: _cadastre_v1_ReleaseRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  Release(argument: _cadastre_v1_ReleaseRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  Release(argument: _cadastre_v1_ReleaseRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  Release(argument: _cadastre_v1_ReleaseRequest, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  release(argument: _cadastre_v1_ReleaseRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  release(argument: _cadastre_v1_ReleaseRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  release(argument: _cadastre_v1_ReleaseRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  release(argument: _cadastre_v1_ReleaseRequest, callback: grpc.requestCallback<_cadastre_v1_ReleaseResponse__Output>): grpc.ClientUnaryCall;
  
  RemoveNode(argument: _cadastre_v1_RemoveNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  RemoveNode(argument: _cadastre_v1_RemoveNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  RemoveNode(argument: _cadastre_v1_RemoveNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  RemoveNode(argument: _cadastre_v1_RemoveNodeRequest, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  removeNode(argument: _cadastre_v1_RemoveNodeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  removeNode(argument: _cadastre_v1_RemoveNodeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  removeNode(argument: _cadastre_v1_RemoveNodeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  removeNode(argument: _cadastre_v1_RemoveNodeRequest, callback: grpc.requestCallback<_cadastre_v1_RemoveNodeResponse__Output>): grpc.ClientUnaryCall;
  
  Renew(argument: _cadastre_v1_RenewRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  Renew(argument: _cadastre_v1_RenewRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  Renew(argument: _cadastre_v1_RenewRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  Renew(argument: _cadastre_v1_RenewRequest, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  renew(argument: _cadastre_v1_RenewRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  renew(argument: _cadastre_v1_RenewRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  renew(argument: _cadastre_v1_RenewRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  renew(argument: _cadastre_v1_RenewRequest, callback: grpc.requestCallback<_cadastre_v1_RenewResponse__Output>): grpc.ClientUnaryCall;
  
  SetAddresses(argument: _cadastre_v1_SetAddressesRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  SetAddresses(argument: _cadastre_v1_SetAddressesRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  SetAddresses(argument: _cadastre_v1_SetAddressesRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  SetAddresses(argument: _cadastre_v1_SetAddressesRequest, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  setAddresses(argument: _cadastre_v1_SetAddressesRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  setAddresses(argument: _cadastre_v1_SetAddressesRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  setAddresses(argument: _cadastre_v1_SetAddressesRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  setAddresses(argument: _cadastre_v1_SetAddressesRequest, callback: grpc.requestCallback<_cadastre_v1_SetAddressesResponse__Output>): grpc.ClientUnaryCall;
  
  SplitRange(argument: _cadastre_v1_SplitRangeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  SplitRange(argument: _cadastre_v1_SplitRangeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  SplitRange(argument: _cadastre_v1_SplitRangeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  SplitRange(argument: _cadastre_v1_SplitRangeRequest, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  splitRange(argument: _cadastre_v1_SplitRangeRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  splitRange(argument: _cadastre_v1_SplitRangeRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  splitRange(argument: _cadastre_v1_SplitRangeRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  splitRange(argument: _cadastre_v1_SplitRangeRequest, callback: grpc.requestCallback<_cadastre_v1_BoundsResponse__Output>): grpc.ClientUnaryCall;
  
  WithdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  WithdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  WithdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  WithdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  withdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  withdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  withdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  withdrawSuccessor(argument: _cadastre_v1_WithdrawSuccessorRequest, callback: grpc.requestCallback<_cadastre_v1_WithdrawSuccessorResponse__Output>): grpc.ClientUnaryCall;
  
}

export interface OwnershipHandlers extends grpc.UntypedServiceImplementation {
  Accept: grpc.handleUnaryCall<_cadastre_v1_AcceptRequest__Output, _cadastre_v1_AcceptResponse>;
  
  DescribeNode: grpc.handleUnaryCall<_cadastre_v1_DescribeNodeRequest__Output, _cadastre_v1_DescribeNodeResponse>;
  
  DrainNode: grpc.handleUnaryCall<_cadastre_v1_DrainNodeRequest__Output, _cadastre_v1_DrainNodeResponse>;
  
  ExplainRange: grpc.handleUnaryCall<_cadastre_v1_ExplainRangeRequest__Output, _cadastre_v1_ExplainRangeResponse>;
  
  Grant: grpc.handleUnaryCall<_cadastre_v1_GrantRequest__Output, _cadastre_v1_GrantResponse>;
  
  MergeRanges: grpc.handleUnaryCall<_cadastre_v1_MergeRangesRequest__Output, _cadastre_v1_BoundsResponse>;
  
  OpenSession: grpc.handleUnaryCall<_cadastre_v1_OpenSessionRequest__Output, _cadastre_v1_OpenSessionResponse>;
  
  RefuseBounds: grpc.handleUnaryCall<_cadastre_v1_RefuseBoundsRequest__Output, _cadastre_v1_RefuseBoundsResponse>;
  
  Register: grpc.handleUnaryCall<_cadastre_v1_RegisterRequest__Output, _cadastre_v1_RegisterResponse>;
  
  Release: grpc.handleUnaryCall<_cadastre_v1_ReleaseRequest__Output, _cadastre_v1_ReleaseResponse>;
  
  RemoveNode: grpc.handleUnaryCall<_cadastre_v1_RemoveNodeRequest__Output, _cadastre_v1_RemoveNodeResponse>;
  
  Renew: grpc.handleUnaryCall<_cadastre_v1_RenewRequest__Output, _cadastre_v1_RenewResponse>;
  
  SetAddresses: grpc.handleUnaryCall<_cadastre_v1_SetAddressesRequest__Output, _cadastre_v1_SetAddressesResponse>;
  
  SplitRange: grpc.handleUnaryCall<_cadastre_v1_SplitRangeRequest__Output, _cadastre_v1_BoundsResponse>;
  
  WithdrawSuccessor: grpc.handleUnaryCall<_cadastre_v1_WithdrawSuccessorRequest__Output, _cadastre_v1_WithdrawSuccessorResponse>;
  
}

export interface OwnershipDefinition extends grpc.ServiceDefinition {
  Accept: MethodDefinition<_cadastre_v1_AcceptRequest, _cadastre_v1_AcceptResponse, _cadastre_v1_AcceptRequest__Output, _cadastre_v1_AcceptResponse__Output>
  DescribeNode: MethodDefinition<_cadastre_v1_DescribeNodeRequest, _cadastre_v1_DescribeNodeResponse, _cadastre_v1_DescribeNodeRequest__Output, _cadastre_v1_DescribeNodeResponse__Output>
  DrainNode: MethodDefinition<_cadastre_v1_DrainNodeRequest, _cadastre_v1_DrainNodeResponse, _cadastre_v1_DrainNodeRequest__Output, _cadastre_v1_DrainNodeResponse__Output>
  ExplainRange: MethodDefinition<_cadastre_v1_ExplainRangeRequest, _cadastre_v1_ExplainRangeResponse, _cadastre_v1_ExplainRangeRequest__Output, _cadastre_v1_ExplainRangeResponse__Output>
  Grant: MethodDefinition<_cadastre_v1_GrantRequest, _cadastre_v1_GrantResponse, _cadastre_v1_GrantRequest__Output, _cadastre_v1_GrantResponse__Output>
  MergeRanges: MethodDefinition<_cadastre_v1_MergeRangesRequest, _cadastre_v1_BoundsResponse, _cadastre_v1_MergeRangesRequest__Output, _cadastre_v1_BoundsResponse__Output>
  OpenSession: MethodDefinition<_cadastre_v1_OpenSessionRequest, _cadastre_v1_OpenSessionResponse, _cadastre_v1_OpenSessionRequest__Output, _cadastre_v1_OpenSessionResponse__Output>
  RefuseBounds: MethodDefinition<_cadastre_v1_RefuseBoundsRequest, _cadastre_v1_RefuseBoundsResponse, _cadastre_v1_RefuseBoundsRequest__Output, _cadastre_v1_RefuseBoundsResponse__Output>
  Register: MethodDefinition<_cadastre_v1_RegisterRequest, _cadastre_v1_RegisterResponse, _cadastre_v1_RegisterRequest__Output, _cadastre_v1_RegisterResponse__Output>
  Release: MethodDefinition<_cadastre_v1_ReleaseRequest, _cadastre_v1_ReleaseResponse, _cadastre_v1_ReleaseRequest__Output, _cadastre_v1_ReleaseResponse__Output>
  RemoveNode: MethodDefinition<_cadastre_v1_RemoveNodeRequest, _cadastre_v1_RemoveNodeResponse, _cadastre_v1_RemoveNodeRequest__Output, _cadastre_v1_RemoveNodeResponse__Output>
  Renew: MethodDefinition<_cadastre_v1_RenewRequest, _cadastre_v1_RenewResponse, _cadastre_v1_RenewRequest__Output, _cadastre_v1_RenewResponse__Output>
  SetAddresses: MethodDefinition<_cadastre_v1_SetAddressesRequest, _cadastre_v1_SetAddressesResponse, _cadastre_v1_SetAddressesRequest__Output, _cadastre_v1_SetAddressesResponse__Output>
  SplitRange: MethodDefinition<_cadastre_v1_SplitRangeRequest, _cadastre_v1_BoundsResponse, _cadastre_v1_SplitRangeRequest__Output, _cadastre_v1_BoundsResponse__Output>
  WithdrawSuccessor: MethodDefinition<_cadastre_v1_WithdrawSuccessorRequest, _cadastre_v1_WithdrawSuccessorResponse, _cadastre_v1_WithdrawSuccessorRequest__Output, _cadastre_v1_WithdrawSuccessorResponse__Output>
}
