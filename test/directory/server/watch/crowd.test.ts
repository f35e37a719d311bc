/**
 * Many watchers of steady changes: the work of building frames must not grow with their number,
 * however unevenly they read (law 22).
 */

import { expect, test } from "vitest";
import type { GroupId, Revision } from "../../../../src/common/base/brands.ts";
import { ok } from "../../../../src/common/base/result.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type { Watched } from "../../../../src/directory/fanout/filter.ts";
import { EventHistory, HISTORY } from "../../../../src/directory/fanout/history.ts";
import type { Feed } from "../../../../src/directory/server/features/watch/feed.ts";
import { Drain } from "../../../../src/directory/server/features/watch/news.ts";
import { watchService } from "../../../../src/directory/server/features/watch/stream.ts";
import { AddressLog } from "../../../../src/directory/server/groups/address-log.ts";
import { Beats } from "../../../../src/directory/server/groups/beats.ts";
import { ReadSlices } from "../../../../src/directory/server/groups/read-slices.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import type { Header, RangeRecord } from "../../../../src/common/wire/api.ts";
import { watchRequest } from "../../../kit/values.ts";

const WATCHERS = 300;
const CHANGES = 400;

/** A busy server: each turn of its event loop takes 3 ms, so changes arrive within a beat. */
function busyServer(frameBytesMax?: number) {
  const clock = new VirtualClock();
  const beats = new Beats(clock, {
    after: (ms, run) => clock.after(ms, run),
    afterReading: (run) => void clock.after(3, run),
    soon: (run) => clock.soon(run),
  });
  const history = new EventHistory<Watched>({ start: 1 as Revision, ...HISTORY });
  const built = { records: 0, looks: 0 };
  const group = 1 as GroupId;
  const feed: Feed<Watched> = {
    group,
    history,
    addresses: new AddressLog(() => true),
    currentAtMs: () => clock.nowMs(),
    onNews: (run) => beats.listen(run),
    onProgress: (run) => beats.listen(run),
    horizon: () => (built.looks++, beats.horizon(history.revision)),
    summonedRevision: () => 1 as Revision,
    reach: () => Promise.resolve(undefined),
    records: () => [],
    isDeleted: () => false,
    handedOn: () => [],
    originRevision: () => undefined,
    header: (revision) => ({ clusterId: "c1", generation: 0, group, revision }) as Header,
    toRangeRecord: () => (built.records++, {} as RangeRecord),
  };
  const watch = watchService({
    findFeed: () => Promise.resolve(ok({ feed, keyspaceId: undefined })),
    clock,
    timers: clock,
    readSlices: new ReadSlices(clock),
    startTimeoutMs: 1_000,
    frameBytesMax,
    cutOffMs: () => 60_000,
    drain: new Drain(new AbortController().signal),
  });
  const change = (): Revision => grant(undefined);
  const grant = (owner: object | undefined): Revision => {
    const after = { ...WHOLE_SPAN, keyspaceId: 1, rangeId: "1.1.0", owner } as Watched;
    const changes = [{ before: undefined, after }];
    history.add((history.revision + 1) as Revision, [{ cause: "granted", keyspaceId: 1, changes }]);
    beats.tell();
    return history.revision;
  };
  return { built, change, clock, grant, watch };
}

test.each([
  ["read at once", 0, 1],
  ["each read at a pace of their own", 40, 1],
  ["miss beats", 150, 6],
])("watchers that %s share their frames, and miss nothing", async (_how, slowestMs, buildsMax) => {
  const { built, change, clock, watch } = busyServer();
  const told = Array.from({ length: WATCHERS }, (): Revision[] => []);
  const read = async (revisions: Revision[], at: number): Promise<void> => {
    for await (const frame of watch(watchRequest(), {})) {
      if (!frame.ok || frame.value.kind !== "changes") continue;
      revisions.push(...frame.value.revisions.map(({ revision }) => revision));
      if (slowestMs > 0) await new Promise<void>((go) => void clock.after(at % slowestMs, go));
    }
  };
  for (const [at, revisions] of told.entries()) void read(revisions, at);
  await clock.advance(100);
  const changed: Revision[] = [];
  while (changed.length < CHANGES) {
    changed.push(change());
    await clock.advance(2);
  }
  await clock.advance(400);
  expect(new Set(told.map(String))).toEqual(new Set([String(changed)]));
  expect(built.records / CHANGES).toBeLessThanOrEqual(buildsMax);
});

test("watchers that have fallen behind together share their coalesced frame", async () => {
  const { built, change, clock, watch } = busyServer(1_000);
  const streams = Array.from({ length: 10 }, () =>
    watch(watchRequest(), {})[Symbol.asyncIterator](),
  );
  const readAll = async (): Promise<unknown[]> => {
    const frames = Promise.all(streams.map((stream) => stream.next()));
    await clock.advance(100);
    return frames;
  };
  await readAll();
  const revision = Array.from({ length: 50 }, change).at(-1);
  for (const frame of await readAll()) {
    expect(frame).toMatchObject({
      value: { value: { revisions: [{ coalescedAfter: 1, revision }] } },
    });
  }
  expect(built.records).toBe(1);
});

test("a node's watch is woken by its own grants, and not by those of the others", async () => {
  const { built, clock, grant, watch } = busyServer();
  const told = Array.from({ length: WATCHERS }, (): Revision[] => []);
  const read = async (revisions: Revision[], at: number): Promise<void> => {
    for await (const frame of watch(watchRequest({ nodeId: `n${at}`, ownerIncarnation: 1 }), {})) {
      if (frame.ok && frame.value.kind === "changes") revisions.push(frame.value.header.revision);
    }
  };
  for (const [at, revisions] of told.entries()) void read(revisions, at);
  await clock.advance(100);
  built.looks = 0;
  const granted: Revision[][] = [];
  for (const at of told.keys()) {
    granted.push([grant({ nodeId: `n${at}`, incarnation: 1 })]);
    await clock.advance(2);
  }
  await clock.advance(400);
  expect(told).toEqual(granted);
  expect(built.looks).toBeLessThanOrEqual(4 * WATCHERS);
});
