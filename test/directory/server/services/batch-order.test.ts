// Batched lookups over many chunks of ranges, in a server's map and a router's, against a scan.
import { expect, test } from "vitest";
import { compareBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { bytesMap, compareStrings } from "../../../../src/common/base/collections/ordered-map.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type { RangeRecord, RangeSlot } from "../../../../src/directory/machine/shard/types.ts";
import { RouteMemo } from "../../../../src/directory/server/calls/records.ts";
import { answerBatch } from "../../../../src/directory/server/features/directory/lookups.ts";
import type { ReadAnswer } from "../../../../src/common/wire/api.ts";
import { ShardHarness } from "../../machine/shard/harness.ts";
import { there } from "../../../kit/there.ts";

test("each key gets its range, and each range is listed once, in key order", () => {
  const prng = Prng.fromSeed(1);
  // With two digits and many lengths, keys share long prefixes and are prefixes of each other.
  const randomKeys = (length: number) =>
    Array.from({ length }, () => prng.nextInteger(1, 8_000).toString(2));
  const shard = new ShardHarness();
  const keyspaceId = shard.keyspace("demo");
  shard.split(keyspaceId, ...new Set(randomKeys(2_000).toSorted(compareStrings)));
  const { state } = shard.machine;
  const ofServer = there(state.keyspaces.get(keyspaceId)).ranges;
  const ofRouter = bytesMap<RangeSlot>();
  for (const [key, slot] of [...ofServer.entries()].toReversed()) ofRouter.set(key, slot);
  const records = [...ofServer.values()].map(({ record }) => record);
  expect(records.length).toBeGreaterThan(1_500);

  const keys = ["2", ...randomKeys(997), "", "0"].map(utf8ToBytes);
  const ofKey = keys.map((key) => records.findLast((one) => compareBytes(one.startKey, key) <= 0));
  const listed = records.filter((one) => ofKey.includes(one));
  const toRoute = (record: RangeRecord) => new RouteMemo().to(state, record);
  const held = { span: WHOLE_SPAN, handedOn: [] };
  for (const ranges of [ofServer, ofRouter]) {
    const source = { stamp: {} as ReadAnswer, hashFunction: undefined, ranges, held, toRoute };
    const answer = answerBatch(source, { keyspace: "demo", keys, read: { kind: "linearizable" } });
    expect(answer).toMatchObject({
      value: {
        routes: listed.map(({ rangeId }) => ({ descriptor: { rangeId } })),
        routeOfKey: ofKey.map((one) => listed.indexOf(there(one))),
      },
    });
  }
});
