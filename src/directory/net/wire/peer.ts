/**
 * Raft messages between servers, and the frames of Peer.Exchange that carry them. An envelope that
 * breaks a bound is a {@link Flaw} in its batch, and the other envelopes still count.
 *
 * Whether the receiver is the right replica is not checked here: its host does that, by the ids of
 * the envelope. Hellos and forwarded commands are in peer-forward.ts, entries in packed-entries.ts.
 */

import type { GroupId, LogIndex, LogTimeMs, ReplicaId, Term } from "../../../common/base/brands.ts";
import { MEMBERS_MAX } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import {
  bytesToConfiguration,
  type Configuration,
  configurationToBytes,
} from "../../raft/configuration.ts";
import type { Envelope, Message } from "../../raft/messages.ts";
import { Fields } from "../../../common/wire/fields.ts";
import {
  type Codec,
  Flaw,
  mapped,
  present,
  tolerant,
} from "../../../common/wire/protobuf/codec.ts";
import { inferred, list, partOf, type Serializer } from "../../../common/wire/protobuf/messages.ts";
import { bool, bytes, uint64 } from "../../../common/wire/protobuf/scalars.ts";
import { packEntries, packedEntriesBytes, unpackEntries } from "./packed-entries.ts";
import { peerSerializer } from "./schema.ts";

/**
 * What two servers must agree on before they talk. 1: the first form. 2: configurations in entries
 * and in snapshot offers. 3: entries of the kind "succession".
 */
export const PEER_PROTOCOL_VERSION = 3;

/** At least the encoded size of a message without entries or a configuration. */
const ENVELOPE_BYTES_MAX = 96;
/** Members are ids of at most eight bytes, and each is in at most two lists. */
const CONFIGURATION_BYTES_MAX = 2 * 8 * MEMBERS_MAX + 32;

/** About how many bytes an envelope takes in a frame; never fewer than its entries take. */
export function envelopeBytes(envelope: Envelope): number {
  const { message } = envelope;
  if (message.kind === "snapshotOffer") return ENVELOPE_BYTES_MAX + CONFIGURATION_BYTES_MAX;
  if (message.kind !== "appendEntries") return ENVELOPE_BYTES_MAX;
  return ENVELOPE_BYTES_MAX + packedEntriesBytes(message.entries);
}

export interface Batch {
  readonly envelopes: readonly { readonly value: Envelope | Flaw }[];
  /** The sender's list of servers, encoded; empty when it has no news. */
  readonly servers: Bytes;
}

const index = uint64<LogIndex>();
const term = uint64<Term>();
const nothing = present(inferred({}));
/** Bounded where they are unpacked. */
const packed = bytes(Infinity);

const configuration = mapped<Configuration, Bytes>(
  packed,
  (encoded) => {
    const decoded = bytesToConfiguration(encoded);
    return decoded.ok ? decoded.value : new Flaw(`is none: ${decoded.error}`);
  },
  configurationToBytes,
);

/** Each member of the oneof has the name of its message's kind. */
const envelopeFields = inferred({
  group: uint64<GroupId>(),
  fromReplica: uint64<ReplicaId>({ min: 1 }),
  toReplica: uint64<ReplicaId>({ min: 1 }),
  term,
  preVote: present(inferred({ nextTerm: term, lastIndex: index, lastTerm: term })),
  preVoteReply: present(inferred({ nextTerm: term, granted: bool })),
  requestVote: present(inferred({ lastIndex: index, lastTerm: term, isTransfer: bool })),
  requestVoteReply: present(inferred({ granted: bool })),
  appendEntries: present(
    inferred({ prevIndex: index, prevTerm: term, commitIndex: index, entries: packed }),
  ),
  appendEntriesReply: present(
    inferred({
      accepted: present(inferred({ matchIndex: index, appliedIndex: present(index) })),
      rejected: present(inferred({ prevIndex: index, hintIndex: index, hintTerm: term })),
    }),
  ),
  heartbeat: present(inferred({ commitIndex: index, round: uint64(), idleMs: present(uint64()) })),
  heartbeatReply: present(
    inferred({ round: uint64(), promiseMs: present(uint64()), appliedIndex: present(index) }),
  ),
  readIndexRequest: present(inferred({ readId: uint64() })),
  readIndexReply: present(
    inferred({ readId: uint64(), readIndex: present(index), refused: nothing }),
  ),
  snapshotOffer: present(
    inferred({
      lastIndex: uint64<LogIndex>({ min: 1 }),
      lastTerm: uint64<Term>({ min: 1 }),
      lastTimeMs: uint64<LogTimeMs>(),
      configuration,
    }),
  ),
  timeoutNow: nothing,
  memberQuery: nothing,
  removed: nothing,
});

type Wire = typeof envelopeFields extends Codec<infer T> ? T : never;
type Body<Kind extends Message["kind"]> = NonNullable<Wire[Kind]>;

