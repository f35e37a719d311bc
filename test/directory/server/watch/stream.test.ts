/**
 * Watches on whole servers: ordered, unique, atomic, reliable, resumable, bookmarkable; tokens that
 * do not fit; streams that end, and what they leave behind (laws 21 and 22).
 */

import { expect, test, vi } from "vitest";
import type { Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import {
  decodeToken,
  encodeToken,
  type WatchToken,
} from "../../../../src/directory/fanout/tokens.ts";
import type { RangeRecord } from "../../../../src/common/wire/api.ts";
import { collectGarbage } from "../../../kit/collect-garbage.ts";
import {
  addKeyspace,
  clusterWith,
  electedCluster,
  followerAndLeader,
  grant,
  join,
  others,
  ranges,
  revisionAt,
  tiles,
} from "../../../kit/virtual/calls.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { endOf, open, pull, WatchTable } from "./watch-table.ts";

const LETTERS = Array.from({ length: 12 }, (_, at) => String.fromCharCode(97 + at));
/** Within the last range, where little happens. */
const LAST_SPAN = { startKey: utf8ToBytes("z"), endKey: undefined };

function forged(token: Uint8Array, more: Partial<WatchToken>): Uint8Array {
  const decoded = decodeToken(token);
  if (!decoded.ok) throw new Error(decoded.error);
  return encodeToken({ ...decoded.value, ...more });
}

async function tokenOf(cluster: VirtualCluster, id: ServerId): Promise<Uint8Array> {
  const watcher = new WatchTable(cluster);
  watcher.attach(id);
  await watcher.take();
  await watcher.detach();
  return watcher.token ?? new Uint8Array(0);
}

test("resuming at other servers, crashes included, misses nothing and repeats nothing", async () => {
  const cluster = await clusterWith(LETTERS);
  const whole = new WatchTable(cluster);
  const { follower } = await followerAndLeader(cluster);
  whole.attach(follower);
  await whole.take();
  const broken = new WatchTable(cluster);
  broken.attach(follower);
  await broken.take();
  const seen: Revision[] = [];
  for (let round = 0; round < 6; round++) {
    const leader = await cluster.leader(SHARD);
    const owner = await join(cluster, leader, `n${round}`);
    await grant(cluster, leader, [round, round + 6], owner);
    const revision = revisionAt(cluster, leader, SHARD);
    seen.push(revision);
    await broken.reach(revision);
    expect(tiles(broken.table)).toBe(true);
    await broken.detach();
    if (round % 2 === 0) {
      const [victim] = others(cluster, follower);
      cluster.crash(victim as ServerId);
      await cluster.leader(SHARD);
      broken.attach(others(cluster, victim as ServerId)[0] as ServerId);
      cluster.restart(victim as ServerId);
    } else {
      broken.attach(cluster.ids[round % 3] as ServerId);
    }
  }
  await cluster.clock.advance(20_000);
  const last = revisionAt(cluster, await cluster.leader(SHARD), SHARD);
  await broken.reach(last);
  await whole.reach(last);
  expect(broken.revisions).toEqual(whole.revisions);
  expect(broken.snapshots).toBe(1);
  expect(broken.table).toEqual(whole.table);
  expect(broken.table).toEqual(await ranges(cluster, await cluster.leader(SHARD)));
});

test("tokens that are cut, altered, or of something else are refused by field", async () => {
  const cluster = await clusterWith(LETTERS);
  await addKeyspace(cluster, "other");
  const { follower } = await followerAndLeader(cluster);
  const token = await tokenOf(cluster, follower);
  const [position] = (decodeToken(token) as { value: WatchToken }).value.positions;
  const altered = token.map((byte, at) => (at === 3 ? byte ^ 1 : byte));
  const bad: [string, Parameters<typeof open>[2]][] = [
    ["INVALID", { resumeToken: token.subarray(0, -1) }],
    ["INVALID", { resumeToken: token.subarray(0, 2) }],
    ["INVALID", { resumeToken: altered }],
    ["INVALID", { resumeToken: forged(token, { generation: 1 }) }],
    ["INVALID", { resumeToken: forged(token, { positions: [] }) }],
    ["INVALID", { resumeToken: forged(token, { positions: [position, position] as never }) }],
    ["INVALID", { resumeToken: token, nodeId: "n1" }],
    ["INVALID", { resumeToken: token, keyspace: "other" }],
    ["INVALID", { resumeToken: token, keyspace: undefined }],
    ["INVALID", { resumeToken: token, span: { startKey: utf8ToBytes("a"), endKey: undefined } }],
    ["CLUSTER_MISMATCH", { resumeToken: forged(token, { clusterId: "f".repeat(32) }) }],
  ];
  for (const [reason, more] of bad) {
    const refusal = await endOf(cluster, open(cluster, follower, more));
    expect(refusal).toMatchObject({ reason, field: "resume_token" });
  }
  const none = await endOf(cluster, open(cluster, follower, { keyspace: "none" }));
  expect(none).toMatchObject({ reason: "NOT_FOUND", metadata: { keyspace: "none" } });
});

test("a token of the future waits a bounded time, then TRANSIENT names the revision", async () => {
  const { cluster, follower, leader } = await electedCluster();
  const token = await tokenOf(cluster, follower);
  const has = revisionAt(cluster, follower, SHARD);
  const positions = [{ group: SHARD, revision: (has + 1_000) as Revision }];
  const startMs = cluster.clock.nowMs();
  const far = open(cluster, follower, { resumeToken: forged(token, { positions }) });
  const refusal = await endOf(cluster, far);
  expect(refusal).toMatchObject({ reason: "TRANSIENT", metadata: { revision: String(has) } });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(5_200);

  const near = [{ group: SHARD, revision: (has + 2) as Revision }];
  const watcher = new WatchTable(cluster);
  watcher.token = forged(token, { positions: near });
  watcher.attach(follower);
  const taken = watcher.take();
  const owner = await join(cluster, leader, "n1");
  await grant(cluster, leader, [0], owner);
  expect((await taken).kind).toBe("progress");
  const frames = await join(cluster, leader, "n2").then((next) =>
    grant(cluster, leader, [0], next),
  );
  await watcher.reach(frames.header.revision);
  expect(watcher.revisions).toEqual([frames.header.revision]);
});

test("below the changes kept: a marked snapshot, or COMPACTED with the oldest position", async () => {
  const history = { changesMax: 3, revisionsMax: 3 };
  const { cluster, follower, leader } = await electedCluster(LETTERS, { history });
  const token = await tokenOf(cluster, follower);
  const owner = await join(cluster, leader, "n1");
  for (let at = 0; at < 6; at++) await grant(cluster, leader, [at], owner);
  await cluster.until(() => {
    return revisionAt(cluster, follower, SHARD) >= revisionAt(cluster, leader, SHARD);
  });
  const strict = open(cluster, follower, { resumeToken: token, failIfCompacted: true });
  const oldest = cluster.core(follower).groups.shards.get(SHARD)?.history.floor;
  expect(await endOf(cluster, strict)).toMatchObject({
    reason: "COMPACTED",
    metadata: { oldest: String(oldest) },
  });
  const lenient = open(cluster, follower, { resumeToken: token });
  const frame = await pull(cluster, lenient);
  expect(frame).toMatchObject({ kind: "snapshot", first: true, last: true, afterCompaction: true });
  expect(frame.kind === "snapshot" && tiles(frame.ranges)).toBe(true);
});

test("a quiet watch gets a new token before its last one is too old, however soon", async () => {
  const cluster = await clusterWith(LETTERS, { history: { changesMax: 8, revisionsMax: 8 } });
  const leader = await cluster.leader(SHARD);
  const owner = await join(cluster, leader, "n1");
  const quiet = open(cluster, leader, { span: LAST_SPAN });
  let { revision } = (await pull(cluster, quiet)).header;
  const reading = (async () => {
    for await (const frame of { [Symbol.asyncIterator]: () => quiet }) {
      if (frame.ok) ({ revision } = frame.value.header);
    }
  })();
  for (const at of LETTERS.keys()) {
    await grant(cluster, leader, [at], owner);
    const floor = cluster.core(leader).groups.shards.get(SHARD)?.history.floor;
    expect(floor).toBeLessThanOrEqual(revision);
  }
  await Promise.all([quiet.return?.(), reading]);
});

test("a quiet watch is told of its progress, and resumes from the mark", async () => {
  const { cluster, follower, leader } = await electedCluster(LETTERS);
  const quiet = new WatchTable(cluster, { span: LAST_SPAN });
  quiet.attach(follower);
  await quiet.take();
  const owner = await join(cluster, leader, "n1");
  let last = quiet.revision;
  for (let at = 0; at < 8; at++) {
    await grant(cluster, leader, [at], owner);
    const frame = await quiet.take();
    expect(frame.kind).toBe("progress");
    expect(quiet.revision).toBeGreaterThan(last);
    last = quiet.revision;
  }
  await quiet.detach();
  const granted = await grant(cluster, leader, [12], await join(cluster, leader, "n2"));
  quiet.attach(leader);
  expect((await quiet.take()).kind).toBe("changes");
  expect(quiet.revisions).toEqual([granted.header.revision]);
});

test("a watch that catches up and finds nothing is told so, and where it is", async () => {
  const { cluster, follower, leader } = await electedCluster(LETTERS);
  const quiet = new WatchTable(cluster, { span: LAST_SPAN });
  quiet.attach(follower);
  await quiet.take();
  await quiet.detach();
  const owner = await join(cluster, leader, "n1");
  for (let at = 0; at < 8; at++) await grant(cluster, leader, [at], owner);
  const revision = revisionAt(cluster, leader, SHARD);
  await cluster.until(() => revisionAt(cluster, follower, SHARD) >= revision);
  quiet.attach(follower);
  expect((await quiet.take()).kind).toBe("progress");
  expect(quiet.revision).toBeGreaterThanOrEqual(revision);
});

test("quiet watchers whose server dies resume from their marks and need no list", async () => {
  const history = { changesMax: 4, revisionsMax: 4 };
  const { cluster, follower, leader } = await electedCluster(LETTERS, { history });
  const watchers = Array.from({ length: 50 }, () => new WatchTable(cluster, { span: LAST_SPAN }));
  for (const watcher of watchers) watcher.attach(follower);
  for (const watcher of watchers) await watcher.take();
  const started = watchers[0]?.revision ?? 0;
  const owner = await join(cluster, leader, "n1");
  for (let at = 0; at < 10; at++) {
    await grant(cluster, leader, [at], owner);
    for (const watcher of watchers) await watcher.take();
  }
  const floor = cluster.core(leader).groups.shards.get(SHARD)?.history.floor;
  expect(floor).toBeGreaterThan(started);
  cluster.crash(follower);
  const { header } = await grant(cluster, leader, [12], owner);
  for (const watcher of watchers) {
    watcher.attach(leader);
    await watcher.reach(header.revision);
    expect(watcher).toMatchObject({ snapshots: 1, revisions: [header.revision] });
  }
});

test("many watchers of one server get the same, beside one that never pulls", async () => {
  const history = { changesMax: 8, revisionsMax: 8 };
  const { cluster, follower, leader } = await electedCluster(LETTERS, { history });
  const watchers = Array.from({ length: 50 }, () => new WatchTable(cluster));
  for (const watcher of watchers) watcher.attach(follower);
  for (const watcher of watchers) await watcher.take();
  const lazy = open(cluster, follower);
  await pull(cluster, lazy);
  const owner = await join(cluster, leader, "n1");
  for (let at = 0; at < 12; at++) {
    const { header } = await grant(cluster, leader, [at], owner);
    for (const watcher of watchers) await watcher.reach(header.revision);
  }
  const [first, ...rest] = watchers;
  expect(first?.revisions).toHaveLength(12);
  for (const watcher of rest) expect(watcher.revisions).toEqual(first?.revisions);
  // What the lazy one missed is gone from memory: it is told so by a fresh snapshot.
  expect(await pull(cluster, lazy)).toMatchObject({ kind: "snapshot", afterCompaction: true });
  expect(cluster.core(follower).watches()).toBe(51);
});

test("a frame is made once for all that are to get the same, and for nobody else", async () => {
  const { cluster, follower, leader } = await electedCluster(LETTERS);
  const span = { startKey: utf8ToBytes("b"), endKey: undefined };
  const streams = [{}, {}, { span }].map((filter) => open(cluster, follower, filter));
  for (const stream of streams) await pull(cluster, stream);
  await grant(cluster, leader, [3], await join(cluster, leader, "n1"));
  const [one, same, other] = await Promise.all(streams.map((stream) => pull(cluster, stream)));
  expect(one?.kind).toBe("changes");
  expect(same).toBe(one);
  expect(other).not.toBe(one);
  expect(other?.kind).toBe("changes");
});

test.each([
  { what: "a lone watch's frame is not kept", watches: 1, quietFrames: 0 },
  { what: "a shared frame is dropped when the watches are quiet", watches: 2, quietFrames: 2 },
])("$what", async ({ quietFrames, watches }) => {
  const { cluster, follower, leader } = await electedCluster(LETTERS);
  const owner = await join(cluster, leader, "n1");
  // A watch that has ended does not count.
  await tokenOf(cluster, follower);
  const streams = Array.from({ length: watches }, () => open(cluster, follower));
  const pullAll = async () => {
    const [frame] = await Promise.all(streams.map((stream) => pull(cluster, stream)));
    return new WeakRef(there(frame));
  };
  await pullAll();
  await grant(cluster, leader, [3], owner);
  const first = await pullAll();
  expect(first.deref()?.kind).toBe("changes");
  await grant(cluster, leader, [4], owner);
  for (let count = 0; count <= quietFrames; count++) await pullAll();
  await cluster.clock.settle();
  collectGarbage();
  expect(first.deref()).toBeUndefined();
  expect(cluster.core(follower).watches()).toBe(watches);
});

test("an operator sees who watches, and how far behind", async () => {
  const { cluster, follower, leader } = await electedCluster(LETTERS);
  const [quick, slow] = [{ nodeId: "n1" }, {}].map((filter) => open(cluster, follower, filter));
  if (quick === undefined || slow === undefined) throw new Error("two streams");
  for (const stream of [quick, slow]) await pull(cluster, stream);
  const list = () => cluster.answer(cluster.at(follower).cluster.listWatches({}, WAIT));
  expect((await list()).watches.map(({ revisionsBehind }) => revisionsBehind)).toEqual([0, 0]);
  await grant(cluster, leader, [3], await join(cluster, leader, "n1"));
  await pull(cluster, quick);
  const { total, watches } = await list();
  expect(total).toBe(2);
  expect(watches).toMatchObject([
    { nodeId: undefined, frames: 1 },
    { nodeId: "n1", frames: 2, revisionsBehind: 0 },
  ]);
  expect(watches[0]?.revisionsBehind).toBeGreaterThan(0);
  await slow.return?.();
  expect((await list()).total).toBe(1);
});

test("a server that drains ends its streams with TRANSIENT, quiet ones at once", async () => {
  const { cluster, follower } = await electedCluster();
  const streams = [open(cluster, follower), open(cluster, follower)];
  for (const stream of streams) await pull(cluster, stream);
  const startMs = cluster.clock.nowMs();
  const ends = streams.map((stream) => endOf(cluster, stream));
  await cluster.clock.settle();
  cluster.drain(follower);
  for (const end of ends) expect(await end).toMatchObject({ reason: "TRANSIENT" });
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(5);
  expect(cluster.core(follower).watches()).toBe(0);
  expect(await endOf(cluster, open(cluster, follower))).toMatchObject({ reason: "TRANSIENT" });
});

test("a quiet watch takes its present token along when its server drains", async () => {
  const { cluster, follower } = await electedCluster();
  const quiet = new WatchTable(cluster);
  quiet.attach(follower);
  await quiet.take();
  const next = quiet.take();
  await addKeyspace(cluster, "other");
  await cluster.until(() => revisionAt(cluster, follower, SHARD) > quiet.revision);
  const revision = revisionAt(cluster, follower, SHARD);
  cluster.drain(follower);
  expect((await next).kind).toBe("progress");
  expect(quiet.revision).toBe(revision);
  await expect(quiet.take()).rejects.toThrow("refused");
});

test("a watch at a server that is cut off ends with TRANSIENT, and resumes elsewhere", async () => {
  const cluster = await clusterWith(LETTERS);
  for (const cutOff of [await cluster.leader(SHARD), (await followerAndLeader(cluster)).follower]) {
    const watcher = new WatchTable(cluster);
    watcher.attach(cutOff);
    await watcher.take();
    cluster.cutOff(cutOff);
    const startMs = cluster.clock.nowMs();
    await expect(watcher.reach(Number.MAX_SAFE_INTEGER as Revision)).rejects.toThrow(/cut off/);
    expect(cluster.clock.nowMs() - startMs).toBeLessThanOrEqual(3_000);
    // Resumed there, it does not look healthy either.
    const again = open(cluster, cutOff, { resumeToken: watcher.token });
    expect(await endOf(cluster, again)).toMatchObject({ reason: "TRANSIENT" });
    const [elsewhere] = others(cluster, cutOff) as [ServerId];
    watcher.attach(elsewhere);
    await watcher.take();
    expect(watcher.snapshots).toBe(1);
    await watcher.detach();
    cluster.rejoin(cutOff);
    await cluster.clock.advance(3_000);
  }
});

test("a watch at a server whose disk hangs ends as well, though it hears its leader", async () => {
  const { cluster, leader, follower } = await electedCluster(LETTERS);
  const watcher = new WatchTable(cluster);
  watcher.attach(follower);
  await watcher.take();
  cluster.setSyncMs(follower, 1e9);
  await join(cluster, leader, "n1");
  const startMs = cluster.clock.nowMs();
  await expect(watcher.reach(Number.MAX_SAFE_INTEGER as Revision)).rejects.toThrow(/cut off/);
  expect(cluster.clock.nowMs() - startMs).toBeLessThanOrEqual(3_000);
  await watcher.detach();
});

test("an election does not end watches", async () => {
  const { cluster, leader } = await electedCluster();
  const watchers = others(cluster, leader).map((id) => {
    const watcher = new WatchTable(cluster);
    watcher.attach(id);
    return watcher;
  });
  for (const watcher of watchers) await watcher.take();
  cluster.crash(leader);
  const next = await cluster.leader(SHARD);
  const { header } = await grant(cluster, next, [0], await join(cluster, next, "n1"));
  for (const watcher of watchers) await watcher.reach(header.revision);
});

test("closing a stream leaves no timer and no listener, also while it waits", async () => {
  const { cluster, follower } = await electedCluster();
  let timers = 0;
  // The cluster's own timers come and go, but not so many.
  const atRest = cluster.clock.pendingCount;
  for (let at = 0; at < 30; at++) {
    const aborter = new AbortController();
    const stream = open(cluster, follower, {}, aborter.signal);
    await pull(cluster, stream);
    const next = stream.next();
    await cluster.clock.settle();
    timers = Math.max(timers, cluster.clock.pendingCount);
    const startMs = cluster.clock.nowMs();
    if (at % 2 === 0) aborter.abort();
    const closed = Promise.resolve(stream.return?.());
    expect(await cluster.result(next)).toMatchObject({ done: true });
    await cluster.result(closed);
    expect(cluster.clock.nowMs()).toBe(startMs);
    expect(cluster.core(follower).watches()).toBe(0);
  }
  expect(Math.abs(cluster.clock.pendingCount - atRest)).toBeLessThan(5);
  expect(timers).toBeLessThan(atRest + 10);
});

test("a large snapshot is cut into frames and stays one revision while changes go on", async () => {
  const { cluster, leader, follower } = await electedCluster();
  const { keyspaces } = cluster.at(leader);
  for (let part = 0; part < 6; part++) {
    const rows = Array.from({ length: 60 }, (_, at) => {
      const key = String(part * 60 + at).padStart(4, "0");
      const startKey = key === "0000" ? new Uint8Array(0) : utf8ToBytes(key.padEnd(3_000, "x"));
      return { startKey, intendedNodeId: undefined };
    });
    const stage = { keyspace: "demo", importId: "i", part, rows };
    await cluster.answer(keyspaces.stageImport(stage, WAIT));
  }
  const commit = { keyspace: "demo", importId: "i", rowCount: 360 };
  const before = new WatchTable(cluster);
  before.attach(follower);
  await before.take();
  await cluster.answer(keyspaces.commitImport(commit, WAIT));
  const owner = await join(cluster, leader, "n1");
  const watcher = new WatchTable(cluster);
  watcher.attach(follower);
  const copy = await ranges(cluster, follower);
  const revisions = new Set<number>();
  let frames = 0;
  for (;;) {
    const frame = await watcher.take();
    if (frame.kind !== "snapshot") throw new Error("the snapshot comes first");
    revisions.add(frame.header.revision);
    await grant(cluster, leader, [frames, 359 - frames], owner);
    frames++;
    if (frame.last) break;
  }
  expect(frames).toBeGreaterThan(3);
  expect(revisions.size).toBe(1);
  expect(tiles(watcher.table)).toBe(true);
  expect(marks(watcher.table)).toEqual(marks(copy));
  const last = revisionAt(cluster, leader, SHARD);
  await watcher.reach(last);
  // The import is one revision, cut into several frames.
  await before.reach(last);
  expect(marks(before.table)).toEqual(marks(watcher.table));
  expect(marks(watcher.table)).toEqual(marks(await ranges(cluster, leader)));
});

/** Long keys compared byte by byte would take seconds. */
function marks(records: readonly RangeRecord[]): string[] {
  return records.map(({ descriptor: { rangeId, epoch, descriptorRevision } }) => {
    return `${rangeId} ${epoch} ${descriptorRevision}`;
  });
}

test("a watch of a node begins with its ranges, found without a walk through the maps", async () => {
  const { cluster, leader, follower } = await electedCluster(LETTERS);
  const n1 = await join(cluster, leader, "n1");
  const n2 = await join(cluster, leader, "n2");
  const all = Array.from({ length: LETTERS.length + 1 }, (_, at) => at);
  await grant(cluster, leader, all.slice(2), n2);
  const { outcomes } = await grant(cluster, leader, [0, 1], n1);
  const state = cluster.core(follower).groups.shards.get(SHARD)?.state;
  const ranges = [...(state?.keyspaces.values() ?? [])][0]?.ranges;
  if (ranges === undefined) throw new Error("the keyspace exists");
  const walked = vi.spyOn(ranges, "entriesFrom");
  const watcher = new WatchTable(cluster, { nodeId: "n1", keyspace: undefined });
  watcher.attach(follower);
  const own = outcomes.map(({ range }) => range);
  expect(await watcher.take()).toMatchObject({ kind: "snapshot", ranges: own });
  expect(walked).not.toHaveBeenCalled();
});

test("a watch of a node gets what concerns it, before or after the change", async () => {
  const { cluster, leader, follower } = await electedCluster(LETTERS);
  const n1 = await join(cluster, leader, "n1");
  const n2 = await join(cluster, leader, "n2");
  const watcher = new WatchTable(cluster, { nodeId: "n1", keyspace: undefined });
  watcher.attach(follower);
  expect(await watcher.take()).toMatchObject({ kind: "snapshot", ranges: [] });
  const own = await grant(cluster, leader, [0], n1);
  await grant(cluster, leader, [1], n2);
  const next = await grant(cluster, leader, [1], n1);
  const { rangeId, epoch } = own.outcomes[0]?.range.descriptor ?? {
    rangeId: "",
    epoch: 0 as never,
  };
  const named = { handOverRevision: undefined, descriptorRevision: undefined };
  const ranges = [{ rangeId, epoch, ...named }];
  const release = { owner: n1, group: SHARD, ranges, untrusted: false };
  const released = await cluster.answer(cluster.at(leader).ownership.release(release, WAIT));
  await watcher.reach(released.header.revision);
  expect(watcher.revisions).toEqual([own, next, released].map(({ header }) => header.revision));
});
