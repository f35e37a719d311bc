// Original file: proto/cadastre/peer/v1/peer.proto

import type { Long } from '@grpc/proto-loader';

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

export interface ForwardedCommands {
  'protocolVersion'?: (number);
  'clusterId'?: (string);
  'fromServer'?: (number | string | Long);
  'toServer'?: (number | string | Long);
  'commands'?: (_cadastre_peer_v1_ForwardedCommands_Command)[];
  'cancelledIds'?: (number | string | Long)[];
}

export interface ForwardedCommands__Output {
  'protocolVersion': (number);
  'clusterId': (string);
  'fromServer': (string);
  'toServer': (string);
  'commands': (_cadastre_peer_v1_ForwardedCommands_Command__Output)[];
  'cancelledIds': (string)[];
}
