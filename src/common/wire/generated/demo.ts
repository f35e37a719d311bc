// Generated from proto/cadastre/demo/v1/demo.proto.

import type { Long } from '@grpc/proto-loader'
import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { MessageTypeDefinition } from '@grpc/proto-loader'

export interface Claim {
  'keyspace'?: (string);
  'epoch'?: (number | string | Long);
  'nodeId'?: (string);
  'startKey'?: (Buffer | Uint8Array | string);
  'endKey'?: (Buffer | Uint8Array | string);
  'epochFloor'?: (number | string | Long);
  'maxStalenessMs'?: (number);
  'hops'?: (number);
  'operationAgeMs'?: (number);
}

export interface Claim__Output {
  'keyspace': (string);
  'epoch': (string);
  'nodeId': (string);
  'startKey': (Buffer);
  'endKey': (Buffer);
  'epochFloor': (string);
  'maxStalenessMs': (number);
  'hops': (number);
  'operationAgeMs': (number);
}

export interface GetRequest {
  'claim'?: (Claim | null);
  'key'?: (Buffer | Uint8Array | string);
}

export interface GetRequest__Output {
  'claim': (Claim__Output | null);
  'key': (Buffer);
}

export interface GetResponse {
  'found'?: (boolean);
  'value'?: (Buffer | Uint8Array | string);
}

export interface GetResponse__Output {
  'found': (boolean);
  'value': (Buffer);
}

export interface KeyValueClient extends grpc.Client {
  Get(argument: GetRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  Get(argument: GetRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  Get(argument: GetRequest, options: grpc.CallOptions, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  Get(argument: GetRequest, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  get(argument: GetRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  get(argument: GetRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  get(argument: GetRequest, options: grpc.CallOptions, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  get(argument: GetRequest, callback: grpc.requestCallback<GetResponse__Output>): grpc.ClientUnaryCall;
  
  Put(argument: PutRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  Put(argument: PutRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  Put(argument: PutRequest, options: grpc.CallOptions, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  Put(argument: PutRequest, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  put(argument: PutRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  put(argument: PutRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  put(argument: PutRequest, options: grpc.CallOptions, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  put(argument: PutRequest, callback: grpc.requestCallback<PutResponse__Output>): grpc.ClientUnaryCall;
  
}

export interface KeyValueHandlers extends grpc.UntypedServiceImplementation {
  Get: grpc.handleUnaryCall<GetRequest__Output, GetResponse>;
  
  Put: grpc.handleUnaryCall<PutRequest__Output, PutResponse>;
  
}

export interface KeyValueDefinition extends grpc.ServiceDefinition {
  Get: MethodDefinition<GetRequest, GetResponse, GetRequest__Output, GetResponse__Output>
  Put: MethodDefinition<PutRequest, PutResponse, PutRequest__Output, PutResponse__Output>
}

export interface OperationId {
  'clientId'?: (string);
  'sequence'?: (number | string | Long);
}

export interface OperationId__Output {
  'clientId': (string);
  'sequence': (string);
}

export interface PutRequest {
  'claim'?: (Claim | null);
  'operation'?: (OperationId | null);
  'key'?: (Buffer | Uint8Array | string);
  'value'?: (Buffer | Uint8Array | string);
}

export interface PutRequest__Output {
  'claim': (Claim__Output | null);
  'operation': (OperationId__Output | null);
  'key': (Buffer);
  'value': (Buffer);
}

export interface PutResponse {
  'epoch'?: (number | string | Long);
  'replayed'?: (boolean);
}

export interface PutResponse__Output {
  'epoch': (string);
  'replayed': (boolean);
}

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  cadastre: {
    demo: {
      v1: {
        Claim: MessageTypeDefinition<Claim, Claim__Output>
        GetRequest: MessageTypeDefinition<GetRequest, GetRequest__Output>
        GetResponse: MessageTypeDefinition<GetResponse, GetResponse__Output>
        KeyValue: SubtypeConstructor<typeof grpc.Client, KeyValueClient> & { service: KeyValueDefinition }
        OperationId: MessageTypeDefinition<OperationId, OperationId__Output>
        PutRequest: MessageTypeDefinition<PutRequest, PutRequest__Output>
        PutResponse: MessageTypeDefinition<PutResponse, PutResponse__Output>
      }
    }
  }
}

