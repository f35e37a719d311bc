/**
 * Grants of ranges, and recorded successors (laws 3, 5, 12).
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import {
  bool,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { type Refused, refused, type ShardResult } from "../answers.ts";
import { deadlineMs, durationOf, remainingMs } from "../leases/leases.ts";
import { ChangesByKeyspace } from "../ranges/changes-by-keyspace.ts";
import { FrozenRecord } from "../ranges/lazy-changes.ts";
import {
  endOwnership,
  grantRange,
  isClosed,
  isSuperseded,
  keyspaceOf,
  liftSuccessor,
  ownerOf,
  setSuccessor,
} from "../ranges/ranges.ts";
import { restoreBlock } from "../restore/gate.ts";
import type { EntryScope, Session, ShardFeature, ShardState } from "../state.ts";
import { rangeRecordCodec } from "../ranges/record-codec.ts";
import {
  EXPECTED_FIELDS,
  type ExpectedRange,
  OWNER_FIELDS,
  type RangeRecord,
  type RangeSlot,
  recordBytes,
  sameOwner,
} from "../types.ts";
import { addOverlap, overlapMs, OVERLAPS_TABLE } from "./overlaps.ts";
import { untrustedNodeId } from "./untrusted-marks.ts";
import { isDeleting as isDeletingCopy, mayOwn } from "../moves/copies.ts";
import { isTooOld } from "../moves/in-sync.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    grants: {
      command: Grant | GrantNow | WithdrawSuccessor;
      result: GrantsDone | SuccessorWithdrawn;
    };
  }
}

/** Grants unowned ranges, records successors for owned ones. All items or none. */
export interface Grant {
  readonly kind: "grant";
  readonly items: readonly GrantItem[];
  readonly onlyUnowned: boolean;
  /** Asks the owners of owned ranges to hand them over, rather than to wait for the leases. */
  readonly handOver: boolean;
}

export interface GrantItem {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
  readonly nodeId: string;
  /** undefined: whichever incarnation has an open session. */
  readonly incarnation: Incarnation | undefined;
}

/**
 * Grants ranges at once, owned ones, too, while the old leases may still run: only epochs keep the
 * old owners out (law 12). An operator's act. All items or none.
 */
export interface GrantNow {
  readonly kind: "grantNow";
  readonly items: readonly GrantItem[];
  /** In the operator's words. */
  readonly why: string;
}

