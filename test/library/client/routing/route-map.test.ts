// The packed map against plain models, and its saved form.
import { expect, test } from "vitest";
import type { Revision } from "../../../../src/common/base/brands.ts";
import {
  bytesToHex,
  bytesToUtf8,
  compareBytes,
  concatBytes,
  EMPTY_BYTES,
  floorOfBytes,
  utf8ToBytes,
} from "../../../../src/common/base/bytes.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { keyAt } from "../../../../src/library/client/routing/map/block.ts";
import { RouteMap } from "../../../../src/library/client/routing/map/route-map.ts";
import {
  bytesToSavedMap,
  savedMapToParts,
} from "../../../../src/library/client/routing/map/saved-map.ts";
import { SLOT_ROWS } from "../../../../src/library/client/routing/map/slots.ts";
import { SpanIndex } from "../../../../src/library/client/routing/map/span-index.ts";
import type { Descriptor, NodeAddresses } from "../../../../src/common/wire/api.ts";
import { record } from "../support.ts";

const KEYS = 45_000;
const nameOf = (at: number): string => (at % KEYS === 0 ? "" : `key/${100_000 + at}`);

function range(from: number, to: number, epoch: number): Descriptor {
  const bounds = { start: nameOf(from), end: nameOf(to) };
  return record({ id: `${epoch}.${from}`, ...bounds, epoch, node: `n${epoch % 7}` }).descriptor;
}

function fineMap(count = KEYS): RouteMap {
  const map = new RouteMap("k");
  map.learn(
    Array.from({ length: count }, (_, at) => range(at, at + 1, 1)),
    "present",
  );
  return map;
}

function toParts(map: RouteMap): Iterable<Uint8Array> {
  const revision = 5 as Revision;
  const names = { clusterId: "c", name: "k", hashFunction: undefined };
  const terms = { ...names, leaseDurationMs: 1, createdRevision: revision };
  return savedMapToParts({ map, terms, revision, resumeToken: undefined });
}

test.each([
  [20, "in order"],
  [600, "in order"],
  [100_000, "in order"],
  [600, "one by one in any order"],
  [20_000, "one by one in any order"],
])("among %i keys of zeros and long common parts, learnt %s, each is found", (count, how) => {
  const prng = Prng.fromSeed(count);
  const parts = [[0], [0], [1], [15], [16], [128], [255], [0, 0, 0], [7, 7, 7, 7, 7, 7, 7, 7]];
  const tail = () => Array.from({ length: prng.nextInteger(0, 9) }, () => prng.pick(parts)).flat();
  const draw = () => Uint8Array.from(prng.chance(0.95) ? [9, 9, ...tail()] : tail());
  const drawn = [EMPTY_BYTES, ...Array.from({ length: count }, draw)];
  const keys = [...new Map(drawn.map((key) => [bytesToHex(key), key])).values()].toSorted(
    compareBytes,
  );
  const map = new RouteMap("k");
  const spans = keys.map((startKey, at) => ({ startKey, endKey: keys[at + 1] }));
  const ranges = spans.map((span, at) => ({ ...range(0, 1, at), span }));
  if (how === "in order") map.learn(ranges.splice(0), "present");
  while (ranges.length > 0) {
    map.learn(ranges.splice(prng.nextInteger(0, ranges.length - 1), 1), "present");
  }
  const probes = [...keys, ...Array.from({ length: 20_000 }, draw)];
  expect(probes.find((key) => map.find(key)?.epoch !== floorOfBytes(keys, key))).toBeUndefined();
});

test.each(["a/", "key/0", "key/2", "z/"])(
  "ranges split off under %s, beside the prefix that all others have, are found",
  (prefix) => {
    const map = fineMap(1_000);
    const starts = Array.from({ length: 80 }, (_, at) => `${prefix}${100 + at}`);
    const split = starts.map((start, at) => record({ start, end: `${start}z`, epoch: 2 + at }));
    for (const { descriptor } of split) map.learn([descriptor], "present");
    const found = starts.map((start) => map.find(utf8ToBytes(`${start}m`))?.epoch);
    expect(found).toEqual(split.map(({ descriptor }) => descriptor.epoch));
  },
);

test.each(["1.2.0", "1.02.3", "1.9007199254740993.0", "r"])("the range id %s stays", (rangeId) => {
  const [map, descriptor] = [new RouteMap("k"), { ...range(0, 1, 2 ** 53 - 1), rangeId }];
  map.learn([descriptor], "present");
  expect(map.find(EMPTY_BYTES)?.descriptor).toEqual(descriptor);
});

