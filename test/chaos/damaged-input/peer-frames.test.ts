// Damaged bytes of every message between servers. A decoder rejects them by name, or gives a value
// that can be sent again as it is. Only the protobuf library may throw, which gRPC turns into a
// status.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type {
  GroupId,
  LogIndex,
  Revision,
  ServerId,
  Term,
} from "../../../src/common/base/brands.ts";
import type { Result } from "../../../src/common/base/result.ts";
import { PEER_SERVICE } from "../../../src/directory/net/peer-channel.ts";
import { decodeFrame, encodeFrame } from "../../../src/directory/net/stream/frames.ts";
import type { Envelope } from "../../../src/directory/raft/messages.ts";
import { LOG_START } from "../../../src/directory/raft/types.ts";
import {
  FORWARDED_ANSWERS,
  FORWARDED_COMMANDS,
} from "../../../src/directory/net/wire/forward-many.ts";
import * as forward from "../../../src/directory/net/wire/peer-forward.ts";
import * as snapshot from "../../../src/directory/net/wire/peer-snapshot.ts";
import { Flaw } from "../../../src/common/wire/protobuf/codec.ts";
import type { Serializer } from "../../../src/common/wire/protobuf/messages.ts";
import { envelopeOf, MESSAGES } from "../../common/wire/arbitraries/peer-arbitraries.ts";
import { DAMAGE_TIMEOUT_MS, damaged, forEachSeed } from "./damage.ts";

const { Exchange, FetchSnapshot, Forward } = PEER_SERVICE;
const [from, to, group, index] = [1 as ServerId, 2 as ServerId, 1 as GroupId, 7 as LogIndex];
const ids = { protocolVersion: 3, clusterId: "c".repeat(32), from, to };
const bytes = Uint8Array.of(1, 2, 3, 4, 5);
const command = { group, command: bytes, timeoutMs: 500, mayRelay: true };
const applied = { kind: "applied", index, result: bytes } as const;
const addresses = { grpcAddress: "a:1", peerAddress: "a:2", httpAddress: "a:3" };
const standing = { storeUuid: "s", isBorn: true, isLeaving: false, isRemoved: false };
const hello: forward.Hello = {
  ...ids,
  bootNonce: "beef",
  attempt: 3,
  storeUuid: "s",
  isJoined: false,
  servers: { revision: 9 as Revision, servers: [{ serverId: from, ...addresses, ...standing }] },
  acknowledged: [{ group, term: 4 as Term, index, voted: true, bootNonce: "dead" }],
};

/** `decode` returns undefined for bytes that it rejects. */
function check<T>(
  name: string,
  samples: readonly NoInfer<T>[],
  codec: { encode(value: T): Uint8Array; decode(bytes: Buffer): T | undefined },
): void {
  test(name, { timeout: DAMAGE_TIMEOUT_MS }, async () => {
    const verdicts = new Set<boolean>();
    await forEachSeed((prng) => {
      const value = codec.decode(Buffer.from(damaged(codec.encode(prng.pick(samples)), prng)));
      verdicts.add(value === undefined);
      if (value !== undefined)
        expect(codec.decode(Buffer.from(codec.encode(value)))).toEqual(value);
    });
    if (process.env["DAMAGE_SEED"] === undefined) expect(verdicts.size).toBe(2);
  });
}

function unlessFlawed<T>(value: T | Flaw | undefined): T | undefined {
  if (!(value instanceof Flaw)) return value;
  expect(value.problem).toMatch(/^[^\p{Cc}]+$/u);
  return undefined;
}

function own<T>({ decode, encode }: Serializer<T>) {
  return { encode, decode: (input: Buffer) => unlessFlawed(decode(input)) };
}

/** For messages that the library parses, and that our code then checks. */
function loaded<T, Proto>(
  encode: (value: T) => Uint8Array,
  parse: (input: Buffer) => Proto | null | undefined,
  convert: (proto: Proto) => Result<T, unknown>,
) {
  const decode = (input: Buffer): T | undefined => {
    let proto;
    try {
      proto = parse(input);
    } catch {
      return undefined;
    }
    const value = proto ? convert(proto) : undefined;
    return value?.ok === true ? value.value : undefined;
  };
  return { encode, decode };
}

check<Envelope>(
  "Raft messages",
  await fc.sample(envelopeOf(fc.oneof(...Object.values(MESSAGES))), { numRuns: 200, seed: 1 }),
  {
    encode: (value) =>
      encodeFrame({ batch: { envelopes: [{ value }], servers: new Uint8Array(0) } }),
    // A frame that begins otherwise goes to the library, as a Hello does.
    decode: (input) =>
      input[0] === 0x12 ? unlessFlawed(decodeFrame(input).batch?.envelopes[0]?.value) : undefined,
  },
);

check(
  "the handshake",
  [hello],
  loaded(
    (value) => encodeFrame({ hello: forward.helloToProto(value) }),
    (input) => Exchange.requestDeserialize(input).hello,
    forward.protoToHello,
  ),
);

check(
  "a forwarded call",
  [
    { ids, call: command },
    { ids, call: { ...command, method: "/a.B/C" } },
  ],
  loaded(
    (value) => Forward.requestSerialize(forward.forwardToProto(value)),
    Forward.requestDeserialize,
    forward.protoToForward,
  ),
);

check(
  "the answer to a forwarded call",
  [applied, { kind: "failed", outcome: "unknown", reason: "leaderChanged" }],
  loaded(
    (value) => Forward.responseSerialize(forward.forwardAnswerToProto(value)),
    Forward.responseDeserialize,
    forward.protoToForwardAnswer,
  ),
);

check(
  "a batch of forwarded commands",
  [
    {
      ...ids,
      fromServer: from,
      toServer: to,
      commands: [{ id: 1, ...command }],
      cancelledIds: [4],
      probes: [{ call: { id: 2, ...command }, method: "Vitals" }],
    },
  ],
  own(FORWARDED_COMMANDS),
);

check("a batch of answers", [{ answers: [{ id: 1, answer: applied }] }], own(FORWARDED_ANSWERS));

check(
  "a request for a snapshot",
  [
    {
      ids,
      request: { name: { group, position: { ...LOG_START, index, term: 2 as Term } }, offset: 9 },
    },
  ],
  loaded(
    (value) => FetchSnapshot.requestSerialize(snapshot.fetchSnapshotToProto(value)),
    FetchSnapshot.requestDeserialize,
    snapshot.protoToFetchSnapshot,
  ),
);

check(
  "a chunk of a snapshot",
  [{ fileBytes: 100, offset: 20, bytes }],
  loaded(
    (value) => FetchSnapshot.responseSerialize(snapshot.chunkToProto(value)),
    FetchSnapshot.responseDeserialize,
    snapshot.protoToChunk,
  ),
);