export interface WithdrawSuccessor {
  readonly kind: "withdrawSuccessor";
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

export interface GrantsDone {
  readonly kind: "grantsDone";
  readonly outcomes: readonly GrantOutcome[];
}

export const GRANT_OUTCOMES = ["granted", "successorRecorded", "alreadyOwner"] as const;

export interface GrantOutcome {
  readonly kind: (typeof GRANT_OUTCOMES)[number];
  readonly range: RangeRecord;
  readonly leaseDurationMs: number;
  /**
   * successorRecorded: at most this long until the present lease ends. granted: at most this long
   * an earlier owner may still serve, after an immediate grant (law 12).
   */
  readonly waitMs: number;
}

export interface SuccessorWithdrawn {
  readonly kind: "successorWithdrawn";
  readonly range: RangeRecord;
}

export const grantItemCodec: Codec<GrantItem> = struct<GrantItem>({
  ...EXPECTED_FIELDS,
  nodeId: text,
  incarnation: optional(OWNER_FIELDS.incarnation),
});
export const grantItemsCodec: Codec<readonly GrantItem[]> = list(grantItemCodec);

const grantOutcome = struct<GrantOutcome>({
  kind: oneOf(GRANT_OUTCOMES),
  range: rangeRecordCodec,
  leaseDurationMs: uint,
  waitMs: uint,
});

export const GRANTS: ShardFeature<"grants"> = {
  commands: {
    grant: {
      tag: 7,
      fields: struct({ items: grantItemsCodec, onlyUnowned: bool, handOver: bool }),
      apply: grantRanges,
    },
    withdrawSuccessor: { tag: 8, fields: struct(EXPECTED_FIELDS), apply: withdrawSuccessor },
    grantNow: { tag: 16, fields: struct({ items: grantItemsCodec, why: text }), apply: grantNow },
  },
  results: {
    grantsDone: {
      tag: 8,
      fields: struct({ outcomes: list(grantOutcome) }),
      bytes: ({ outcomes }) => outcomes.reduce((sum, one) => sum + outcomeBytes(one), 0),
    },
    successorWithdrawn: {
      tag: 9,
      fields: struct({ range: rangeRecordCodec }),
      bytes: ({ range }) => recordBytes(range),
    },
  },
  tables: [OVERLAPS_TABLE],
};

/** One item of a grant, judged: what it will do, or why it will not. */
interface Plan {
  readonly slot: RangeSlot;
  readonly session: Session;
  /** taken: granted already, to another than the owner. */
  readonly kind: GrantOutcome["kind"] | "taken";
}

interface Terms {
  readonly onlyUnowned: boolean;
  /** An operator allows a grantee whose copy is not in sync (law 26). */
  readonly acceptsLoss?: boolean;
}

/** `prepare` is called for each range that will be granted, once no item can be refused. */
export function grantRanges(
  state: ShardState,
  scope: EntryScope,
  command: Grant & Terms,
  prepare?: (slot: RangeSlot, nodeId: string) => void,
): ShardResult {
  const plans = judgeItems(state, command.items, command);
  if ("reason" in plans) return plans;
  for (const { kind, session, slot } of prepare === undefined ? [] : plans)
    if (kind === "granted") prepare?.(slot, session.nodeId);
  return { kind: "grantsDone", outcomes: carryOut(state, scope, plans, command.handOver) };
}

/**
 * As {@link grantRanges}, but owned ranges change hands by this entry, too. The old owner learns it
 * by its watch or its next renewal; until when it may serve without is recorded (overlaps.ts).
 */
function grantNow(state: ShardState, scope: EntryScope, command: GrantNow): ShardResult {
  const plans = judgeItems(state, command.items, { onlyUnowned: false });
  if ("reason" in plans) return plans;
  const taken = new ChangesByKeyspace();
  for (const { slot, session, kind } of plans) {
    if (kind !== "successorRecorded") continue;
    const untilMs = deadlineMs(state, slot);
    const { before } = endOwnership(state, scope, slot, "replaced");
    const { after } = grantRange(state, scope, slot, session);
    taken.add({ before, after });
    addOverlap(state, slot.record.rangeId, { epoch: slot.record.epoch, untilMs });
  }
  taken.emit(scope, "grantedNow");
  const others = plans.map((plan): Plan => {
    return plan.kind === "successorRecorded" ? { ...plan, kind: "taken" } : plan;
  });
  return { kind: "grantsDone", outcomes: carryOut(state, scope, others, false) };
}

/** All items are judged before the first one is carried out, so that a refusal changes nothing. */
function judgeItems(
  state: ShardState,
  items: readonly GrantItem[],
  terms: Terms,
): readonly Plan[] | Refused {
  const plans: Plan[] = [];
  const seen = items.length > 1 ? new Set<string>() : undefined;
  for (const item of items) {
    const position = plans.length;
    if (seen?.has(item.rangeId)) return refused("repeatedRange", item.rangeId, { item: position });
    seen?.add(item.rangeId);
    const plan = judgeItem(state, item, terms);
    if ("reason" in plan) return { ...plan, item: position };
    plans.push(plan);
  }
  return plans;
}

export function judgeItem(
  state: ShardState,
  item: GrantItem,
  { acceptsLoss, onlyUnowned }: Terms,
): Plan | Refused {
  const slot = state.rangesById.get(item.rangeId);
  if (slot === undefined) return refused("rangeNotFound", item.rangeId);
  const { isClosed: isDeleting, terms } = keyspaceOf(state, slot);
  if (isDeleting) return refused("keyspaceClosed", terms.name);
  const unexpected = restoreBlock(state, terms) ?? judgeExpected(slot, item);
  if (unexpected !== undefined) return unexpected;
  const session = state.sessions.get(item.nodeId);
  if (session === undefined) return refused("noSession", item.nodeId);
  if (item.incarnation !== undefined && item.incarnation !== session.incarnation) {
    const isOld = item.incarnation < session.incarnation;
    return refused(isOld ? "staleIncarnation" : "noSession", item.nodeId);
  }
  const { epoch, owner, replicas, successor } = slot.status;
  const target = ownerOf(session);
  if (owner !== undefined && sameOwner(owner, target)) {
    return { slot, session, kind: "alreadyOwner" };
  }
  if (isClosed(state, session)) return refused("sessionClosed", item.nodeId);
  if (isSuperseded(state, session)) return refused("staleIncarnation", item.nodeId);
  if (untrustedNodeId(state, { rangeId: item.rangeId, epoch, owner }) === item.nodeId) {
    return refused("untrusted", item.rangeId, { range: slot.record });
  }
  if (isTooOld(state, slot.keyspaceId, item.nodeId))
    return refused("oldNode", item.nodeId, { range: slot.record });
  // Making a record copies its keys, so it is read only where it can matter.
  const isLagging =
    acceptsLoss !== true && replicas.length > 0 && !mayOwn(slot.record, item.nodeId);
  // An accepted loss takes the node's orders to delete back.
  const isRecalled = acceptsLoss === true && state.version >= DURABILITY_VERSION;
  const mayDelete = state.moves.deletions.size > 0 && !isRecalled;
  if (isLagging || (mayDelete && isDeletingCopy(state, slot.record, item.nodeId))) {
    return refused(isLagging ? "notInSync" : "copyDeleting", item.nodeId, { range: slot.record });
  }
  if (owner === undefined) return { slot, session, kind: "granted" };
  const details = { range: slot.record, waitMs: remainingMs(state, slot) };
  if (onlyUnowned) return refused("leaseHeld", item.rangeId, details);
  if (successor !== undefined && !sameOwner(successor, target)) {
    return refused("successorRecorded", item.rangeId, details);
  }
  return { slot, session, kind: "successorRecorded" };
}

/** The caller's picture of the range must be the present one (law 5). */
export function judgeExpected(slot: RangeSlot, expected: ExpectedRange): Refused | undefined {
  const { epoch, descriptorRevision } = slot.status;
  if (
    expected.expectedEpoch === epoch &&
    expected.expectedDescriptorRevision === descriptorRevision
  )
    return undefined;
  const details = { range: slot.record };
  if (expected.expectedEpoch < epoch) {
    return refused("staleEpoch", expected.rangeId, details);
  }
  if (expected.expectedEpoch > epoch) {
    return refused("epochAhead", expected.rangeId, details);
  }
  return refused("staleDescriptor", expected.rangeId, details);
}

function carryOut(
  state: ShardState,
  scope: EntryScope,
  plans: readonly Plan[],
  handOver: boolean,
): GrantOutcome[] {
  const changes = new GrantChanges(state, scope, handOver);
  const outcomes = plans.map((plan) => changes.carryOut(plan));
  changes.emit();
  return outcomes;
}

/** Carries out the judged items of one command, which share their events. */
export class GrantChanges {
  readonly #state: ShardState;
  readonly #scope: EntryScope;
  readonly #handOver: boolean;
  readonly #granted = new ChangesByKeyspace();
  readonly #successors = new ChangesByKeyspace();

