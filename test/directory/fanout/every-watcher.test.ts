/** For any log, every kind of watcher ends with the state that a fresh listing has (law 21). */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { matchingRecords, type WatchFilter } from "../../../src/directory/fanout/filter.ts";
import { EventHistory } from "../../../src/directory/fanout/history.ts";
import { COPY_EVENTS } from "../../../src/directory/machine/shard/moves/commands.ts";
import type { RangeRecord } from "../../../src/directory/machine/shard/types.ts";
import { toRangeRecord } from "../../../src/directory/server/calls/records.ts";
import { MoveHarness } from "../machine/shard/moves/harness.ts";
import { randomStep } from "../machine/shard/moves/random-steps.ts";
import { randomCommand } from "../machine/shard/random/random-commands.ts";
import {
  EVERYTHING,
  heartbeatWatcher,
  ownerFilter,
  routeCacheWatcher,
  routerWatcher,
  seatWatcher,
  type Source,
  type Stream,
  streamOf,
  tableWatcher,
  type Watcher,
} from "./watchers.ts";

const SEEDS = Number(process.env["WATCH_SEEDS"] ?? 8);
const STEPS = 120;

const KEYSPACE: WatchFilter = { ...EVERYTHING, keyspaceId: 1 };
const FILTERS: readonly WatchFilter[] = [
  EVERYTHING,
  { ...KEYSPACE, span: { startKey: utf8ToBytes("h"), endKey: utf8ToBytes("p") } },
  { ...EVERYTHING, nodeId: "a" },
  { ...KEYSPACE, span: { startKey: utf8ToBytes("h"), endKey: undefined }, nodeId: "b" },
];

/** A shard with all its watchers, directly and behind a router. */
class WatchedShard {
  /** How many entries have changed one range more than once. */
  repeatCount = 0;
  readonly #shard: MoveHarness;
  readonly #prng: Prng;
  readonly #server: Source<RangeRecord>;
  readonly #viaRouter: (filter: WatchFilter, everyRevision?: boolean) => Stream;
  /** The router is first, so that it has caught up before those that it serves. */
  readonly #watchers: Watcher[];
  readonly #owners = new Set<string>();

  constructor(shard: MoveHarness, prng: Prng) {
    const { machine } = shard;
    const { state } = machine;
    const changesMax = prng.pick([12, 10_000, 10_000]);
    const history = new EventHistory({ start: state.revision, changesMax, revisionsMax: 10_000 });
    // The harness copies events into lists, and watches must also read those that are lazy.
    const apply = machine.apply.bind(machine);
    machine.apply = (meta, request) => {
      const applied = apply(meta, request);
      history.add(applied.revision, applied.events);
      const ids = applied.events.flatMap(({ changes }) =>
        [...changes].map((c) => c.after?.rangeId),
      );
      if (new Set(ids).size < ids.length) this.repeatCount++;
      return applied;
    };
    this.#shard = shard;
    this.#prng = prng;
    this.#server = {
      history,
      records: (filter) => matchingRecords(filter, state.keyspaces.entries()),
      toRangeRecord: (record) => toRangeRecord(state, record),
    };
    const router = routerWatcher(state, streamOf(this.#server, EVERYTHING, prng, true));
    while (router.step());
    this.#viaRouter = (filter, every) => streamOf(router, filter, prng, every);
    this.#watchers = [router];
    for (const filter of FILTERS) this.#add(filter, (one) => tableWatcher(state, filter, one));
    this.#add(KEYSPACE, (stream) => routeCacheWatcher(state, KEYSPACE, stream));
  }

  /** Lets some watchers take some of the news, and starts those of new node processes. */
  stir(): void {
    const { state } = this.#shard.machine;
    const prng = this.#prng;
    for (const { incarnation, nodeId } of state.sessions.values()) {
      const owner = { nodeId, incarnation };
      if (this.#owners.has(`${nodeId} ${incarnation}`)) continue;
      this.#owners.add(`${nodeId} ${incarnation}`);
      const filter = ownerFilter(owner);
      this.#add(filter, (stream) => tableWatcher(state, filter, stream));
      this.#add(filter, (stream) => seatWatcher(state, owner, stream, prng), true);
      this.#watchers.push(heartbeatWatcher(state, this.#server.history, owner, prng));
    }
    for (const watcher of this.#watchers) if (prng.chance(0.3)) watcher.step();
  }

  check(where: string): void {
    for (const watcher of this.#watchers) {
      while (watcher.step());
      expect(watcher.known(), `${where}: ${watcher.name}`).toEqual(watcher.listed());
    }
  }

  #add(filter: WatchFilter, make: (stream: Stream) => Watcher, everyRevision?: true): void {
    const routed = make(this.#viaRouter(filter, everyRevision));
    this.#watchers.push(make(streamOf(this.#server, filter, this.#prng, everyRevision)));
    this.#watchers.push({ ...routed, name: `${routed.name}, behind the router` });
  }
}

/** `begin` prepares a shard, and returns what adds the next entries to its log. */
function checkLogs(begin: (shard: MoveHarness, prng: Prng) => () => unknown): void {
  let repeatCount = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const [shard, prng] = [new MoveHarness(), Prng.fromSeed(seed)];
    const step = begin(shard, prng);
    const watched = new WatchedShard(shard, prng);
    for (let at = 1; at <= STEPS; at++) {
      watched.stir();
      step();
      if (at === STEPS || prng.chance(0.15)) watched.check(`seed ${seed}, step ${at}`);
    }
    repeatCount += watched.repeatCount;
  }
  expect(repeatCount).toBeGreaterThan(SEEDS);
}

/** The owner reports the same of every other copy, in one entry. */
function reportAll(shard: MoveHarness, record: RangeRecord, prng: Prng): void {
  const { epoch, handOverRevision, owner, rangeId, replicas } = record;
  if (owner === undefined) return;
  const event = prng.pick(["failed", "caughtUp", prng.pick(COPY_EVENTS)] as const);
  const about = { rangeId, epoch, event, handOverRevision, position: { epoch, offset: 7 } };
  const reports = replicas
    .filter(({ nodeId }) => nodeId !== owner.nodeId)
    .map(({ copyId, nodeId }) => {
      const incarnation = shard.incarnationOf(nodeId);
      return { ...about, nodeId, copyId, incarnation, progress: undefined, why: "it has stopped" };
    });
  const { incarnation, nodeId } = owner;
  shard.apply({ kind: "reportCopies", nodeId, incarnation, reports });
}

test("logs of grants, hand-overs, expiries, imports, splits and merges", () => {
  checkLogs((shard, prng) => {
    while (shard.machine.state.keyspaces.size < 2) shard.apply(randomCommand(prng, shard));
    return () => {
      shard.timeMs += prng.chance(0.6) ? 0 : prng.nextInteger(0, 900);
      shard.apply(randomCommand(prng, shard));
    };
  });
});

test("logs of moves and replicas", () => {
  checkLogs((shard, prng) => {
    shard.keyspace("kv");
    for (const nodeId of ["a", "b", "c", "d", "e"]) shard.boot(nodeId);
    shard.own(prng.pick(shard.ranges(1)).rangeId, "a");
    shard.require(prng.nextInteger(1, 2));
    const late: (() => unknown)[] = [];
    return () => {
      const record = prng.pick(shard.ranges(1));
      const roll = prng.nextInteger(0, 9);
      if (roll === 0) reportAll(shard, record, prng);
      else if (roll === 1 && record.owner !== undefined)
        shard.replicate(record.rangeId, prng.pick(["a", "b"]), prng.pick(["c", "d"]));
      else randomStep(shard, prng, late);
    };
  });
});
