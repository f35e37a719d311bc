// Balancing by load splits the ranges of Heartbeat nodes, which sample no keys and are not asked.
import { expect, test } from "vitest";
import { type Bytes, bytesToUtf8, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { type Span, spanContains } from "../../../../src/common/base/span.ts";
import { type HashFunction, positionOf } from "../../../../src/common/keys/position.ts";
import { positionProblem } from "../../../../src/common/keys/position-check.ts";
import type { CreateKeyspaceRequest } from "../../../../src/common/wire/api.ts";
import type { Beat } from "../../../../src/common/wire/streams/heartbeat.ts";
import type { HeartbeatNode } from "../../../kit/heartbeat-node.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Rig } from "./rig.ts";

const MINUTE = 60_000;
const SLOW = { timeout: 60_000 };
const NAMES = Array.from({ length: 600 }, (_, at) => `k${1_000 + at}`);

interface Data {
  /** Each gets one request a second. */
  readonly keys: readonly Bytes[];
  readonly bytesPerKey?: number;
  readonly middleOf?: (keys: readonly Bytes[]) => Bytes | undefined;
}

async function fleet(terms: Partial<CreateKeyspaceRequest>, data: Data) {
  const usual = { dataKind: "shared", placement: "auto", balanceBy: "load" } as const;
  const rig = await Rig.start({ count: 1 }, { ...usual, splitKeys: undefined, ...terms });
  const keysIn = (span: Span) => data.keys.filter((key) => spanContains(span, key));
  const nodes = ["a", "b", "c"].map((id) => {
    let lastMs: number | undefined;
    const amend = (beat: Beat): Beat => {
      const elapsedMs = beat.clockMs - (lastMs ??= beat.clockMs);
      if (elapsedMs < 5_000) return beat;
      lastMs = beat.clockMs;
      const ranges = node.served.map(({ id: rangeId, span }) => {
        const keys = keysIn(span);
        return {
          id: there(rangeId),
          requests: Math.round((keys.length * elapsedMs) / 1_000),
          networkBytes: 0,
          storedBytes: keys.length * (data.bytesPerKey ?? 0),
          middleKey: data.middleOf?.(keys),
        };
      });
      return { ...beat, activity: { elapsedMs, ranges, maxRequestsPerSecond: 0, storedBytes: 0 } };
    };
    const node: HeartbeatNode = rig.launch(id, { amend });
    return node;
  });
  const ranges = () => nodes.flatMap((node) => node.served);
  const countsOf = (node: HeartbeatNode) => node.served.map(({ span }) => keysIn(span).length);
  const peak = () => Math.max(...nodes.map((node) => countsOf(node).reduce((a, b) => a + b, 0)));
  const problems = async () => (await rig.answer(rig.at().directory.getVerdict({}, WAIT))).problems;
  return {
    rig,
    nodes,
    ranges,
    peak,
    problems,
    largest: () => Math.max(...nodes.flatMap(countsOf)),
  };
}

const hashed = (hashFunction: HashFunction) => ({ kind: "hash", hashFunction }) as const;

test.for(["xxh64", "crc16-redis"] as const)(
  "a busy %s range is split by position",
  SLOW,
  async (how) => {
    const keys = NAMES.map((name) => positionOf(how, name));
    const { nodes, peak, ranges, rig } = await fleet(hashed(how), { keys });
    await rig.clock.advance(5 * MINUTE);
    expect(peak()).toBeLessThanOrEqual(1.12 * 200);
    const starts = ranges().flatMap(({ span }) =>
      span.startKey.length > 0 ? [span.startKey] : [],
    );
    expect(starts.flatMap((key) => positionProblem(how, key) ?? [])).toEqual([]);
    expect(nodes.map(({ exit, lapseCount }) => exit ?? lapseCount)).toEqual([0, 0, 0]);
  },
);

test("a large one is split until its parts are small enough", SLOW, async () => {
  const keys = NAMES.map((name) => positionOf("xxh64", name));
  const terms = { ...hashed("xxh64"), splitBytes: 12_000 };
  const { largest, rig } = await fleet(terms, { keys, bytesPerKey: 1_000 });
  await rig.clock.advance(8 * MINUTE);
  expect(largest()).toBeLessThanOrEqual(12);
});

test("one hot position is split off ever more rarely, and status says so", SLOW, async () => {
  const keys = NAMES.map(() => positionOf("xxh64", "hot"));
  const { problems, ranges, rig } = await fleet(hashed("xxh64"), { keys });
  await rig.clock.advance(10 * MINUTE);
  const { length } = ranges();
  await rig.clock.advance(15 * MINUTE);
  expect(ranges()).toHaveLength(length + 1);
  expect(await problems()).toMatchObject([{ kind: "rangesUneven", severity: "notice" }]);
});

test("a range keyspace is split at the node's middle key, between tenants", SLOW, async () => {
  const keys = NAMES.map((name) => utf8ToBytes(`${name.slice(0, -1)}/${name.at(-1)}`));
  const middleOf = (all: readonly Bytes[]) => all[all.length >> 1];
  const { peak, ranges, rig } = await fleet({ tenantSeparator: "/" }, { keys, middleOf });
  await rig.clock.advance(12 * MINUTE);
  expect(peak()).toBeLessThanOrEqual(1.12 * 200);
  const starts = ranges().map(({ span }) => bytesToUtf8(span.startKey));
  expect(starts.filter((start) => /\/./.test(start ?? ""))).toEqual([]);
});

test.for([
  ["no middle key", undefined],
  ["one at the range's start", new Uint8Array()],
])("with %s, the range is named and not split", SLOW, async ([, key]) => {
  const data = { keys: NAMES.map(utf8ToBytes), middleOf: () => key as Bytes | undefined };
  const { problems, ranges, rig } = await fleet({}, data);
  await rig.clock.advance(2 * MINUTE);
  expect(ranges()).toHaveLength(1);
  expect(await rig.explain("k")).toMatch(/its owner names no key in it.*middle_key/);
  expect(await problems()).toMatchObject([{ kind: "rangesUneven" }]);
});
