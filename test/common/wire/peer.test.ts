import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Envelope, Message } from "../../../src/directory/raft/messages.ts";
import { PEER_SERVICE } from "../../../src/directory/net/peer-channel.ts";
import { decodeFrame, encodeFrame } from "../../../src/directory/net/stream/frames.ts";
import type { RaftEnvelope } from "../../../src/common/wire/generated/peer.ts";
import { envelopeBytes } from "../../../src/directory/net/wire/peer.ts";
import { Flaw, toSnakeCase } from "../../../src/common/wire/protobuf/codec.ts";
import { there } from "../../kit/there.ts";
import { envelopeOf, MESSAGES } from "./arbitraries/peer-arbitraries.ts";

const { requestSerialize, requestDeserialize } = PEER_SERVICE.Exchange;

/** What a receiver makes of a frame with one envelope. */
function decoded(frame: Buffer): Envelope | Flaw {
  return there(decodeFrame(frame).batch?.envelopes[0]).value;
}

function encoded(value: Envelope): Buffer {
  return encodeFrame({ batch: { envelopes: [{ value }], servers: new Uint8Array(0) } });
}

/** Written by the loader, as the first release writes it. */
function received(envelope: RaftEnvelope): Envelope | Flaw {
  return decoded(requestSerialize({ batch: { envelopes: [envelope] } }));
}

test.each(Object.entries(MESSAGES))(
  "a %s arrives as it was sent, also by way of the loader",
  async (kind, message) => {
    await fc.assert(
      fc.property(envelopeOf(message), (envelope) => {
        expect(decoded(encoded(envelope))).toEqual(envelope);
        const loaded = there(requestDeserialize(encoded(envelope)).batch?.envelopes[0]);
        expect(loaded.message).toBe(kind);
        expect(received(loaded)).toEqual(envelope);
      }),
    );
  },
);

test("the estimated size of a message is never below its encoded size by much", async () => {
  await fc.assert(
    fc.property(envelopeOf(fc.oneof(...Object.values(MESSAGES))), (envelope) => {
      expect(encoded(envelope).length).toBeLessThanOrEqual(envelopeBytes(envelope));
    }),
  );
});

const VALID: RaftEnvelope = { group: 0, fromReplica: 1, toReplica: 2, term: 5, heartbeat: {} };
const TOO_LARGE = "9007199254740993";

/** What is changed in a valid envelope, and the field that must be named. */
const REFUSED: readonly [RaftEnvelope, string][] = [
  [{ group: TOO_LARGE }, "group"],
  [{ fromReplica: 0 }, "fromReplica"],
  [{ toReplica: 0 }, "toReplica"],
  [{ toReplica: "18446744073709551615" }, "toReplica"],
  [{ term: TOO_LARGE }, "term"],
  [{ heartbeat: null }, "message"],
  [{ heartbeat: { commitIndex: TOO_LARGE } }, "heartbeat.commitIndex"],
  [{ heartbeat: { round: TOO_LARGE } }, "heartbeat.round"],
  [{ heartbeatReply: { round: TOO_LARGE } }, "heartbeatReply.round"],
  [{ preVote: { nextTerm: TOO_LARGE } }, "preVote.nextTerm"],
  [{ preVote: { lastIndex: TOO_LARGE } }, "preVote.lastIndex"],
  [{ preVote: { lastTerm: TOO_LARGE } }, "preVote.lastTerm"],
  [{ preVoteReply: { nextTerm: TOO_LARGE } }, "preVoteReply.nextTerm"],
  [{ requestVote: { lastIndex: TOO_LARGE } }, "requestVote.lastIndex"],
  [{ requestVote: { lastTerm: TOO_LARGE } }, "requestVote.lastTerm"],
  [{ appendEntries: { prevIndex: TOO_LARGE } }, "appendEntries.prevIndex"],
  [{ appendEntries: { prevTerm: TOO_LARGE } }, "appendEntries.prevTerm"],
  [{ appendEntries: { commitIndex: TOO_LARGE } }, "appendEntries.commitIndex"],
  [{ appendEntries: { entries: new Uint8Array(5) } }, "appendEntries.entries[0].kind"],
  [{ appendEntriesReply: {} }, "appendEntriesReply.result"],
  [
    { appendEntriesReply: { accepted: { matchIndex: TOO_LARGE } } },
    "appendEntriesReply.accepted.matchIndex",
  ],
  [
    { appendEntriesReply: { rejected: { hintTerm: TOO_LARGE } } },
    "appendEntriesReply.rejected.hintTerm",
  ],
  [{ readIndexRequest: { readId: TOO_LARGE } }, "readIndexRequest.readId"],
  [{ readIndexReply: { readId: 1 } }, "readIndexReply.answer"],
  [{ readIndexReply: { readId: 1, readIndex: TOO_LARGE } }, "readIndexReply.readIndex"],
];

test.each(REFUSED)("an envelope with %j is refused and names the field %s", (change, field) => {
  expect(received(VALID)).not.toBeInstanceOf(Flaw);
  // A oneof holds one member: another message replaces the heartbeat.
  const isMessage = Object.values(change).some((value) => typeof value === "object");
  const base = isMessage ? { ...VALID, heartbeat: null } : VALID;
  expect(received({ ...base, ...change })).toMatchObject({ field: toSnakeCase(field) });
});

test("a message of an unknown kind is refused, not taken for another", () => {
  // Field 99 of RaftEnvelope, an empty message.
  const known = requestSerialize({ batch: { envelopes: [{ ...VALID, heartbeat: null }] } });
  const envelope = known.subarray(4);
  const unknown = Buffer.concat([envelope, Buffer.from([0x9a, 0x06, 0x00])]);
  const batch = Buffer.concat([Buffer.from([0x0a, unknown.length]), unknown]);
  const frame = Buffer.concat([Buffer.from([0x12, batch.length]), batch]);
  expect(decoded(frame)).toMatchObject({ field: "message" });
});

test("payloads of a received append do not hold on to the received frame", async () => {
  const message = (await fc.sample(MESSAGES.appendEntries, { numRuns: 200, seed: 1 })).find(
    hasPayload,
  );
  const sent = { group: 1, from: 1, to: 2, message } as unknown as Envelope;
  const result = decoded(encoded(sent));
  if (result instanceof Flaw || result.message.kind !== "appendEntries")
    throw new Error("not received");
  const payloads = result.message.entries.map((entry) => entry.payload);
  const bytes = payloads.reduce((sum, payload) => sum + payload.length, 0);
  for (const payload of payloads.filter(({ length }) => length > 0)) {
    expect(payload.buffer.byteLength).toBe(bytes + 21 * payloads.length);
  }
});

function hasPayload(message: Message): boolean {
  return message.kind === "appendEntries" && message.entries.some((e) => e.payload.length > 0);
}