  constructor(state: ShardState, scope: EntryScope, handOver: boolean) {
    this.#state = state;
    this.#scope = scope;
    this.#handOver = handOver;
  }

  carryOut({ slot, session, kind }: Plan): GrantOutcome {
    const [state, handOver] = [this.#state, this.#handOver];
    if (kind === "granted") {
      this.#granted.add(grantRange(state, this.#scope, slot, session));
    } else if (kind === "successorRecorded" && isNews(slot.record, session, handOver)) {
      const successor = ownerOf(session);
      this.#successors.add(setSuccessor(state, this.#scope, slot, { successor, handOver }));
    }
    const overlap = state.overlaps.size === 0 ? 0 : overlapMs(state, slot.record);
    const waitMs = kind === "successorRecorded" ? remainingMs(state, slot) : overlap;
    const durationMs = durationOf(state, slot.keyspaceId);
    return new LazyOutcome(kind === "taken" ? "granted" : kind, slot, durationMs, waitMs);
  }

  emit(): void {
    this.#granted.emit(this.#scope, "granted");
    this.#successors.emit(this.#scope, "successorSet");
  }
}

/** Followers remember every outcome and read none, so its record is made only when it is read. */
class LazyOutcome extends FrozenRecord implements GrantOutcome {
  readonly kind: GrantOutcome["kind"];
  readonly leaseDurationMs: number;
  readonly waitMs: number;

  constructor(kind: GrantOutcome["kind"], slot: RangeSlot, durationMs: number, waitMs: number) {
    super(slot);
    this.kind = kind;
    this.leaseDurationMs = durationMs;
    this.waitMs = waitMs;
  }
}

function outcomeBytes(outcome: GrantOutcome): number {
  return outcome instanceof LazyOutcome ? outcome.recordBytes : recordBytes(outcome.range);
}

/** An owner that was asked to hand over to this successor is not asked again, nor told to wait. */
function isNews(
  { successor, handOverRevision }: RangeRecord,
  session: Session,
  handOver: boolean,
): boolean {
  const isRecorded = sameOwner(successor, ownerOf(session));
  return !isRecorded || (handOver && handOverRevision === 0);
}

/** Takes a recorded successor back; the present owner's renewals count again from here on. */
function withdrawSuccessor(
  state: ShardState,
  scope: EntryScope,
  command: WithdrawSuccessor,
): ShardResult {
  const slot = state.rangesById.get(command.rangeId);
  if (slot === undefined) return refused("rangeNotFound", command.rangeId);
  const unexpected = judgeExpected(slot, command);
  if (unexpected !== undefined) return unexpected;
  if (slot.record.successor === undefined) {
    return refused("noSuccessor", command.rangeId, { range: slot.record });
  }
  scope.emit("successorLifted", slot.record.keyspaceId, [liftSuccessor(state, scope, slot)]);
  return { kind: "successorWithdrawn", range: slot.record };
}
