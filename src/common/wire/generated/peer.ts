// Generated from proto/cadastre/peer/v1/peer.proto.

import type { Long } from '@grpc/proto-loader'
import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { MessageTypeDefinition } from '@grpc/proto-loader'

export interface Acknowledged {
  'group'?: (number | string | Long);
  'term'?: (number | string | Long);
  'index'?: (number | string | Long);
  'voted'?: (boolean);
  'bootNonce'?: (string);
}

export interface Acknowledged__Output {
  'group': (string);
  'term': (string);
  'index': (string);
  'voted': (boolean);
  'bootNonce': (string);
}

export interface AppendEntries {
  'prevIndex'?: (number | string | Long);
  'prevTerm'?: (number | string | Long);
  'commitIndex'?: (number | string | Long);
  'entries'?: (Buffer | Uint8Array | string);
}

export interface AppendEntries__Output {
  'prevIndex': (string);
  'prevTerm': (string);
  'commitIndex': (string);
  'entries': (Buffer);
}

export interface _cadastre_peer_v1_AppendEntriesReply_Accepted {
  'matchIndex'?: (number | string | Long);
  'appliedIndex'?: (number | string | Long);
  '_appliedIndex'?: "appliedIndex";
}

export interface _cadastre_peer_v1_AppendEntriesReply_Accepted__Output {
  'matchIndex': (string);
  'appliedIndex'?: (string);
  '_appliedIndex'?: "appliedIndex";
}

export interface _cadastre_peer_v1_AppendEntriesReply_Rejected {
  'prevIndex'?: (number | string | Long);
  'hintIndex'?: (number | string | Long);
  'hintTerm'?: (number | string | Long);
}

export interface _cadastre_peer_v1_AppendEntriesReply_Rejected__Output {
  'prevIndex': (string);
  'hintIndex': (string);
  'hintTerm': (string);
}

export interface AppendEntriesReply {
  'accepted'?: (_cadastre_peer_v1_AppendEntriesReply_Accepted | null);
  'rejected'?: (_cadastre_peer_v1_AppendEntriesReply_Rejected | null);
  'result'?: "accepted"|"rejected";
}

export interface AppendEntriesReply__Output {
  'accepted'?: (_cadastre_peer_v1_AppendEntriesReply_Accepted__Output | null);
  'rejected'?: (_cadastre_peer_v1_AppendEntriesReply_Rejected__Output | null);
  'result'?: "accepted"|"rejected";
}

export interface Batch {
  'envelopes'?: (RaftEnvelope)[];
  'servers'?: (Buffer | Uint8Array | string);
}

export interface Batch__Output {
  'envelopes': (RaftEnvelope__Output)[];
  'servers': (Buffer);
}

export interface FetchSnapshotRequest {
  'protocolVersion'?: (number);
  'clusterId'?: (string);
  'fromServer'?: (number | string | Long);
  'toServer'?: (number | string | Long);
  'group'?: (number | string | Long);
  'lastIndex'?: (number | string | Long);
  'lastTerm'?: (number | string | Long);
  'lastTimeMs'?: (number | string | Long);
  'offset'?: (number | string | Long);
  'storeUuid'?: (string);
  'peerAddress'?: (string);
}

export interface FetchSnapshotRequest__Output {
  'protocolVersion': (number);
  'clusterId': (string);
  'fromServer': (string);
  'toServer': (string);
  'group': (string);
  'lastIndex': (string);
  'lastTerm': (string);
  'lastTimeMs': (string);
  'offset': (string);
  'storeUuid': (string);
  'peerAddress': (string);
}

export interface _cadastre_peer_v1_ForwardReply_Applied {
  'index'?: (number | string | Long);
  'result'?: (Buffer | Uint8Array | string);
}

export interface _cadastre_peer_v1_ForwardReply_Applied__Output {
  'index': (string);
  'result': (Buffer);
}

export interface _cadastre_peer_v1_ForwardReply_Failed {
  'outcome'?: (_cadastre_peer_v1_ForwardReply_Outcome);
  'reason'?: (_cadastre_peer_v1_ForwardReply_Reason);
}