const envelope = mapped<Envelope, Wire>(
  envelopeFields,
  (wire) => {
    const message = toMessage(wire);
    if (message instanceof Flaw) return message;
    return { group: wire.group, from: wire.fromReplica, to: wire.toReplica, message };
  },
  ({ group, from, to, message }) => {
    const head = { group, fromReplica: from, toReplica: to, term: message.term };
    // The other members of the oneof are absent, which their codecs read as undefined.
    return Object.assign(head, { [message.kind]: toBody(message) }) as unknown as Wire;
  },
);

/** A PeerFrame that holds a batch. */
export const BATCH_FRAME: Serializer<{ readonly batch: Batch }> = peerSerializer(
  "PeerFrame",
  partOf<{ readonly batch: Batch }>({
    batch: inferred<Batch>({ envelopes: list(tolerant(envelope)), servers: packed }),
  }),
);

function toBody(message: Message): Partial<Body<Message["kind"]>> {
  if (message.kind === "appendEntries") {
    const { prevIndex, prevTerm, commitIndex, entries } = message;
    return { prevIndex, prevTerm, commitIndex, entries: packEntries(entries) };
  }
  if (message.kind === "appendEntriesReply") return { [message.result.kind]: message.result };
  if (message.kind === "readIndexReply" && message.readIndex === undefined) {
    return { readId: message.readId, refused: {} };
  }
  if (message.kind !== "snapshotOffer") return message;
  const { index: lastIndex, term: lastTerm, timeMs: lastTimeMs, ...members } = message.position;
  return { lastIndex, lastTerm, lastTimeMs, ...members };
}

function toMessage(wire: Wire): Message | Flaw {
  const { term } = wire;
  if (wire.appendEntries) return toAppend(wire.appendEntries, term);
  if (wire.appendEntriesReply) return toAppendReply(wire.appendEntriesReply, term);
  if (wire.heartbeat) {
    const { commitIndex, round, idleMs = 0 } = wire.heartbeat;
    return { kind: "heartbeat", term, commitIndex, round, ...(idleMs > 0 && { idleMs }) };
  }
  if (wire.heartbeatReply) {
    const { round, promiseMs = 0, appliedIndex } = wire.heartbeatReply;
    const promise = promiseMs > 0 && { promiseMs };
    const applied = appliedIndex !== undefined && { appliedIndex };
    return { kind: "heartbeatReply", term, round, ...promise, ...applied };
  }
  if (wire.readIndexRequest) return { kind: "readIndexRequest", term, ...wire.readIndexRequest };
  if (wire.readIndexReply) {
    const { readId, readIndex, refused } = wire.readIndexReply;
    if ((readIndex ?? refused) === undefined) return missing("read_index_reply.answer");
    return { kind: "readIndexReply", term, readId, readIndex };
  }
  if (wire.snapshotOffer) return toOffer(wire.snapshotOffer, term);
  if (wire.preVote) return { kind: "preVote", term, ...wire.preVote };
  if (wire.preVoteReply) return { kind: "preVoteReply", term, ...wire.preVoteReply };
  if (wire.requestVote) return { kind: "requestVote", term, ...wire.requestVote };
  if (wire.requestVoteReply) return { kind: "requestVoteReply", term, ...wire.requestVoteReply };
  if (wire.timeoutNow) return { kind: "timeoutNow", term };
  if (wire.memberQuery) return { kind: "memberQuery", term };
  if (wire.removed) return { kind: "removed", term };
  return new Flaw("is missing or of an unknown kind", "message");
}

function toAppend(body: Body<"appendEntries">, term: Term): Message | Flaw {
  const { prevIndex, prevTerm, commitIndex } = body;
  const fields = new Fields();
  const entries = unpackEntries(body.entries, { prevIndex, prevTerm, term }, fields);
  if (fields.error !== undefined) return new Flaw(fields.error.problem, fields.error.field);
  return { kind: "appendEntries", term, prevIndex, prevTerm, commitIndex, entries };
}

function toAppendReply(body: Body<"appendEntriesReply">, term: Term): Message | Flaw {
  const kind = "appendEntriesReply";
  if (body.rejected) return { kind, term, result: { kind: "rejected", ...body.rejected } };
  if (!body.accepted) return missing("append_entries_reply.result");
  const { matchIndex, appliedIndex } = body.accepted;
  const applied = appliedIndex !== undefined && { appliedIndex };
  return { kind, term, result: { kind: "accepted", matchIndex, ...applied } };
}

function toOffer(body: Body<"snapshotOffer">, term: Term): Message | Flaw {
  const { lastIndex, lastTerm, lastTimeMs, ...members } = body;
  if (lastTerm > term) return new Flaw("is above the sender's term", "snapshot_offer.last_term");
  const position = { index: lastIndex, term: lastTerm, timeMs: lastTimeMs, ...members };
  return { kind: "snapshotOffer", term, position };
}

function missing(field: string): Flaw {
  return new Flaw("is missing", field);
}