test("epochs are found whole on both sides of what a slot holds", () => {
  const epochs = [31, 32, 43, 44].flatMap((bits) => [2 ** bits - 1, 2 ** bits]);
  const map = new RouteMap("k");
  map.learn(
    epochs.map((epoch, at) => range(at, at + 1, epoch)),
    "present",
  );
  const found = epochs.map((_, at) => map.find(utf8ToBytes(nameOf(at))));
  expect(found.map((route) => [route?.epoch, route?.nodeId])).toEqual(
    epochs.map((epoch) => [epoch, `n${epoch % 7}`]),
  );
});

test("keys that have more in common than a link can say are found", () => {
  const starts = Array.from({ length: 300 }, (_, at) => `${"x".repeat(1_030)}${100 + at}`);
  const told = starts.map((start, at) => record({ start, end: `${start}z`, epoch: 1 + at }));
  const map = new RouteMap("k");
  for (const { descriptor } of told) map.learn([descriptor], "present");
  const found = starts.map((start) => map.find(utf8ToBytes(`${start}m`))?.epoch);
  expect(found).toEqual(starts.map((_, at) => 1 + at));
});

test("a route stays what it was when its leaf and its slot are used for others", () => {
  const map = fineMap(100);
  const route = map.find(utf8ToBytes(nameOf(40)));
  map.learn([range(0, 90, 2), range(95, 96, 3)], "present");
  expect([route?.epoch, route?.descriptor]).toEqual([1, range(40, 41, 1)]);
});

test.each([1, 2, 3, 4])(
  "each key has its newest descriptor, in any order of news (seed %i)",
  (seed) => {
    const prng = Prng.fromSeed(seed);
    const isFull = seed % 2 === 0;
    const map = fineMap(isFull ? KEYS : 0);
    const model = Array.from({ length: KEYS }, (_, at) =>
      isFull ? range(at, at + 1, 1) : undefined,
    );
    for (let batch = 0, made = 0; batch < 300; batch++) {
      let to = prng.chance(0.02) ? 0 : prng.nextInteger(0, KEYS - 1);
      const news = Array.from({ length: prng.nextInteger(1, 30) }, () => {
        const from = to < KEYS && prng.chance(0.8) ? to : prng.nextInteger(0, KEYS - 1);
        const widthMax = prng.chance(0.0005) ? 20_000 : prng.chance(0.02) ? 200 : 3;
        to = Math.min(KEYS, from + prng.nextInteger(1, widthMax));
        const told = range(from, to, prng.nextInteger(1, 1_000) * 2 ** 40 + ++made);
        for (let at = from; at < to; at++)
          if ((model[at]?.epoch ?? 0) < told.epoch) model[at] = told;
        return told;
      });
      map.learn(news, "present");
    }
    const found = model.map((_, at) => map.find(utf8ToBytes(nameOf(at)))?.epoch);
    expect(found.join()).toBe(model.map((told) => told?.epoch).join());
    const starts = [...model.keys()].filter((at) => at === 0 || model[at] !== model[at - 1]);
    const carved = starts.flatMap((from, at) => {
      const { span } = range(from, starts[at + 1] ?? KEYS, 0);
      return model[from] === undefined ? [] : [{ ...model[from], span }];
    });
    const routes = [...map.startKeys()].map((key) => JSON.stringify(map.find(key)?.descriptor));
    expect(routes.find((one, at) => one !== JSON.stringify(carved[at]))).toBeUndefined();
    expect([map.size, routes.length]).toEqual([carved.length, carved.length]);
  },
);

test("splits leave leaves four fifths full", () => {
  const map = fineMap(3_200);
  for (let at = 5; at < 3_200; at += 32) {
    map.learn(
      [record({ start: `${nameOf(at)}m`, end: nameOf(at + 1), epoch: 2 }).descriptor],
      "present",
    );
  }
  expect(map.size / map.leaves().length).toBeGreaterThan((4 / 5) * SLOT_ROWS);
});

test("merges give memory back", () => {
  const map = fineMap();
  const starts = map.leaves().map((leaf) => Number(bytesToUtf8(keyAt(leaf, 0))?.slice(5)));
  // Each within one leaf, which is left with a few rows.
  for (const at of starts) map.learn([range(at, at + 28, 2)], "present");
  expect(map.leaves().length).toBeLessThan(map.size / 8);
  map.learn([range(0, KEYS, 4)], "present");
  expect([map.size, map.leaves().length]).toEqual([1, 1]);
});