export interface _cadastre_peer_v1_ForwardReply_Failed__Output {
  'outcome': (_cadastre_peer_v1_ForwardReply_Outcome__Output);
  'reason': (_cadastre_peer_v1_ForwardReply_Reason__Output);
}

export const _cadastre_peer_v1_ForwardReply_Outcome = {
  OUTCOME_UNSPECIFIED: 'OUTCOME_UNSPECIFIED',
  OUTCOME_NOT_APPLIED: 'OUTCOME_NOT_APPLIED',
  OUTCOME_UNKNOWN: 'OUTCOME_UNKNOWN',
} as const;

export type _cadastre_peer_v1_ForwardReply_Outcome =
  | 'OUTCOME_UNSPECIFIED'
  | 0
  | 'OUTCOME_NOT_APPLIED'
  | 1
  | 'OUTCOME_UNKNOWN'
  | 2

export type _cadastre_peer_v1_ForwardReply_Outcome__Output = typeof _cadastre_peer_v1_ForwardReply_Outcome[keyof typeof _cadastre_peer_v1_ForwardReply_Outcome]

export const _cadastre_peer_v1_ForwardReply_Reason = {
  REASON_UNSPECIFIED: 'REASON_UNSPECIFIED',
  REASON_NOT_LEADER: 'REASON_NOT_LEADER',
  REASON_OVERLOADED: 'REASON_OVERLOADED',
  REASON_LEADER_CHANGED: 'REASON_LEADER_CHANGED',
  REASON_DEADLINE_EXCEEDED: 'REASON_DEADLINE_EXCEEDED',
  REASON_UNREACHABLE: 'REASON_UNREACHABLE',
  REASON_SHUTTING_DOWN: 'REASON_SHUTTING_DOWN',
} as const;

export type _cadastre_peer_v1_ForwardReply_Reason =
  | 'REASON_UNSPECIFIED'
  | 0
  | 'REASON_NOT_LEADER'
  | 1
  | 'REASON_OVERLOADED'
  | 2
  | 'REASON_LEADER_CHANGED'
  | 3
  | 'REASON_DEADLINE_EXCEEDED'
  | 4
  | 'REASON_UNREACHABLE'
  | 5
  | 'REASON_SHUTTING_DOWN'
  | 6

export type _cadastre_peer_v1_ForwardReply_Reason__Output = typeof _cadastre_peer_v1_ForwardReply_Reason[keyof typeof _cadastre_peer_v1_ForwardReply_Reason]

export interface ForwardReply {
  'applied'?: (_cadastre_peer_v1_ForwardReply_Applied | null);
  'failed'?: (_cadastre_peer_v1_ForwardReply_Failed | null);
  'answer'?: "applied"|"failed";
}

export interface ForwardReply__Output {
  'applied'?: (_cadastre_peer_v1_ForwardReply_Applied__Output | null);
  'failed'?: (_cadastre_peer_v1_ForwardReply_Failed__Output | null);
  'answer'?: "applied"|"failed";
}

export interface ForwardRequest {
  'protocolVersion'?: (number);
  'clusterId'?: (string);
  'fromServer'?: (number | string | Long);
  'toServer'?: (number | string | Long);
  'group'?: (number | string | Long);
  'command'?: (Buffer | Uint8Array | string);
  'timeoutMs'?: (number);
  'mayRelay'?: (boolean);
  'method'?: (string);
  'storeUuid'?: (string);
  'peerAddress'?: (string);
}

export interface ForwardRequest__Output {
  'protocolVersion': (number);
  'clusterId': (string);
  'fromServer': (string);
  'toServer': (string);
  'group': (string);
  'command': (Buffer);
  'timeoutMs': (number);
  'mayRelay': (boolean);
  'method': (string);
  'storeUuid': (string);
  'peerAddress': (string);
}

