/**
 * The life of one range on a node, as a pure state machine (laws 39 and 40). range-table.ts feeds
 * it the seat's events and the results of its own effects.
 *
 *   granted -> preparing -> serving -> draining -> flushing -> released -> lost
 *
 * A hand-over can begin while the range is still preparing. If it is called off before the flush,
 * the range goes back to where it was. After the flush, the application has to start again, so the
 * range is lost and then prepared. If the flush fails and the range can stay, it is served again
 * with the state that it has (law 56). The end of the lease leads from every phase to lost.
 */

export type Phase =
  /** The range is this node's, but has not had a lease yet. */
  | "granted"
  /** The `acquired` listeners are running, or after a split or merge the `reshaped` listeners. */
  | "preparing"
  | "serving"
  /** A hand-over is waiting for the range's requests. */
  | "draining"
  /** The `releasing` listeners are running. */
  | "flushing"
  /** The application has finished, and the range may go to its next owner. */
  | "released"
  /** The application has no lease. A renewal can still bring the range back. */
  | "lost";

/**
 * "optional" is put off if requests do not finish in time. "required" cuts them off. "recorded" has
 * a successor in the directory, so the lease is running out and the range cannot wait for its turn.
 */
export type Urgency = "optional" | "required" | "recorded";

export interface HandOverState {
  /** Who wants it: the planner, a move, a successor or `leave`. It ends when none is left. */
  readonly causes: readonly unknown[];
  /** Those of the causes that are not optional. */
  readonly forcedBy: readonly unknown[];
  readonly urgency: Urgency;
  /** The application has let go of the range, so it must acquire it again if the range stays. */
  readonly isFinal: boolean;
  /** The range is released although its flush has failed, so its state is kept if it stays. */
  readonly isUnsaved?: boolean;
}

export interface RangeState {
  readonly phase: Phase;
  /** `acquired` has succeeded. A hand-over does not wait for it, so the phase does not tell. */
  readonly isPrepared: boolean;
  /** `acquired` has succeeded for some of the keys, so the application may have state to flush. */
  readonly mayHaveState: boolean;
  /** The seat admits requests. If it does not, it sends "held" when it does again. */
  readonly isHeld: boolean;
  /** Set while the range is draining, flushing or released. */
  readonly handOver: HandOverState | undefined;
}

export type RangeInput =
  /** The seat serves the range. `isUnbroken`: the application has not seen its signal abort. */
  | { readonly kind: "held"; readonly isUnbroken: boolean }
  | { readonly kind: "successorRecorded" }
  | { readonly kind: "leaseEnded" }
  /** A split or merge has replaced the range. `inherit` gives the state of the new ranges. */
  | { readonly kind: "replaced" }
  | { readonly kind: "prepared" }
  /** The application has added its first `acquired` listener, which must hear of this range too. */
  | { readonly kind: "listenerAdded" }
  | { readonly kind: "wanted"; readonly cause: unknown; readonly urgency: Urgency }
  /** `mustReload`: the application has to acquire the range again, even if it has not flushed. */
  | { readonly kind: "calledOff"; readonly cause: unknown; readonly mustReload?: boolean }
  | { readonly kind: "drained"; readonly isIdle: boolean; readonly canFlush: boolean }
  | { readonly kind: "flushed"; readonly isSaved: boolean };

export type RangeEffect =
  /** Give the application a new `OwnedRange`, call `acquired`, and send "prepared". */
  | "prepare"
  /** The same, with the `OwnedRange` that the range has. */
  | "prepareAgain"
  /** Probe the range's health, and wake the requests that wait for it. */
  | "open"
  /** Wait for the requests, and send "drained". */
  | "drain"
  /** The drain has become more urgent. */
  | "hurry"
  | "warnOfRequests"
  | "cutStreams"
  /** Call `releasing`, and send "flushed". */
  | "flush"
  /** Tell the hand-over's causes that the range may leave. */
  | "release"
  | "endHandOver"
  /** The range stays after a flush that has failed, so the application goes on with it. */
  | "resume"
  /** The lease has ended before the application could save its state. */
  | "noteUnsaved"
  /** Abort the range's signal, and call `lost`. */
  | "lose";

export interface Step {
  readonly state: RangeState;
  readonly effects: readonly RangeEffect[];
}

const SUCCESSOR = Symbol("successor");
const URGENCIES: readonly Urgency[] = ["optional", "required", "recorded"];

// Nearly every range is in one of these states, and so needs no object of its own.
export const GRANTED: RangeState = {
  phase: "granted",
  isPrepared: false,
  mayHaveState: false,
  isHeld: false,
  handOver: undefined,
};
const LOST: RangeState = { ...GRANTED, phase: "lost" };
const PREPARING: RangeState = { ...GRANTED, phase: "preparing", isHeld: true };
const SERVING: RangeState = {
  ...PREPARING,
  phase: "serving",
  isPrepared: true,
  mayHaveState: true,
};

/** Whether the application has the range, or is being given it. */
export function isInUse({ phase }: RangeState): boolean {
  return phase !== "granted" && phase !== "lost";
}

export function hasSuccessor({ handOver }: RangeState): boolean {
  return handOver?.causes.includes(SUCCESSOR) === true;
}

/** Whether nothing forces the range to leave, so that a failed flush puts its hand-over off. */
export function mayStay({ handOver }: RangeState): boolean {
  return handOver?.forcedBy.length === 0;
}

