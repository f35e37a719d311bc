// Every state that a range's state machine can reach, with every input, judged by what the
// application has been told so far.
import { expect, test } from "vitest";
import {
  GRANTED,
  inherit,
  isInUse,
  type RangeInput,
  type RangeState,
  type Step,
  step,
} from "../../../../src/library/node/ranges/lifecycle.ts";

const BOTH = [true, false];
const INPUTS: RangeInput[] = [
  ...BOTH.map((isUnbroken) => ({ kind: "held", isUnbroken }) as const),
  ...(["successorRecorded", "leaseEnded", "prepared"] as const).map((kind) => ({
    kind,
  })),
  ...BOTH.map((isSaved) => ({ kind: "flushed", isSaved }) as const),
  { kind: "wanted", cause: "balance", urgency: "optional" },
  { kind: "wanted", cause: "leave", urgency: "required" },
  { kind: "calledOff", cause: "leave" },
  ...BOTH.map((mustReload) => ({ kind: "calledOff", cause: "balance", mustReload }) as const),
  ...BOTH.flatMap((isIdle) =>
    BOTH.map((canFlush) => ({ kind: "drained", isIdle, canFlush }) as const),
  ),
];

/** What follows from the effects alone. */
interface Told {
  hasRange: boolean;
  isClosed: boolean;
  hasFlushed: boolean;
  /** The flush has failed, so the application still has unsaved state. */
  hasFailed?: boolean;
}

function judge(before: Told, { effects, state }: Step, input?: RangeInput): Told {
  const told = { ...before };
  if (input?.kind === "flushed" && effects.length > 0) told.hasFailed = !input.isSaved;
  for (const effect of effects) {
    expect(told.hasRange, `${effect} needs a range, and prepare needs none`).toBe(
      effect !== "prepare",
    );
    if (effect === "drain") expect(told.isClosed, "one drain at a time").toBe(false);
    if (effect === "flush") expect([told.isClosed, told.hasFlushed]).toEqual([true, false]);
    if (effect === "resume") expect(told.hasFailed, "only after a failure").toBe(true);
    if (effect === "resume" || effect === "lose") told.hasFailed = false;
    if (effect === "resume") told.hasFlushed = false;
    if (effect === "prepare" || effect === "lose") told.hasRange = effect === "prepare";
    if (effect === "drain" || effect === "endHandOver") told.isClosed = effect === "drain";
    if (effect === "flush" || effect === "lose") told.hasFlushed = effect === "flush";
  }
  expect(isInUse(state)).toBe(told.hasRange);
  expect(["draining", "flushing", "released"].includes(state.phase)).toBe(told.isClosed);
  expect(state.handOver !== undefined).toBe(told.isClosed);
  expect(told.hasFlushed && !told.isClosed, "a flushed range is never served").toBe(false);
  if (state.phase === "serving") expect(state.isPrepared).toBe(true);
  if (state.phase === "released") expect(state.handOver?.causes).not.toEqual([]);
  if (input?.kind === "leaseEnded") expect(told.hasRange).toBe(false);
  if (input?.kind === "held") expect(told.hasRange).toBe(true);
  return told;
}

test("no order of inputs breaks the order of events, or leaves a range closed for nobody", () => {
  const nothing = { hasRange: false, isClosed: false, hasFlushed: false };
  const open: [RangeState, Told][] = [[GRANTED, nothing]];
  for (const mayHaveState of BOTH)
    for (const isAccepted of BOTH)
      for (const isReleased of BOTH) {
        const heir = inherit([{ ...GRANTED, mayHaveState }], isAccepted, isReleased);
        open.push([heir.state, judge({ ...nothing, hasRange: true }, heir)]);
      }
  const [seen, phases] = [new Set<string>(), new Set<string>()];
  for (const [state, told] of open) {
    const name = JSON.stringify([state, told]);
    if (seen.has(name)) continue;
    seen.add(name);
    phases.add(state.phase);
    for (const input of INPUTS) {
      const next = step(state, input);
      // Law 40: an optional hand-over interrupts no request.
      if (state.handOver?.urgency === "optional")
        expect(next.effects).not.toContain("warnOfRequests");
      // Law 56: only a hand-over that must happen gives up a range whose flush has failed.
      const isForced = state.handOver?.causes.some((cause) => cause !== "balance") === true;
      if (state.phase === "flushing" && input.kind === "flushed" && !input.isSaved)
        expect(next.effects).toEqual(isForced ? ["release"] : ["resume", "endHandOver"]);
      open.push([next.state, judge(told, next, input)]);
    }
  }
  expect(phases.size).toBe(7);
});
