// The churn cannot fill the holders that it exempts, so each is overfilled here on its own. A new
// exemption does not compile until it has a row.
import type { Runtime } from "node:inspector";
import { Session } from "node:inspector/promises";
import { expect, test } from "vitest";
import { type Epoch, FIRST_SHARD, type Revision } from "../../../src/common/base/brands.ts";
import { shortAscii, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { FailedMoves } from "../../../src/directory/balancer/observe/failed-moves.ts";
import { Trend } from "../../../src/directory/balancer/observe/load/trend.ts";
import { Observations } from "../../../src/directory/balancer/observe/observations.ts";
import { rememberShard } from "../../../src/directory/machine/root/shards.ts";
import { emptyRoot } from "../../../src/directory/machine/root/state.ts";
import { finish } from "../../../src/directory/machine/shard/moves/moves.ts";
import {
  RangeCaches,
  RangeRows,
} from "../../../src/directory/machine/shard/ranges/store/range-rows.ts";
import {
  FIRST_STATUS,
  StatusPool,
} from "../../../src/directory/machine/shard/ranges/store/statuses.ts";
import { RouteMemo } from "../../../src/directory/server/calls/records.ts";
import { CallerSecret } from "../../../src/library/client/calls/caller-secret.ts";
import { ShardMapCache } from "../../../src/library/client/shards/map-cache.ts";
import { UnknownEpochs } from "../../../src/library/fence/guard/unknown-epochs.ts";
import { HoldTable } from "../../../src/library/fence/leases/hold-table.ts";
import { WatchView } from "../../../src/library/fence/leases/watch-view.ts";
import { KeyspaceKinds, withLayouts } from "../../../src/library/fence/lineage/keyspace-kinds.ts";
import { NodeHistory } from "../../../src/library/fence/lineage/node-history.ts";
import { withEpochs } from "../../../src/library/fence/lineage/node-lineage.ts";
import { SeatEventQueue } from "../../../src/library/fence/seat-events.ts";
import { endpointOf } from "../../../src/library/http-client/endpoint.ts";
import { Holdings } from "../../../src/library/replication/holdings/holdings.ts";
import { Horizon } from "../../../src/library/replication/store/horizon.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { MemoryStore } from "../../../src/testing/replication/memory-store.ts";
import {
  rangeWith,
  ShardHarness,
  shardWithKeyspace,
} from "../../directory/machine/shard/harness.ts";
import { there } from "../../kit/there.ts";
import type { LIMITED } from "./growth.ts";
import { MOVES_VERSION } from "../../../src/directory/machine/common/versions.ts";

const KEY = utf8ToBytes("key");

interface Limit {
  /** The most entries that the holder may keep. */
  readonly most: number;
  /** Adds `count` different entries, and returns how many are kept. */
  readonly fill: (count: number) => number | Promise<number>;
}

/** The churn reaches the limits of the disks, and a shard's ledger has a test of its own. */
type Elsewhere = "MemoryLog.entries" | "MemorySnapshotStore.#files" | "RaftLog.#entries";
type Holder = Exclude<keyof typeof LIMITED, Elsewhere | "ShardState.ledger">;

const LIMITS: Record<Holder, Limit> = {
  "ShardState.deletedKeyspaces": {
    most: 1_000,
    fill(count) {
      const shard = new ShardHarness();
      for (const keyspaceId of upTo(count)) {
        shard.keyspace(`k${keyspaceId}`, { keyspaceId });
        shard.apply({ kind: "deleteKeyspace", keyspaceId });
      }
      return shard.machine.state.deletedKeyspaces.length;
    },
  },
  "RootMachine.#state.homeShards": {
    most: 10_000,
    fill(count) {
      const state = { ...emptyRoot(0, () => 0), version: MOVES_VERSION, usesAllShards: true };
      for (const at of upTo(count)) rememberShard(state, `k${at}`, FIRST_SHARD);
      return state.homeShards.size;
    },
  },
  "MoveTables.finished": {
    most: 256,
    fill(count) {
      const { state } = new ShardHarness().machine;
      for (const moveId of upTo(count)) finish(state, { moveId } as never, "done", "");
      return state.moves.finished.size;
    },
  },
  "FailedMoves.#counted": {
    most: 256,
    fill(count) {
      const [failed, { state }] = [new FailedMoves(), new ShardHarness().machine];
      for (const moveId of upTo(count)) {
        finish(state, { moveId } as never, "done", "");
        failed.observe({ moves: state.moves, revision: moveId, timeMs: 0 } as never);
      }
      return sizeOf(failed, "#counted");
    },
  },
  "StatusPool.#recent": {
    most: 16_384,
    fill(count) {
      const pool = new StatusPool();
      for (const at of upTo(count)) pool.of(rangeWith({ epoch: at as Epoch }), FIRST_STATUS);
      return sizeOf(pool, "#recent");
    },
  },
  "RangeCaches.recent": { most: 64, fill: (count) => readRanges(count, "recent") },
  "RangeCaches.#hot": { most: 16_384, fill: (count) => readRanges(count, "hot") },
  "RouteMemo.#kept": {
    most: 16_384,
    async fill(count) {
      const [memo, { state }] = [new RouteMemo(), shardWithKeyspace().shard.machine];
      for (const at of upTo(count)) memo.to(state, rangeWith({ rangeId: `1.1.${at}` }));
      return (await sizeOf(memo, "#kept", "#young")) + (await sizeOf(memo, "#kept", "#old"));
    },
  },
  "Observations.#samples": {
    most: 4_096,
    fill(count) {
      const observations = new Observations();
      for (const at of upTo(count)) observations.noteRevision(at as Revision, at * 1_000);
      return sizeOf(observations, "#samples");
    },
  },
  "Trend.#samples": {
    most: 60,
    fill(count) {
      const trend = new Trend();
      for (const minute of upTo(count)) trend.observe(minute * 60_000, () => 1);
      return sizeOf(trend, "#samples");
    },
  },
  "Horizon.#samples": {
    // This is for a year of uptime, in which the store is written every hour.
    most: 80,
    async fill() {
      const [store, clock] = [new MemoryStore(), new VirtualClock()];
      const horizon = await Horizon.load(store, await Holdings.load(store), clock);
      for (let hour = 0; hour < 365 * 24; hour++) {
        store.write({ namespace: "kv", entries: [{ key: KEY, value: KEY }] });
        horizon.sample();
        await clock.advance(3_600_000);
      }
      return await sizeOf(horizon, "#samples");
    },
  },
  "WatchView.#departed": {
    most: 1_024,
    fill(count) {
      const owner = { nodeId: "a", incarnation: 1 as Revision };
      const listener = { onReshaped() {}, onOurs() {}, onGone() {} };
      const view = new WatchView(owner, new HoldTable(), listener);
      const ids = upTo(count).map((at) => `1.1.${at}`);
      const ranges = ids.map((rangeId) => ({
        descriptor: { ...rangeWith({ rangeId, owner }), span: WHOLE_SPAN },
      }));
      const changes = ids.map((rangeId) => ({ after: { descriptor: { rangeId } } }));
      Array.from(view.read({ kind: "snapshot", header: { revision: 1 }, ranges } as never));
      Array.from(view.read({ kind: "changes", revisions: [{ revision: 2, changes }] } as never));
      return sizeOf(view, "#departed");
    },
  },
  "UnknownEpochs.#answers": {
    most: 256,
    async fill(count) {
      const [clock, stop] = [new VirtualClock(), new AbortController()];
      const routes = [{ descriptor: { keyspace: "kv", span: WHOLE_SPAN } }];
      const directory = { lookupBatch: () => Promise.resolve({ routes, routeOfKey: [0] }) };
      const ports = { client: { directory }, clock, timers: clock, prng: Prng.fromSeed(1) };
      const epochs = new UnknownEpochs({ ...ports, stopped: stop.signal, onTold() {} } as never);
      void epochs.run();
      for (const at of upTo(count)) {
        epochs.ask({ keyspace: "kv", key: KEY, epoch: at as Epoch });
        await clock.advance(200);
      }
      stop.abort();
      return await sizeOf(epochs, "#answers");
    },
  },
  "SeatEventQueue.#events": {
    most: 10_000,
    fill(count) {
      const queue = new SeatEventQueue();
      for (const at of upTo(count)) queue.push({ at } as never);
      return sizeOf(queue, "#events");
    },
  },
  "Holdings.#erased": {
    most: 1_000,
    async fill(count) {
      const holdings = await Holdings.load(new MemoryStore());
      for (const at of upTo(count))
        await holdings.erase({ namespace: `k${at}`, span: WHOLE_SPAN }, []);
      return await sizeOf(holdings, "#erased");
    },
  },
  "ShardMapCache.#keyspaces": {
    most: 1_000,
    fill(count) {
      const cache = new ShardMapCache({} as never);
      const records = upTo(count).map((at) => ({ name: `k${at}`, group: FIRST_SHARD }));
      cache.noteKeyspaces({ revision: 1 } as never, records as never);
      return sizeOf(cache, "#keyspaces");
    },
  },
  "KeyspaceKinds.#kinds": {
    most: 1_000,
    async fill(count) {
      const page = { keyspaces: [], nextPageToken: "" };
      const keyspaces = { listKeyspaces: () => Promise.resolve(page) };
      const kinds = new KeyspaceKinds({ keyspaces } as never);
      const granted = upTo(count).map((at) => ({ keyspace: `k${at}`, epoch: 1 as Epoch }));
      expect((await kinds.read(granted, new AbortController().signal)).size).toBe(count);
      return await sizeOf(kinds, "#kinds");
    },
  },
  "CallerSecret.#byKeyspace": {
    most: 10_000,
    async fill(count) {
      const answer = { header: { revision: 1 }, secret: "s" };
      const directory = { getCallerSecret: () => Promise.resolve(answer) };
      const clock = new VirtualClock();
      const secret = CallerSecret.of({ client: { directory }, clock, timers: clock } as never);
      secret.refresh(1, 0);
      await secret.whenAsked();
      for (const at of upTo(count)) secret.ofKeyspace(`k${at}`);
      return await sizeOf(secret, "#byKeyspace");
    },
  },
  "NodeLineage.#record.layouts": {
    most: 128,
    fill(count) {
      const kind = { epochFloor: 0, generation: 0, keys: "range", isLocal: true };
      const kinds = upTo(count).map((at) => ({ ...kind, keyspace: `k${at}` }));
      return withLayouts([], kinds).length;
    },
  },
  "NodeLineage.#record.purges": {
    most: 1_000,
    async fill(count) {
      const record = { lineage: "l" } as never;
      const note = async (change: object) => void Object.assign(record, change);
      const history = new NodeHistory({} as never, () => record, note);
      for (const at of upTo(count))
        await history.onPurge({ deletionId: 1, keyspace: `k${at}` } as never);
      return there(history.purges).length;
    },
  },
  "NodeLineage.#record.seen.epochs": {
    most: 128,
    fill(count) {
      const learnt = { key: KEY, epoch: 1 as Epoch, group: FIRST_SHARD };
      const all = upTo(count).map((at) => ({ ...learnt, keyspace: `k${at}` }));
      return there(withEpochs(undefined, { clusterId: "c", lineage: "l" }, all)).epochs.length;
    },
  },
  "process.recentTexts": {
    most: 4_096,
    fill(count) {
      for (const at of upTo(count)) shortAscii(utf8ToBytes(`${at}`), 0, `${at}`.length);
      return sizeOf(shortAscii, "[[Scopes]]", "0", "recentTexts");
    },
  },
  "process.ENDPOINTS": {
    most: 16_384,
    fill(count) {
      for (const at of upTo(count)) endpointOf(`node-${at}:80`);
      return sizeOf(endpointOf, "[[Scopes]]", "0", "ENDPOINTS");
    },
  },
};

test.each(Object.entries(LIMITS))("%s stays within its limit", async (_, { fill, most }) => {
  const kept = await fill(3 * most);
  expect(kept).toBeLessThanOrEqual(most);
  expect(kept, "the holder was filled").toBeGreaterThan(most / 2);
});

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}

