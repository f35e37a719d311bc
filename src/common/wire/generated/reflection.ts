// Generated from proto/grpc/reflection/v1/reflection.proto.

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { MessageTypeDefinition } from '@grpc/proto-loader'

export interface ErrorResponse {
  'errorCode'?: (number);
  'errorMessage'?: (string);
}

export interface ErrorResponse__Output {
  'errorCode': (number);
  'errorMessage': (string);
}

export interface ExtensionNumberResponse {
  'baseTypeName'?: (string);
  'extensionNumber'?: (number)[];
}

export interface ExtensionNumberResponse__Output {
  'baseTypeName': (string);
  'extensionNumber': (number)[];
}

export interface ExtensionRequest {
  'containingType'?: (string);
  'extensionNumber'?: (number);
}

export interface ExtensionRequest__Output {
  'containingType': (string);
  'extensionNumber': (number);
}

export interface FileDescriptorResponse {
  'fileDescriptorProto'?: (Buffer | Uint8Array | string)[];
}

export interface FileDescriptorResponse__Output {
  'fileDescriptorProto': (Buffer)[];
}

export interface ListServiceResponse {
  'service'?: (ServiceResponse)[];
}

export interface ListServiceResponse__Output {
  'service': (ServiceResponse__Output)[];
}

export interface ServerReflectionClient extends grpc.Client {
  ServerReflectionInfo(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<ServerReflectionRequest, ServerReflectionResponse__Output>;
  ServerReflectionInfo(options?: grpc.CallOptions): grpc.ClientDuplexStream<ServerReflectionRequest, ServerReflectionResponse__Output>;
  serverReflectionInfo(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<ServerReflectionRequest, ServerReflectionResponse__Output>;
  serverReflectionInfo(options?: grpc.CallOptions): grpc.ClientDuplexStream<ServerReflectionRequest, ServerReflectionResponse__Output>;
  
}

export interface ServerReflectionHandlers extends grpc.UntypedServiceImplementation {
  ServerReflectionInfo: grpc.handleBidiStreamingCall<ServerReflectionRequest__Output, ServerReflectionResponse>;
  
}

export interface ServerReflectionDefinition extends grpc.ServiceDefinition {
  ServerReflectionInfo: MethodDefinition<ServerReflectionRequest, ServerReflectionResponse, ServerReflectionRequest__Output, ServerReflectionResponse__Output>
}

export interface ServerReflectionRequest {
  'host'?: (string);
  'fileByFilename'?: (string);
  'fileContainingSymbol'?: (string);
  'fileContainingExtension'?: (ExtensionRequest | null);
  'allExtensionNumbersOfType'?: (string);
  'listServices'?: (string);
  'messageRequest'?: "fileByFilename"|"fileContainingSymbol"|"fileContainingExtension"|"allExtensionNumbersOfType"|"listServices";
}

export interface ServerReflectionRequest__Output {
  'host': (string);
  'fileByFilename'?: (string);
  'fileContainingSymbol'?: (string);
  'fileContainingExtension'?: (ExtensionRequest__Output | null);
  'allExtensionNumbersOfType'?: (string);
  'listServices'?: (string);
  'messageRequest'?: "fileByFilename"|"fileContainingSymbol"|"fileContainingExtension"|"allExtensionNumbersOfType"|"listServices";
}

export interface ServerReflectionResponse {
  'validHost'?: (string);
  'originalRequest'?: (ServerReflectionRequest | null);
  'fileDescriptorResponse'?: (FileDescriptorResponse | null);
  'allExtensionNumbersResponse'?: (ExtensionNumberResponse | null);
  'listServicesResponse'?: (ListServiceResponse | null);
  'errorResponse'?: (ErrorResponse | null);
  'messageResponse'?: "fileDescriptorResponse"|"allExtensionNumbersResponse"|"listServicesResponse"|"errorResponse";
}

export interface ServerReflectionResponse__Output {
  'validHost': (string);
  'originalRequest': (ServerReflectionRequest__Output | null);
  'fileDescriptorResponse'?: (FileDescriptorResponse__Output | null);
  'allExtensionNumbersResponse'?: (ExtensionNumberResponse__Output | null);
  'listServicesResponse'?: (ListServiceResponse__Output | null);
  'errorResponse'?: (ErrorResponse__Output | null);
  'messageResponse'?: "fileDescriptorResponse"|"allExtensionNumbersResponse"|"listServicesResponse"|"errorResponse";
}

export interface ServiceResponse {
  'name'?: (string);
}

export interface ServiceResponse__Output {
  'name': (string);
}

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  grpc: {
    reflection: {
      v1: {
        ErrorResponse: MessageTypeDefinition<ErrorResponse, ErrorResponse__Output>
        ExtensionNumberResponse: MessageTypeDefinition<ExtensionNumberResponse, ExtensionNumberResponse__Output>
        ExtensionRequest: MessageTypeDefinition<ExtensionRequest, ExtensionRequest__Output>
        FileDescriptorResponse: MessageTypeDefinition<FileDescriptorResponse, FileDescriptorResponse__Output>
        ListServiceResponse: MessageTypeDefinition<ListServiceResponse, ListServiceResponse__Output>
        ServerReflection: SubtypeConstructor<typeof grpc.Client, ServerReflectionClient> & { service: ServerReflectionDefinition }
        ServerReflectionRequest: MessageTypeDefinition<ServerReflectionRequest, ServerReflectionRequest__Output>
        ServerReflectionResponse: MessageTypeDefinition<ServerReflectionResponse, ServerReflectionResponse__Output>
        ServiceResponse: MessageTypeDefinition<ServiceResponse, ServiceResponse__Output>
      }
    }
  }
}

