/**
 * No split may part a write (law 38). The halves of a range replicate separately, so a failover
 * could keep one half of a write that was under way. An owner that is asked lets those writes reach
 * every member first. After any other split, the unsplit range serves all parts until they have.
 */

import { limited, sleep } from "../../client/wait.ts";
import type { ParticipantEntry } from "../../fence/participant.ts";
import type { Seat } from "../../fence/seat.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import type { Handlers } from "../handlers.ts";
import type { MoverContext } from "../ports.ts";
import type { DelayedSplit, ReplicatedRange } from "./replicated-range.ts";

const ASKED_LOOK_MS = 2;
const LOOK_MS = 100;
/** Longer than a client's default deadline. It ends the wait for a handler that hangs. */
const PATIENCE_MS = 30_000;

export interface SplitContext extends Pick<MoverContext, "clock" | "stopped" | "timers"> {
  readonly seat: Pick<Seat, "recordOf">;
  readonly handlers: Pick<Handlers, "areWriting" | "areWritingAcross">;
}

/**
 * Holds back the range's writes until its split is decided, and returns whether the running ones
 * have reached every copy. Unlike a drain, this neither stops reads nor waits for them.
 */
export async function prepareSplit(
  { clock, handlers, seat, stopped, timers }: SplitContext,
  whole: ReplicatedRange,
  limitMs: number,
): Promise<boolean> {
  if (whole.members.fellows.length === 0) return true;
  whole.isSplitting = () => {
    const wish = seat.recordOf(whole.descriptor.rangeId)?.wish;
    return wish !== undefined && wish.refusal === undefined;
  };
  const endMs = clock.nowMs() + limitMs;
  while (handlers.areWriting(whole.range)) {
    if (clock.nowMs() >= endMs || stopped.aborted) return false;
    await sleep(timers, ASKED_LOOK_MS, stopped);
  }
  const ended = await limited(whole.replicate(false), timers, limitMs, stopped);
  return ended.kind === "answered" && ended.value;
}

/** Whether the split would part a running write. There is none after `prepareSplit`. */
export function mustDelaySplit(
  context: SplitContext,
  { isReady, members, wroteAt }: ReplicatedRange,
  parts: readonly ParticipantEntry[],
): boolean {
  if (!isReady || members.fellows.length === 0) return false;
  return members.fellows.some((one) => one.acknowledged < wroteAt) || isWritten(context, parts);
}

/** Resolves when the parts should be replicated separately, or already are. */
export async function delaySplit(
  context: SplitContext,
  whole: ReplicatedRange,
  split: DelayedSplit,
): Promise<void> {
  const { stopped, timers } = context;
  let sent: { readonly parts: DelayedSplit["parts"]; readonly done: Promise<boolean> } | undefined;
  for (let waitedMs = 0; waitedMs < PATIENCE_MS && canServe(context, whole, split);) {
    split.isSealed ||= !isWritten(context, split.parts);
    if (split.isSealed && sent?.parts !== split.parts) {
      sent = { parts: split.parts, done: whole.replicate(false) };
    }
    const ended = sent && (await limited(sent.done, timers, LOOK_MS, stopped));
    if (ended?.kind === "answered" && ended.value && sent?.parts === split.parts) return;
    if (ended === undefined || ended.kind === "answered") {
      sent = undefined;
      await sleep(timers, LOOK_MS, stopped);
    }
    // A member that is down is removed, or it gets the whole write when it is back.
    if (whole.members.fellows.every(({ link }) => link.isUp)) waitedMs += LOOK_MS;
  }
}

function isWritten({ handlers }: SplitContext, parts: readonly ParticipantEntry[]): boolean {
  return handlers.areWritingAcross(parts.map(({ range }) => range));
}

/** The unsplit range cannot follow a part that gets other copies or another shard. */
function canServe(context: SplitContext, whole: ReplicatedRange, { parts }: DelayedSplit): boolean {
  if (whole.hasEnded || context.stopped.aborted) return false;
  const records = parts.map(({ range }) => context.seat.recordOf(range.rangeId));
  const places = placesOf(whole.descriptor);
  return records.every((one) => one && placesOf(one.descriptor) === places);
}

function placesOf({ group, replicas }: Descriptor): string {
  return JSON.stringify([group, replicas.map((one) => [one.nodeId, one.copyId, one.inSync])]);
}