export interface _cadastre_peer_v1_ForwardedAnswers_Answer {
  'id'?: (number | string | Long);
  'applied'?: (_cadastre_peer_v1_ForwardReply_Applied | null);
  'failed'?: (_cadastre_peer_v1_ForwardReply_Failed | null);
  'answer'?: "applied"|"failed";
}

export interface _cadastre_peer_v1_ForwardedAnswers_Answer__Output {
  'id': (string);
  'applied'?: (_cadastre_peer_v1_ForwardReply_Applied__Output | null);
  'failed'?: (_cadastre_peer_v1_ForwardReply_Failed__Output | null);
  'answer'?: "applied"|"failed";
}

export interface ForwardedAnswers {
  'answers'?: (_cadastre_peer_v1_ForwardedAnswers_Answer)[];
}

export interface ForwardedAnswers__Output {
  'answers': (_cadastre_peer_v1_ForwardedAnswers_Answer__Output)[];
}

export interface _cadastre_peer_v1_ForwardedCommands_Command {
  'id'?: (number | string | Long);
  'group'?: (number | string | Long);
  'command'?: (Buffer | Uint8Array | string);
  'timeoutMs'?: (number);
  'mayRelay'?: (boolean);
}

export interface _cadastre_peer_v1_ForwardedCommands_Command__Output {
  'id': (string);
  'group': (string);
  'command': (Buffer);
  'timeoutMs': (number);
  'mayRelay': (boolean);
}

export interface _cadastre_peer_v1_ForwardedCommands_Probe {
  'call'?: (_cadastre_peer_v1_ForwardedCommands_Command | null);
  'method'?: (string);
}

export interface _cadastre_peer_v1_ForwardedCommands_Probe__Output {
  'call': (_cadastre_peer_v1_ForwardedCommands_Command__Output | null);
  'method': (string);
}

export interface ForwardedCommands {
  'protocolVersion'?: (number);
  'clusterId'?: (string);
  'fromServer'?: (number | string | Long);
  'toServer'?: (number | string | Long);
  'commands'?: (_cadastre_peer_v1_ForwardedCommands_Command)[];
  'cancelledIds'?: (number | string | Long)[];
  'probes'?: (_cadastre_peer_v1_ForwardedCommands_Probe)[];
  'storeUuid'?: (string);
  'peerAddress'?: (string);
}

export interface ForwardedCommands__Output {
  'protocolVersion': (number);
  'clusterId': (string);
  'fromServer': (string);
  'toServer': (string);
  'commands': (_cadastre_peer_v1_ForwardedCommands_Command__Output)[];
  'cancelledIds': (string)[];
  'probes': (_cadastre_peer_v1_ForwardedCommands_Probe__Output)[];
  'storeUuid': (string);
  'peerAddress': (string);
}

export interface Heartbeat {
  'commitIndex'?: (number | string | Long);
  'round'?: (number | string | Long);
  'idleMs'?: (number | string | Long);
}

export interface Heartbeat__Output {
  'commitIndex': (string);
  'round': (string);
  'idleMs': (string);
}

export interface HeartbeatReply {
  'round'?: (number | string | Long);
  'promiseMs'?: (number | string | Long);
  'appliedIndex'?: (number | string | Long);
  '_appliedIndex'?: "appliedIndex";
}

export interface HeartbeatReply__Output {
  'round': (string);
  'promiseMs': (string);
  'appliedIndex'?: (string);
  '_appliedIndex'?: "appliedIndex";
}

export interface Hello {
  'protocolVersion'?: (number);
  'clusterId'?: (string);
  'fromServer'?: (number | string | Long);
  'toServer'?: (number | string | Long);
  'bootNonce'?: (string);
  'attempt'?: (number | string | Long);
  'storeUuid'?: (string);
  'acknowledged'?: (Acknowledged)[];
  'isJoined'?: (boolean);
  'servers'?: (Buffer | Uint8Array | string);
  'takesForwardMany'?: (boolean);
  'takesProbes'?: (boolean);
  'peerAddress'?: (string);
}

