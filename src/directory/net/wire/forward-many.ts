/**
 * The messages of Peer.ForwardMany: batches of forwarded commands, and batches of their answers.
 */

import type { GroupId, LogIndex, ServerId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { ForwardAnswer } from "../../replica/ports.ts";
import { Flaw, mapped, optional, present } from "../../../common/wire/protobuf/codec.ts";
import {
  inferred,
  list,
  message,
  type Serializer,
} from "../../../common/wire/protobuf/messages.ts";
import {
  bool,
  bytes,
  enumOf,
  string,
  uint32,
  uint64,
} from "../../../common/wire/protobuf/scalars.ts";
import { ENTRY_PAYLOAD_BYTES_MAX } from "./packed-entries.ts";
import {
  OUTCOMES,
  type PeerIds,
  REASONS,
  RESULT_BYTES_MAX,
  TIMEOUT_MS_MAX,
} from "./peer-forward.ts";
import { peerSerializer } from "./schema.ts";

export interface ForwardedCommand {
  /** Unique on its stream. */
  readonly id: number;
  readonly group: GroupId;
  readonly command: Bytes;
  readonly timeoutMs: number;
  readonly mayRelay: boolean;
}

export interface ForwardedCommands extends Omit<PeerIds, "from" | "to"> {
  readonly fromServer: ServerId;
  readonly toServer: ServerId;
  readonly commands: readonly ForwardedCommand[];
  readonly cancelledIds: readonly number[];
  readonly probes: readonly { readonly call: ForwardedCommand; readonly method: string }[];
}

export interface ForwardedAnswer {
  readonly id: number;
  readonly answer: ForwardAnswer;
}

export interface ForwardedAnswers {
  readonly answers: readonly ForwardedAnswer[];
}

const command = message<ForwardedCommand>({
  id: uint64(),
  group: uint64(),
  command: bytes(ENTRY_PAYLOAD_BYTES_MAX),
  timeoutMs: uint32({ min: 1, max: TIMEOUT_MS_MAX }),
  mayRelay: bool,
});

export const FORWARDED_COMMANDS: Serializer<ForwardedCommands> = peerSerializer(
  "ForwardedCommands",
  message<ForwardedCommands>({
    protocolVersion: uint32(),
    clusterId: string,
    fromServer: uint64({ min: 1 }),
    toServer: uint64({ min: 1 }),
    commands: list(command),
    cancelledIds: list(uint64()),
    probes: list(inferred({ call: command, method: string })),
    storeUuid: optional(string),
    peerAddress: optional(string),
  }),
);

const answerFields = inferred({
  id: uint64(),
  applied: present(
    inferred({ index: uint64<LogIndex>({ min: 1 }), result: bytes(RESULT_BYTES_MAX) }),
  ),
  failed: present(inferred({ outcome: enumOf(OUTCOMES), reason: enumOf(REASONS) })),
});

export const FORWARDED_ANSWERS: Serializer<ForwardedAnswers> = peerSerializer(
  "ForwardedAnswers",
  message<ForwardedAnswers>({
    answers: list(
      mapped(
        answerFields,
        ({ id, applied, failed }): ForwardedAnswer | Flaw => {
          if (applied !== undefined) return { id, answer: { kind: "applied", ...applied } };
          if (failed !== undefined) return { id, answer: { kind: "failed", ...failed } };
          return new Flaw("is missing", "answer");
        },
        ({ id, answer }: ForwardedAnswer) => ({
          id,
          applied: answer.kind === "applied" ? answer : undefined,
          failed: answer.kind === "failed" ? answer : undefined,
        }),
      ),
    ),
  }),
);
