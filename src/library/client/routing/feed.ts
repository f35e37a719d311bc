/**
 * Keeps a map current by a watch. Ranges tile their keyspace, so what a change leaves covers what
 * it retires, and a snapshot covers everything: both are only learnt, in slices, and the map is
 * read meanwhile.
 */

import type { Span } from "../../../common/base/span.ts";
import type { Header, RangeRecord, WatchFrame } from "../../../common/wire/api.ts";
import { asCoordinationError } from "../errors.ts";
import { sleep } from "../wait.ts";
import { BEFORE_RESUMING, type PacedWatchOptions } from "../watch/watch.ts";
import type { Knowledge } from "./knowledge.ts";
import type { GroupId, Revision } from "../../../common/base/brands.ts";

/** Three frames have failed to come. */
const SILENCE_MS = 6_000;
/** After so many streams without a frame, no server can serve one, and the next wait (law 51). */
const QUICK_STREAMS = 5;
const OUTAGE_PAUSE_MS = 3_000;
const REFUSED_PAUSE_MS = 10_000;
/** Each about a millisecond: a snapshot's ranges lie side by side, changes anywhere. */
const SNAPSHOT_SLICE = 256;
const CHANGES_SLICE = 32;

/** Until the cache is closed. `recheck` runs before a watch that follows a refused one. */
export async function feed(
  known: Knowledge,
  span: Span,
  recheck: () => Promise<void>,
): Promise<void> {
  const { options, world } = known;
  for (let isFirst = true; !world.closed.aborted; isFirst = false) {
    const { resumeToken } = known;
    const startMs = world.clock.nowMs();
    try {
      if (!isFirst) await recheck().catch(unlessMissing);
      await follow(known, span);
    } catch (error) {
      const { message } = asCoordinationError(error);
      noteInterrupted(known);
      // That of another span, or from before a restore, is refused; a snapshot is not.
      known.resumeToken = undefined;
      if (resumeToken !== undefined || world.clock.nowMs() - startMs > REFUSED_PAUSE_MS) continue;
      options.onEvent?.({ kind: "watchRefused", message });
      await sleep(world.timers, known.jittered(REFUSED_PAUSE_MS), world.closed);
    }
  }
}

/** A watch needs no root group, so it is tried even if the terms cannot be read. */
function unlessMissing(error: unknown): void {
  if (asCoordinationError(error).reason === "NOT_FOUND") throw error;
}

async function follow(known: Knowledge, span: Span): Promise<void> {
  const { options, resumeToken, world } = known;
  /** Counts once its frame is whole. */
  const reached = new Map<GroupId, Revision>();
  let endedCount = 0;
  const how: PacedWatchOptions = {
    signal: world.closed,
    silenceMs: SILENCE_MS,
    onInterrupted: () => {
      reached.clear();
      noteInterrupted(known);
    },
    takeSnapshotPart: ({ header, ranges }) => {
      reached.set(header.group, header.revision);
      return learn(known, ranges, header, SNAPSHOT_SLICE);
    },
    [BEFORE_RESUMING]: async (signal) => {
      if (++endedCount > QUICK_STREAMS)
        await sleep(world.timers, known.jittered(OUTAGE_PAUSE_MS), signal);
    },
  };
  const input = { keyspace: options.keyspace, span, resumeToken, withAddresses: true };
  for await (const frame of world.client.watch(input, how)) {
    endedCount = 0;
    const { addresses = [], header } = frame;
    const atMs = world.clock.nowMs();
    for (const told of addresses) known.learnAddresses(told, told.group ?? header.group);
    await learn(known, changedRanges(frame), header, CHANGES_SLICE);
    known.resumeToken = frame.resumeToken;
    reached.set(header.group, header.revision);
    for (const [group, revision] of reached) known.watchedTo.set(group, revision);
    reached.clear();
    known.heard = { atMs, isOpen: true };
    known.tell();
  }
}

function noteInterrupted({ heard }: Knowledge): void {
  if (heard !== undefined) heard.isOpen = false;
}

/** Each as it is in the end: one entry may take a range and grant it, under one revision. */
export function changedRanges(frame: WatchFrame): readonly RangeRecord[] {
  if (frame.kind !== "changes") return [];
  const last = new Map<string, RangeRecord>();
  for (const { after, before } of frame.revisions.flatMap(({ changes }) => changes)) {
    if (before !== undefined) last.delete(before.descriptor.rangeId);
    if (after !== undefined) last.set(after.descriptor.rangeId, after);
  }
  return [...last.values()];
}

async function learn(
  known: Knowledge,
  ranges: readonly RangeRecord[],
  header: Header,
  slice: number,
): Promise<void> {
  const nextTurn = (): Promise<void> =>
    new Promise((resolve) => {
      known.world.timers.afterReading(resolve);
    });
  for (let at = 0; at < ranges.length; at += slice) {
    if (at > 0) await nextTurn();
    const descriptors = ranges.slice(at, at + slice).map(({ descriptor }) => descriptor);
    known.learnRanges(descriptors, header);
  }
}