export function step(state: RangeState, input: RangeInput): Step {
  if (!isInUse(state)) return input.kind === "held" ? to(PREPARING, "prepare") : to(state);
  switch (input.kind) {
    case "held":
      if (!input.isUnbroken) return restart({ ...state, isHeld: true });
      return callOff({ ...state, isHeld: true }, SUCCESSOR, false);
    case "successorRecorded":
      return want({ ...state, isHeld: false }, SUCCESSOR, "recorded");
    case "leaseEnded":
      return state.mayHaveState && state.phase !== "released"
        ? to(LOST, "noteUnsaved", "endHandOver", "lose")
        : to(LOST, "endHandOver", "lose");
    case "replaced":
      // A flush that has begun goes on, and the new ranges wait for it.
      return state.handOver?.isFinal === true ? to(LOST) : to(LOST, "endHandOver");
    case "prepared":
      return to(settled({ ...state, isPrepared: true, mayHaveState: true }), "open");
    case "listenerAdded":
      if (!state.isPrepared || state.handOver?.isFinal === true) return to(state);
      return to(settled({ ...state, isPrepared: false }), "prepareAgain");
    case "wanted":
      return want(state, input.cause, input.urgency);
    case "calledOff":
      return callOff(state, input.cause, input.mustReload === true);
    case "drained":
      return state.phase === "draining" ? drained(state, input.isIdle, input.canFlush) : to(state);
    case "flushed":
      return state.phase === "flushing" ? flushed(state, input.isSaved) : to(state);
  }
}

/**
 * The state of a range that a split or merge has made from ranges in use. The change calls every
 * hand-over off. If some of the keys have been released already, the new range is released as a
 * whole and then acquired again. `isAccepted` is false after a merge that raised an epoch.
 */
export function inherit(
  parts: readonly RangeState[],
  isAccepted: boolean,
  isReleased: boolean,
): Step {
  const mayHaveState = parts.some((part) => part.mayHaveState);
  const state = { ...PREPARING, mayHaveState, isHeld: isAccepted };
  if (!isReleased) return to(state);
  const handOver: HandOverState = { causes: [], forcedBy: [], urgency: "required", isFinal: true };
  return to({ ...state, phase: "draining", handOver }, "drain");
}

function want(state: RangeState, cause: unknown, urgency: Urgency): Step {
  const { handOver } = state;
  const causes = including(handOver?.causes ?? [], cause);
  const earlier = handOver?.forcedBy ?? [];
  const forcedBy = urgency === "optional" ? earlier : including(earlier, cause);
  if (handOver === undefined) {
    const begun = { causes, forcedBy, urgency, isFinal: false };
    return to({ ...state, phase: "draining", handOver: begun }, "drain");
  }
  if (URGENCIES.indexOf(urgency) <= URGENCIES.indexOf(handOver.urgency)) {
    return to({ ...state, handOver: { ...handOver, causes, forcedBy } });
  }
  return to({ ...state, handOver: { ...handOver, causes, forcedBy, urgency } }, "hurry");
}

function including(causes: readonly unknown[], cause: unknown): readonly unknown[] {
  return causes.includes(cause) ? causes : [...causes, cause];
}

function callOff(state: RangeState, cause: unknown, mustReload: boolean): Step {
  if (state.handOver?.causes.includes(cause) !== true) return to(settled(state));
  const causes = state.handOver.causes.filter((one) => one !== cause);
  const forcedBy = state.handOver.forcedBy.filter((one) => one !== cause);
  const isFinal = state.handOver.isFinal || mustReload;
  const handOver = { ...state.handOver, causes, forcedBy, isFinal };
  if (causes.length === 0 && !handOver.isFinal) return reopen(state);
  if (causes.length === 0 && state.phase === "released")
    return handOver.isUnsaved === true && !mustReload ? resume(state) : restart(state);
  return to({ ...state, handOver });
}

function drained(state: RangeState, isIdle: boolean, canFlush: boolean): Step {
  const { handOver } = state;
  if (handOver === undefined || (!isIdle && handOver.urgency === "optional")) return reopen(state);
  const next =
    state.mayHaveState && canFlush
      ? to({ ...state, phase: "flushing", handOver: { ...handOver, isFinal: true } }, "flush")
      : release(state);
  const warning = isIdle ? [] : (["warnOfRequests"] as const);
  return to(next.state, ...warning, "cutStreams", ...next.effects);
}

function flushed(state: RangeState, isSaved: boolean): Step {
  if (isSaved || state.handOver === undefined) return release(state);
  if (mayStay(state)) return resume(state);
  return release({ ...state, handOver: { ...state.handOver, isUnsaved: true } });
}

function release(state: RangeState): Step {
  if (state.handOver?.causes.length !== 0) return to({ ...state, phase: "released" }, "release");
  const next = restart(state);
  return to(next.state, "release", ...next.effects);
}

function reopen(state: RangeState): Step {
  return to(settled({ ...state, handOver: undefined }), "endHandOver");
}

function resume(state: RangeState): Step {
  const next = reopen(state);
  return to(next.state, "resume", ...next.effects);
}

/** The range stays on this node, although the application has let go of it. */
function restart({ isHeld }: RangeState): Step {
  return isHeld ? to(PREPARING, "endHandOver", "lose", "prepare") : to(LOST, "endHandOver", "lose");
}

/** Without a hand-over, the phase follows from whether the range is prepared. */
function settled(state: RangeState): RangeState {
  if (state.handOver !== undefined) return state;
  if (state.isPrepared && state.isHeld) return SERVING;
  return { ...state, phase: state.isPrepared ? "serving" : "preparing" };
}

function to(state: RangeState, ...effects: RangeEffect[]): Step {
  return { state, effects };
}