test.each([1, 100])("what is taken away, %i spans at a time, leaves no leaves behind", (batch) => {
  const index = new SpanIndex();
  const write = (at: number, value: Uint8Array) => {
    return { span: range(2 * at, 2 * at + 1, 1).span, value, replaces: () => true };
  };
  for (let round = 0; round < 30; round++) {
    const places = Array.from({ length: 100 }, (_, at) => 100 * round + at);
    index.write(places.map((at) => write(at, Uint8Array.of(1, 1))));
    while (places.length > 0)
      index.write(places.splice(0, batch).map((at) => write(at, EMPTY_BYTES)));
  }
  expect([index.size, index.leaves().length]).toEqual([0, 1]);
});

test("a hint outlasts older words of the directory, and only the one that failed is dropped", () => {
  const map = fineMap(3);
  const epochs = () => [0, 1, 2].map((at) => map.find(utf8ToBytes(nameOf(at)))?.epoch);
  map.keepHint(range(0, 2, 8));
  map.keepHint(range(1, 3, 9));
  map.learn([range(0, 3, 2)], 7 as Revision);
  expect(epochs()).toEqual([8, 9, 9]);
  map.dropHint(range(0, 2, 8));
  map.learn([range(2, 3, 3)], 9 as Revision);
  expect(epochs()).toEqual([2, 9, 3]);
});

test("an older word about a node's addresses changes nothing", () => {
  const target = new RouteMap("k").targets.of("n");
  const learn = (incarnation: number, revision: number) => {
    const addresses: readonly string[] = [`${incarnation}:${revision}`];
    return target.learn({
      owner: { nodeId: "n", incarnation },
      revision,
      addresses,
    } as NodeAddresses);
  };
  const learnt = [learn(2, 5), learn(2, 4), learn(1, 9), learn(2, 6), learn(3, 0)];
  expect(learnt).toEqual([true, false, false, true, true]);
});

test("a map is saved as it was when the saving began", () => {
  const map = fineMap();
  const parts = toParts(map);
  map.learn([range(0, KEYS, 3)], "present");
  const read = bytesToSavedMap(Buffer.concat([...parts]));
  const last = read.ok && read.value.map.find(utf8ToBytes("z"))?.descriptor;
  expect(last).toEqual(range(KEYS - 1, KEYS, 1));
  expect(read).toMatchObject({ value: { map: { size: KEYS } } });
});

test("no saved map is read that is cut short or has a byte changed", () => {
  const bytes = concatBytes(...toParts(fineMap(3)));
  for (const [at, byte] of bytes.entries()) {
    expect(bytesToSavedMap(bytes.slice(0, at)).ok).toBe(false);
    expect(bytesToSavedMap(bytes.with(at, byte ^ 4)).ok).toBe(false);
  }
});

test("a departed node's number is used again, and older routes and saved maps stay true", () => {
  const map = new RouteMap("k");
  const owned = (from: number, epoch: number, nodeIds: readonly string[]): Descriptor => ({
    ...range(from, from + 1, epoch),
    owner: { nodeId: nodeIds[0] ?? "", incarnation: 1 as never },
    replicas: nodeIds.map((nodeId) => ({ nodeId, inSync: true })),
  });
  const first = owned(0, 1, ["a", "left"]);
  map.learn([first], "present");
  const [early, held] = [map.find(EMPTY_BYTES), map.targets.of("left")];
  map.learn([owned(0, 2, ["a", "replica"])], "present");
  map.keepHint(owned(1, 2, ["hinted"]));
  for (const id of ["registered", "late", "left too"]) map.targets.of(id);
  Array.from(map.findUnused());
  map.learn([owned(2, 2, ["late"])], "present");
  map.dropUnused(({ nodeId }) => nodeId !== "registered");
  const last = owned(3, 3, ["new"]);
  map.learn([last], "present");
  const ids = map.targets.all.map((one) => one?.nodeId);
  expect(ids).toEqual(["a", undefined, "replica", "hinted", "registered", "late", "new"]);
  const told = { owner: { nodeId: "newer", incarnation: 1 }, revision: 1, addresses: ["newer:1"] };
  const read = bytesToSavedMap(Buffer.concat([...toParts(map)]));
  map.targets.of("newer").learn(told as never);
  expect([map.targets.all.length, held.address, early?.descriptor]).toEqual([7, undefined, first]);
  expect(read.ok && read.value.map.find(last.span.startKey)?.descriptor).toEqual(last);
});
