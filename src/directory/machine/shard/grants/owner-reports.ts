/**
 * What an owner reports about its ranges: that it accepts or releases them (laws 6, 12, 17).
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import {
  type Codec,
  type FieldsOf,
  list,
  oneOf,
  optional,
  struct,
  text,
} from "../../../../common/base/codec.ts";
import type { ShardResult } from "../answers.ts";
import { sessionOf } from "../leases/leases.ts";
import { mayOwn } from "../moves/copies.ts";
import { afterAccept } from "../moves/hooks.ts";
import { keepsMinimum } from "../moves/in-sync.ts";
import { ChangesByKeyspace } from "../ranges/changes-by-keyspace.ts";
import { StatusChange } from "../ranges/lazy-changes.ts";
import {
  endOwnership,
  grantToSuccessors,
  isClosed,
  liftSuccessor,
  liveSession,
  liveSuccessor,
} from "../ranges/ranges.ts";
import { changeSlot, compareSlots } from "../ranges/slots.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import {
  epochCodec,
  type Owner,
  OWNER_FIELDS,
  type RangeEpoch,
  type RangeSlot,
  type RangeStatus,
  revisionCodec,
  sameOwner,
} from "../types.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    ownerReports: { command: Accept | TakeOver | Release | GiveUp; result: RangesJudged };
  }
}

export interface KnownRange extends RangeEpoch {
  /** Of the range as the owner knows it (law 24); 0: it does not say. */
  readonly descriptorRevision: Revision;
}

/** The owner's high-water of these epochs is durable (laws 6 and 17). Each range on its own. */
export interface TakeOver {
  readonly kind: "takeOver";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly KnownRange[];
}

/** As {@link TakeOver}, also for what was merged with the ranges since. Only in logs. */
export interface Accept {
  readonly kind: "accept";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly RangeEpoch[];
}

/**
 * As {@link GiveUp}, whatever the ranges have become since. Only in logs: it could give up what was
 * merged with a range meanwhile, and is still served.
 */
export interface Release {
  readonly kind: "release";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly ReleasedRange[];
}

/** The owner has stopped serving these ranges and gives them up. Each range on its own. */
export interface GiveUp {
  readonly kind: "giveUp";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly GivenUpRange[];
}

export type GivenUpRange = ReleasedRange & KnownRange;

export interface ReleasedRange extends RangeEpoch {
  /**
   * Not 0: given up only to the successor for whom this was asked, if it is still recorded and
   * alive; otherwise the owner keeps the range (law 12, hand-over).
   */
  readonly handOverRevision: Revision;
}

export interface RangesJudged {
  readonly kind: "rangesJudged";
  readonly outcomes: readonly RangeOutcome[];
}

/** noSuccessor: the hand-over was taken back, or the successor is gone; the owner keeps it. */
export const RANGE_REFUSALS = [
  "staleEpoch",
  "notOwner",
  "notFound",
  "sessionClosed",
  "noSuccessor",
  /** In place of notFound once the shard has split: the range may be in another one. */
  "notHere",
] as const;

export interface RangeOutcome {
  readonly rangeId: string;
  /** undefined: done. */
  readonly refused: (typeof RANGE_REFUSALS)[number] | undefined;
  readonly currentEpoch: Epoch;
}

const named = { rangeId: text, epoch: epochCodec };
const released = { ...named, handOverRevision: revisionCodec };
const known = { descriptorRevision: revisionCodec };

export function reportOf<T extends object>(
  fields: FieldsOf<T>,
): Codec<Owner & { readonly ranges: readonly T[] }> {
  return struct({ ...OWNER_FIELDS, ranges: list(struct<T>(fields)) });
}

const rangeOutcome = struct<RangeOutcome>({
  rangeId: text,
  refused: optional(oneOf(RANGE_REFUSALS)),
  currentEpoch: epochCodec,
});

export const OWNER_REPORTS: ShardFeature<"ownerReports"> = {
  commands: {
    accept: { tag: 5, fields: reportOf<RangeEpoch>(named), apply: acceptRanges },
    release: { tag: 6, fields: reportOf<ReleasedRange>(released), apply: releaseRanges },
    giveUp: {
      tag: 22,
      fields: reportOf<GivenUpRange>({ ...released, ...known }),
      apply: releaseRanges,
    },
    takeOver: {
      tag: 23,
      fields: reportOf<KnownRange>({ ...named, ...known }),
      apply: acceptRanges,
    },
  },
  results: { rangesJudged: { tag: 7, fields: struct({ outcomes: list(rangeOutcome) }) } },
};