export interface Hello__Output {
  'protocolVersion': (number);
  'clusterId': (string);
  'fromServer': (string);
  'toServer': (string);
  'bootNonce': (string);
  'attempt': (string);
  'storeUuid': (string);
  'acknowledged': (Acknowledged__Output)[];
  'isJoined': (boolean);
  'servers': (Buffer);
  'takesForwardMany': (boolean);
  'takesProbes': (boolean);
  'peerAddress': (string);
}

export interface MemberQuery {
}

export interface MemberQuery__Output {
}

export interface PeerClient extends grpc.Client {
  Exchange(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<PeerFrame, PeerFrame__Output>;
  Exchange(options?: grpc.CallOptions): grpc.ClientDuplexStream<PeerFrame, PeerFrame__Output>;
  exchange(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<PeerFrame, PeerFrame__Output>;
  exchange(options?: grpc.CallOptions): grpc.ClientDuplexStream<PeerFrame, PeerFrame__Output>;
  
  FetchSnapshot(argument: FetchSnapshotRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<SnapshotChunk__Output>;
  FetchSnapshot(argument: FetchSnapshotRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<SnapshotChunk__Output>;
  fetchSnapshot(argument: FetchSnapshotRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<SnapshotChunk__Output>;
  fetchSnapshot(argument: FetchSnapshotRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<SnapshotChunk__Output>;
  
  Forward(argument: ForwardRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  Forward(argument: ForwardRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  Forward(argument: ForwardRequest, options: grpc.CallOptions, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  Forward(argument: ForwardRequest, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  forward(argument: ForwardRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  forward(argument: ForwardRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  forward(argument: ForwardRequest, options: grpc.CallOptions, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  forward(argument: ForwardRequest, callback: grpc.requestCallback<ForwardReply__Output>): grpc.ClientUnaryCall;
  
  ForwardMany(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<ForwardedCommands, ForwardedAnswers__Output>;
  ForwardMany(options?: grpc.CallOptions): grpc.ClientDuplexStream<ForwardedCommands, ForwardedAnswers__Output>;
  forwardMany(metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientDuplexStream<ForwardedCommands, ForwardedAnswers__Output>;
  forwardMany(options?: grpc.CallOptions): grpc.ClientDuplexStream<ForwardedCommands, ForwardedAnswers__Output>;
  
}

export interface PeerHandlers extends grpc.UntypedServiceImplementation {
  Exchange: grpc.handleBidiStreamingCall<PeerFrame__Output, PeerFrame>;
  
  FetchSnapshot: grpc.handleServerStreamingCall<FetchSnapshotRequest__Output, SnapshotChunk>;
  
  Forward: grpc.handleUnaryCall<ForwardRequest__Output, ForwardReply>;
  
  ForwardMany: grpc.handleBidiStreamingCall<ForwardedCommands__Output, ForwardedAnswers>;
  
}

export interface PeerDefinition extends grpc.ServiceDefinition {
  Exchange: MethodDefinition<PeerFrame, PeerFrame, PeerFrame__Output, PeerFrame__Output>
  FetchSnapshot: MethodDefinition<FetchSnapshotRequest, SnapshotChunk, FetchSnapshotRequest__Output, SnapshotChunk__Output>
  Forward: MethodDefinition<ForwardRequest, ForwardReply, ForwardRequest__Output, ForwardReply__Output>
  ForwardMany: MethodDefinition<ForwardedCommands, ForwardedAnswers, ForwardedCommands__Output, ForwardedAnswers__Output>
}

export interface PeerFrame {
  'hello'?: (Hello | null);
  'batch'?: (Batch | null);
  'refusal'?: (Refusal | null);
  'frame'?: "hello"|"batch"|"refusal";
}

export interface PeerFrame__Output {
  'hello'?: (Hello__Output | null);
  'batch'?: (Batch__Output | null);
  'refusal'?: (Refusal__Output | null);
  'frame'?: "hello"|"batch"|"refusal";
}

export interface PreVote {
  'nextTerm'?: (number | string | Long);
  'lastIndex'?: (number | string | Long);
  'lastTerm'?: (number | string | Long);
}

export interface PreVote__Output {
  'nextTerm': (string);
  'lastIndex': (string);
  'lastTerm': (string);
}

export interface PreVoteReply {
  'nextTerm'?: (number | string | Long);
  'granted'?: (boolean);
}

export interface PreVoteReply__Output {
  'nextTerm': (string);
  'granted': (boolean);
}

export interface RaftEnvelope {
  'group'?: (number | string | Long);
  'fromReplica'?: (number | string | Long);
  'toReplica'?: (number | string | Long);
  'term'?: (number | string | Long);
  'preVote'?: (PreVote | null);
  'preVoteReply'?: (PreVoteReply | null);
  'requestVote'?: (RequestVote | null);
  'requestVoteReply'?: (RequestVoteReply | null);
  'appendEntries'?: (AppendEntries | null);
  'appendEntriesReply'?: (AppendEntriesReply | null);
  'heartbeat'?: (Heartbeat | null);
  'heartbeatReply'?: (HeartbeatReply | null);
  'readIndexRequest'?: (ReadIndexRequest | null);
  'readIndexReply'?: (ReadIndexReply | null);
  'snapshotOffer'?: (SnapshotOffer | null);
  'timeoutNow'?: (TimeoutNow | null);
  'memberQuery'?: (MemberQuery | null);
  'removed'?: (Removed | null);
  'message'?: "preVote"|"preVoteReply"|"requestVote"|"requestVoteReply"|"appendEntries"|"appendEntriesReply"|"heartbeat"|"heartbeatReply"|"readIndexRequest"|"readIndexReply"|"snapshotOffer"|"timeoutNow"|"memberQuery"|"removed";
}

export interface RaftEnvelope__Output {
  'group': (string);
  'fromReplica': (string);
  'toReplica': (string);
  'term': (string);
  'preVote'?: (PreVote__Output | null);
  'preVoteReply'?: (PreVoteReply__Output | null);
  'requestVote'?: (RequestVote__Output | null);
  'requestVoteReply'?: (RequestVoteReply__Output | null);
  'appendEntries'?: (AppendEntries__Output | null);
  'appendEntriesReply'?: (AppendEntriesReply__Output | null);
  'heartbeat'?: (Heartbeat__Output | null);
  'heartbeatReply'?: (HeartbeatReply__Output | null);
  'readIndexRequest'?: (ReadIndexRequest__Output | null);
  'readIndexReply'?: (ReadIndexReply__Output | null);
  'snapshotOffer'?: (SnapshotOffer__Output | null);
  'timeoutNow'?: (TimeoutNow__Output | null);
  'memberQuery'?: (MemberQuery__Output | null);
  'removed'?: (Removed__Output | null);
  'message'?: "preVote"|"preVoteReply"|"requestVote"|"requestVoteReply"|"appendEntries"|"appendEntriesReply"|"heartbeat"|"heartbeatReply"|"readIndexRequest"|"readIndexReply"|"snapshotOffer"|"timeoutNow"|"memberQuery"|"removed";
}

export interface _cadastre_peer_v1_ReadIndexReply_Refused {
}

export interface _cadastre_peer_v1_ReadIndexReply_Refused__Output {
}

export interface ReadIndexReply {
  'readId'?: (number | string | Long);
  'readIndex'?: (number | string | Long);
  'refused'?: (_cadastre_peer_v1_ReadIndexReply_Refused | null);
  'answer'?: "readIndex"|"refused";
}

export interface ReadIndexReply__Output {
  'readId': (string);
  'readIndex'?: (string);
  'refused'?: (_cadastre_peer_v1_ReadIndexReply_Refused__Output | null);
  'answer'?: "readIndex"|"refused";
}

export interface ReadIndexRequest {
  'readId'?: (number | string | Long);
}

export interface ReadIndexRequest__Output {
  'readId': (string);
}

export interface Refusal {
  'reason'?: (string);
  'details'?: (string);
}

export interface Refusal__Output {
  'reason': (string);
  'details': (string);
}

export interface Removed {
}

export interface Removed__Output {
}

export interface RequestVote {
  'lastIndex'?: (number | string | Long);
  'lastTerm'?: (number | string | Long);
  'isTransfer'?: (boolean);
}

export interface RequestVote__Output {
  'lastIndex': (string);
  'lastTerm': (string);
  'isTransfer': (boolean);
}

export interface RequestVoteReply {
  'granted'?: (boolean);
}

export interface RequestVoteReply__Output {
  'granted': (boolean);
}

export interface SnapshotChunk {
  'fileBytes'?: (number | string | Long);
  'offset'?: (number | string | Long);
  'data'?: (Buffer | Uint8Array | string);
  'checksum'?: (number);
}

export interface SnapshotChunk__Output {
  'fileBytes': (string);
  'offset': (string);
  'data': (Buffer);
  'checksum': (number);
}

export interface SnapshotOffer {
  'lastIndex'?: (number | string | Long);
  'lastTerm'?: (number | string | Long);
  'lastTimeMs'?: (number | string | Long);
  'configuration'?: (Buffer | Uint8Array | string);
}

export interface SnapshotOffer__Output {
  'lastIndex': (string);
  'lastTerm': (string);
  'lastTimeMs': (string);
  'configuration': (Buffer);
}

export interface TimeoutNow {
}

export interface TimeoutNow__Output {
}

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  cadastre: {
    peer: {
      v1: {
        Acknowledged: MessageTypeDefinition<Acknowledged, Acknowledged__Output>
        AppendEntries: MessageTypeDefinition<AppendEntries, AppendEntries__Output>
        AppendEntriesReply: MessageTypeDefinition<AppendEntriesReply, AppendEntriesReply__Output>
        Batch: MessageTypeDefinition<Batch, Batch__Output>
        FetchSnapshotRequest: MessageTypeDefinition<FetchSnapshotRequest, FetchSnapshotRequest__Output>
        ForwardReply: MessageTypeDefinition<ForwardReply, ForwardReply__Output>
        ForwardRequest: MessageTypeDefinition<ForwardRequest, ForwardRequest__Output>
        ForwardedAnswers: MessageTypeDefinition<ForwardedAnswers, ForwardedAnswers__Output>
        ForwardedCommands: MessageTypeDefinition<ForwardedCommands, ForwardedCommands__Output>
        Heartbeat: MessageTypeDefinition<Heartbeat, Heartbeat__Output>
        HeartbeatReply: MessageTypeDefinition<HeartbeatReply, HeartbeatReply__Output>
        Hello: MessageTypeDefinition<Hello, Hello__Output>
        MemberQuery: MessageTypeDefinition<MemberQuery, MemberQuery__Output>
        Peer: SubtypeConstructor<typeof grpc.Client, PeerClient> & { service: PeerDefinition }
        PeerFrame: MessageTypeDefinition<PeerFrame, PeerFrame__Output>
        PreVote: MessageTypeDefinition<PreVote, PreVote__Output>
        PreVoteReply: MessageTypeDefinition<PreVoteReply, PreVoteReply__Output>
        RaftEnvelope: MessageTypeDefinition<RaftEnvelope, RaftEnvelope__Output>
        ReadIndexReply: MessageTypeDefinition<ReadIndexReply, ReadIndexReply__Output>
        ReadIndexRequest: MessageTypeDefinition<ReadIndexRequest, ReadIndexRequest__Output>
        Refusal: MessageTypeDefinition<Refusal, Refusal__Output>
        Removed: MessageTypeDefinition<Removed, Removed__Output>
        RequestVote: MessageTypeDefinition<RequestVote, RequestVote__Output>
        RequestVoteReply: MessageTypeDefinition<RequestVoteReply, RequestVoteReply__Output>
        SnapshotChunk: MessageTypeDefinition<SnapshotChunk, SnapshotChunk__Output>
        SnapshotOffer: MessageTypeDefinition<SnapshotOffer, SnapshotOffer__Output>
        TimeoutNow: MessageTypeDefinition<TimeoutNow, TimeoutNow__Output>
      }
    }
  }
}

