/**
 * The new group's steps in a shard split: receive the span, and open.
 */

import { assert, defined } from "../../../../common/base/assert.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { refused, type ShardResult } from "../answers.ts";
import { addOverlap } from "../grants/overlaps.ts";
import { endDue } from "../leases/due.ts";
import { gateOf } from "../restore/gate.ts";
import type { EntryScope, ShardState } from "../state.ts";
import { putRange } from "./frozen-span.ts";
import type { CarriedCopyItem, CarriedItem, CarriedRange, Manifest } from "./records.ts";
import { resumedMs, resumeLeases } from "./resume.ts";
import { takeCarriedClaims } from "../restore/hooks.ts";
import { COPIES_VERSION, DURABILITY_VERSION } from "../../common/versions.ts";

/** One part of a copy. The first part of a later attempt discards an incomplete earlier one. */
export interface StageSpan {
  readonly kind: "stageSpan";
  readonly attempt: Revision;
  readonly part: number;
  readonly ranges: readonly CarriedRange[];
  readonly items: readonly CarriedItem[];
}

/** Only after the root's switch. Repeat it for as long as it answers `spanOpening`. */
export interface OpenSpan {
  readonly kind: "openSpan";
  /** A revision of the root at which it had switched. */
  readonly rootRevision: Revision;
  /** How many ranges this entry works on. */
  readonly rangeCount: number;
}

export interface SpanOpening {
  readonly kind: "spanOpening";
}

const DONE: ShardResult = { kind: "done" };

/** Whether the group has everything that the parent had at the fence. */
export function hasWholeSpan({ inbound, origin }: ShardState): boolean {
  return origin !== undefined || inbound?.items.at(-1)?.kind === "manifest";
}

export function stageSpan(state: ShardState, _scope: EntryScope, command: StageSpan): ShardResult {
  const { attempt, part } = command;
  if (hasWholeSpan(state)) return DONE;
  if (part === 0 && attempt > (state.inbound?.attempt ?? Infinity)) {
    state.inbound = { attempt, parts: 0, ranges: undefined, items: [] };
  }
  const { inbound } = state;
  if (inbound?.attempt !== attempt || part > inbound.parts)
    return refused("splitOutdated", String(state.group));
  if (part < inbound.parts) return DONE;
  inbound.parts++;
  for (const range of command.ranges) {
    inbound.ranges = defined(putRange(state.rangesById, inbound.ranges, range), "a copy fits");
  }
  inbound.items.push(...command.items);
  return DONE;
}

export function openSpan(
  state: ShardState,
  scope: EntryScope,
  { rangeCount }: OpenSpan,
): ShardResult {
  if (state.origin !== undefined) return DONE;
  const { inbound } = state;
  const manifest = inbound?.items.at(-1);
  // The last condition keeps epochs rising even if the parent has used up the head start (law 2).
  if (
    inbound?.ranges === undefined ||
    manifest?.kind !== "manifest" ||
    state.revision <= manifest.origin.revision
  ) {
    return refused("shardSplitting", String(state.group));
  }
  assert(inbound.ranges.size === manifest.rangeCount, "the copy has the parent's ranges");
  if (!resumeLeases(state, inbound, manifest, rangeCount)) return { kind: "spanOpening" };
  const { origin, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax } = manifest;
  Object.assign(state, { origin, leaseOrder, sliceSize, registryFloor, deletedKeyspaceIdMax });
  state.inbound = undefined;
  for (const item of inbound.items) adoptItem(state, manifest, item);
  endDue(state, scope);
  return DONE;
}

function adoptItem(state: ShardState, manifest: Manifest, item: CarriedItem): void {
  const { deletions, movers, retired } = state.moves;
  if (item.kind === "datedRetired" || item.kind === "datedDeletion")
    state.version = Math.max(state.version, DURABILITY_VERSION);
  switch (item.kind) {
    case "incarnation": {
      // A node numbers its renewals in each group from the start.
      const { incarnation, isClosed } = item;
      state.incarnations.set(item.nodeId, { incarnation, isClosed, lastRenewal: undefined });
      break;
    }
    case "addresses":
      state.addressChanges.set(item.change.nodeId, item.change);
      break;
    case "overlap":
      addOverlap(state, item.rangeId, {
        ...item,
        untilMs: resumedMs(state, manifest, item.untilMs),
      });
      break;
    case "untrusted":
      state.untrusted.set(item.rangeId, { epoch: item.epoch, nodeId: item.nodeId });
      break;
    case "mover":
      movers.set(item.nodeId, item.mover);
      break;
    case "retired":
    case "datedRetired":
      retired.set(
        item.rangeId,
        item.copies.map((copy) => ({
          ...copy,
          keepUntilMs: resumedMs(state, manifest, copy.keepUntilMs),
        })),
      );
      break;
    case "deletion":
    case "datedDeletion":
      deletions.set(item.nodeId, [...(deletions.get(item.nodeId) ?? []), item.deletion]);
      break;
    case "restorePoint":
      gateOf(state).point = { ...item, grantsAtMs: 0 };
      break;
    case "claims":
      takeCarriedClaims(state, item.carried);
      break;
    case "foreignEpoch":
      gateOf(state).foreignEpochs.set(item.nodeId, item.epoch);
      break;
    case "minimum":
    case "moverStatus":
    case "stepDown":
    case "stalls":
    case "lost":
      adoptCopyItem(state, manifest, item);
      break;
    case "session":
    case "manifest":
      break;
  }
}

function adoptCopyItem(state: ShardState, manifest: Manifest, item: CarriedCopyItem): void {
  const { lost, minimums, movers, stalls, stepDowns } = state.moves;
  state.version = Math.max(state.version, COPIES_VERSION);
  switch (item.kind) {
    case "minimum":
      minimums.set(manifest.terms.keyspaceId, item.minimum);
      break;
    case "moverStatus": {
      const mover = defined(movers.get(item.nodeId), "a status follows its mover");
      movers.set(item.nodeId, { ...mover, ...item.status });
      break;
    }
    case "stepDown":
      stepDowns.set(item.nodeId, Math.max(0, state.timeMs + item.atMs - manifest.timeMs));
      break;
    case "stalls":
      stalls.set(
        item.rangeId,
        item.stalls.map((one) => ({ ...one, untilMs: resumedMs(state, manifest, one.untilMs) })),
      );
      break;
    case "lost":
      lost.set(item.rangeId, item.members);
      break;
  }
}
