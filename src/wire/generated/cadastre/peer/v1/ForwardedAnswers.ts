// Original file: proto/cadastre/peer/v1/peer.proto

import type { _cadastre_peer_v1_ForwardReply_Applied, _cadastre_peer_v1_ForwardReply_Applied__Output } from '../../../cadastre/peer/v1/ForwardReply.ts';
import type { _cadastre_peer_v1_ForwardReply_Failed, _cadastre_peer_v1_ForwardReply_Failed__Output } from '../../../cadastre/peer/v1/ForwardReply.ts';
import type { Long } from '@grpc/proto-loader';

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
