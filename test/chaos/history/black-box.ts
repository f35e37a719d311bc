/**
 * The second judge of histories. It believes neither the watch nor the revision in an answer's
 * header: it searches, range by range, for an order in which the answers are possible at all.
 *
 * Some changes are nobody's call, so its model allows them at any time: a lease ends, a recorded
 * successor or intended owner is granted the range, the last holder gets a larger epoch (a restart,
 * a merge), an unowned range gets one (a merge). When they happen is for other checkers to judge.
 */

import type { RangeRecord } from "../../../src/common/wire/api.ts";
import type { Operation, Witness } from "./judge.ts";
import { linearize } from "./linearize.ts";

export interface RangeState {
  readonly epoch: number;
  /** Who was granted it last and has not released it. */
  readonly holder: string | undefined;
  /** The holder's lease lasts. */
  readonly isOwned: boolean;
  /** Who may get it without another call. */
  readonly heir: string | undefined;
  /** The descriptor's revision is known to have come so far. */
  readonly descriptorMin: number;
}

type Grant = Extract<Operation, { kind: "grant" }>;

/** One line for each range whose history is impossible or undecided; empty: all are possible. */
export function judgeBlackBox(
  operations: readonly Operation[],
  firstStates: ReadonlyMap<string, RangeState>,
): string[] {
  const byRange = new Map<string, Operation[]>();
  for (const operation of operations.filter(isTelling)) {
    const calls = byRange.get(operation.rangeId) ?? [];
    const isOpen = operation.kind === "grant" && operation.outcome.kind === "unknown";
    calls.push(isOpen ? { ...operation, endedAt: Infinity } : operation);
    byRange.set(operation.rangeId, calls);
  }
  return [...byRange].flatMap(([rangeId, calls]) => {
    const first = firstStates.get(rangeId);
    if (first === undefined) return [`range ${rangeId}: there never was one`];
    const verdict = linearize(calls, { first, step, keyOf });
    if (verdict.kind === "linearizable") return [];
    if (verdict.kind === "undecided") return [`range ${rangeId}: too many orders to try`];
    return [`range ${rangeId}: no order of its calls explains ${JSON.stringify(verdict.call)}`];
  });
}

/** All that is taken from the watch: how each range began. */
export function firstStatesOf({ start, changes }: Witness): ReadonlyMap<string, RangeState> {
  const later = changes.flatMap((revision) => revision.changes.flatMap(({ after }) => after ?? []));
  const states = new Map<string, RangeState>();
  for (const record of [...start, ...later]) {
    const { rangeId } = record.descriptor;
    if (!states.has(rangeId)) states.set(rangeId, recordToState(record));
  }
  return states;
}

function recordToState({ descriptor, successor, intendedNodeId }: RangeRecord): RangeState {
  const { epoch, owner, descriptorRevision: descriptorMin } = descriptor;
  const heir = successor?.nodeId ?? intendedNodeId;
  return { epoch, holder: owner?.nodeId, isOwned: owner !== undefined, heir, descriptorMin };
}

/**
 * Other refusals are about sessions or bounds, or answer a repeat. An unanswered release does
 * nothing that the end of a lease could not.
 */
function isTelling(operation: Operation): boolean {
  if (operation.kind === "lookup") return true;
  if (operation.kind !== "grant") return operation.outcome.kind === "done";
  const { outcome } = operation;
  return outcome.kind !== "refused" || TELLING_REASONS.includes(outcome.reason);
}

const TELLING_REASONS = ["STALE_EPOCH", "LEASE_HELD", "SUCCESSOR_RECORDED"];

function step(state: RangeState, call: Operation): readonly RangeState[] {
  if (call.kind === "grant") return stepGrant(state, call);
  const owner = call.kind === "lookup" ? call.owner : call.nodeId;
  const fitting = drift(state, call.epoch).filter((one) => ownerOf(one) === owner);
  if (call.kind !== "release") return fitting;
  return fitting.map((one) => ({ ...ended(one), holder: undefined }));
}

function stepGrant(state: RangeState, grant: Grant): readonly RangeState[] {
  const { outcome, nodeId, expectedDescriptorRevision: expected } = grant;
  if (outcome.kind === "refused" && outcome.reason === "STALE_EPOCH") {
    // Callers expect what they have read, so the descriptor has gone beyond it.
    return [{ ...state, descriptorMin: Math.max(state.descriptorMin, expected + 1) }];
  }
  const met = drift(state, grant.expectedEpoch)
    .filter(({ descriptorMin }) => descriptorMin <= expected)
    .map((one) => ({ ...one, descriptorMin: expected }));
  const owned = met.filter(({ isOwned }) => isOwned);
  switch (outcome.kind) {
    case "granted": {
      // Its revision counts as the epoch that the caller was told (law 3), not as a position.
      const isFree = met.some(({ isOwned }) => !isOwned || grant.isImmediate === true);
      if (!isFree || outcome.revision <= expected) return [];
      return [granted(state, nodeId, outcome.revision)];
    }
    case "successorRecorded":
      return owned.map((one) => ({ ...one, heir: nodeId }));
    case "alreadyOwner":
      return owned.filter(({ holder }) => holder === nodeId);
    case "refused":
      return owned.filter(({ heir }) => outcome.reason === "LEASE_HELD" || heir !== undefined);
    case "unknown":
      // Granted under an epoch that nobody was told, or recorded: it shows when somebody looks.
      return met.map((one) => ({ ...one, heir: nodeId }));
  }
}

/** The states of this epoch that the range can come to without a call. */
function drift(state: RangeState, epoch: number): readonly RangeState[] {
  if (epoch < state.epoch) return [];
  if (epoch === state.epoch) return state.isOwned ? [ended(state), state] : [state];
  const regranted = [state.holder, state.heir].flatMap((nodeId) =>
    nodeId === undefined ? [] : [granted(state, nodeId, epoch)],
  );
  return [{ ...ended(state), epoch }, ...regranted.map(ended), ...regranted];
}

function granted(state: RangeState, holder: string, epoch: number): RangeState {
  const descriptorMin = Math.max(state.descriptorMin, epoch);
  return { epoch, holder, isOwned: true, heir: undefined, descriptorMin };
}

/** The end of a lease is a later change of the descriptor than its grant (law 4). */
function ended(state: RangeState): RangeState {
  const descriptorMin = Math.max(state.descriptorMin, state.epoch + 1);
  return { ...state, isOwned: false, descriptorMin };
}

function ownerOf({ holder, isOwned }: RangeState): string | undefined {
  return isOwned ? holder : undefined;
}

function keyOf({ epoch, holder, isOwned, heir, descriptorMin }: RangeState): string {
  return JSON.stringify([epoch, holder, isOwned, heir, descriptorMin]);
}