function readRanges(count: number, cache: "recent" | "hot"): number {
  const rows = new RangeRows(1, new RangeCaches());
  const id = { prefix: "1.1.", ordinal: 0 };
  for (const at of upTo(count))
    rows.record(rows.add(id, utf8ToBytes(`${at}`), FIRST_STATUS, 0), rows.caches[cache]);
  return rows.caches[cache].filter(Boolean).length;
}

/** Counts the entries of a collection. The inspector can follow private fields and closures. */
async function sizeOf(root: object, ...path: string[]): Promise<number> {
  const session = new Session();
  session.connect();
  Reflect.set(globalThis, "inspected", root);
  let { objectId } = (await session.post("Runtime.evaluate", { expression: "inspected" })).result;
  Reflect.deleteProperty(globalThis, "inspected");
  for (const name of path) {
    const found = await session.post("Runtime.getProperties", { objectId: there(objectId) });
    const lists = Object.values(found) as Runtime.PropertyDescriptor[][];
    objectId = lists.flat().find((one) => one.name === name)?.value?.objectId;
  }
  const { result } = await session.post("Runtime.callFunctionOn", {
    objectId: there(objectId),
    functionDeclaration: "function () { return [...this.values()].filter(Boolean).length; }",
  });
  session.disconnect();
  return result.value as number;
}