/**
 * A repeat is answered alike, unless a merge has added keys that it does not speak of. A process
 * that would ignore the keyspace's minimum of copies loses the range here, before it has served it.
 */
function acceptRanges(
  state: ShardState,
  scope: EntryScope,
  command: Accept | TakeOver,
): ShardResult {
  const changes = new ChangesByKeyspace();
  const replicated: RangeSlot[] = [];
  const barred: ReleasedRange[] = [];
  const outcomes = command.ranges.map((named) =>
    judgeHeld(state, command, named, (slot) => {
      if (slot.status.acceptedEpoch === named.epoch) return;
      if (isReshaped(slot.status, named)) return "staleEpoch";
      if (!keepsMinimum(state, slot.keyspaceId, command.nodeId)) {
        barred.push({ ...named, handOverRevision: 0 as Revision });
        return "notOwner";
      }
      state.moves.lost.delete(named.rangeId);
      const before = slot.status;
      changeSlot(state, slot, {
        record: { ...before, acceptedEpoch: named.epoch },
        holder: sessionOf(state, slot).identity,
      });
      changes.add(new StatusChange(slot, before));
      if (before.replicas.length > 1) replicated.push(slot);
      return undefined;
    }),
  );
  changes.emit(scope, "accepted");
  for (const slot of replicated) afterAccept(state, scope, slot);
  if (barred.length > 0)
    releaseRanges(state, scope, { ...command, kind: "release", ranges: barred });
  return { kind: "rangesJudged", outcomes };
}

/**
 * A released range goes to its recorded successor by this entry. One that is handed over is given
 * up only if its successor can have it: who asked may have changed his mind, or the successor may
 * have died, and then the owner serves on.
 */
export function releaseRanges(
  state: ShardState,
  scope: EntryScope,
  command: Release | GiveUp,
): ShardResult {
  const changes = new ChangesByKeyspace();
  const lifted = new ChangesByKeyspace();
  const vacated: RangeSlot[] = [];
  const outcomes = command.ranges.map((named) =>
    judgeHeld(state, command, named, (slot) => {
      const { successor, handOverRevision } = slot.record;
      if (isReshaped(slot.status, named)) return "staleEpoch";
      if (named.handOverRevision !== 0) {
        if (named.handOverRevision !== handOverRevision) return "noSuccessor";
        const isLive = successor !== undefined && liveSuccessor(state, successor) !== undefined;
        if (!isLive || !mayOwn(slot.record, successor.nodeId)) {
          lifted.add(liftSuccessor(state, scope, slot));
          return "noSuccessor";
        }
      }
      changes.add(endOwnership(state, scope, slot, "released"));
      vacated.push(slot);
      return undefined;
    }),
  );
  lifted.emit(scope, "successorLifted");
  changes.emit(scope, "released");
  grantToSuccessors(state, scope, vacated.toSorted(compareSlots));
  return { kind: "rangesJudged", outcomes };
}

/** Whether the owner speaks of the range as it was before a split or a merge (law 24). */
function isReshaped(record: RangeStatus, named: RangeEpoch | KnownRange): boolean {
  const known = "descriptorRevision" in named ? named.descriptorRevision : 0;
  return known !== 0 && known !== record.descriptorRevision;
}

/** Runs `act`, which may refuse, when exactly this incarnation holds it under this very epoch. */
export function judgeHeld(
  state: ShardState,
  holder: Owner,
  named: RangeEpoch,
  act: (slot: RangeSlot) => RangeOutcome["refused"],
): RangeOutcome {
  const { rangeId } = named;
  const slot = state.rangesById.get(rangeId);
  if (slot === undefined) {
    const refused = state.handedOn.length > 0 ? "notHere" : "notFound";
    return { rangeId, refused, currentEpoch: named.epoch };
  }
  const currentEpoch = slot.status.epoch;
  if (named.epoch !== currentEpoch) return { rangeId, refused: "staleEpoch", currentEpoch };
  const { owner } = slot.status;
  const isHolder = owner !== undefined && sameOwner(owner, holder);
  if (!isHolder || liveSession(state, owner) === undefined) {
    return { rangeId, refused: "notOwner", currentEpoch };
  }
  if (isClosed(state, owner)) return { rangeId, refused: "sessionClosed", currentEpoch };
  return { rangeId, refused: act(slot), currentEpoch };
}
