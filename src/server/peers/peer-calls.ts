/**
 * Questions between servers that are no command of any group. They travel as forwarded reads, so
 * an older server answers "notLeader" and the peer protocol needs no new message.
 */

import { type LogIndex, ROOT_GROUP, type ServerId } from "../../base/brands.ts";
import { type Codec, decode, encode } from "../../base/codec.ts";
import type { ForwardAnswer, ForwardCall, Forwarder } from "../../replica/ports.ts";

export interface PeerCall<Question, Answer> {
  readonly method: string;
  readonly question: Codec<Question>;
  readonly answer: Codec<Answer>;
  readonly timeoutMs: number;
}

/** undefined: the call is for another method. */
export type PeerHandler = (call: ForwardCall) => Promise<ForwardAnswer> | undefined;

const NO_ANSWER: ForwardAnswer = { kind: "failed", outcome: "notApplied", reason: "notLeader" };

/** undefined: the server gave no answer. */
export async function askPeer<Question, Answer>(
  forwarder: Forwarder,
  server: ServerId,
  call: PeerCall<Question, Answer>,
  question: Question,
): Promise<Answer | undefined> {
  const { method, timeoutMs } = call;
  const command = encode(call.question, question);
  const reply = await forwarder.forward(server, { group: ROOT_GROUP, method, command, timeoutMs });
  const answer = reply.kind === "applied" ? decode(call.answer, reply.result) : undefined;
  return answer?.ok === true ? answer.value : undefined;
}

export function peerHandler<Question, Answer>(
  call: PeerCall<Question, Answer>,
  answer: (question: Question) => Promise<Answer | undefined> | Answer | undefined,
): PeerHandler {
  const reply = async ({ command }: ForwardCall): Promise<ForwardAnswer> => {
    const question = decode(call.question, command);
    const value = question.ok ? await answer(question.value) : undefined;
    if (value === undefined) return NO_ANSWER;
    return { kind: "applied", index: 1 as LogIndex, result: encode(call.answer, value) };
  };
  return (forwarded) => (forwarded.method === call.method ? reply(forwarded) : undefined);
}
