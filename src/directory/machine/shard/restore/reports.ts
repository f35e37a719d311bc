/**
 * The commands that follow a restore (law 31): storage nodes report their high-water marks, and the
 * operator ends waits.
 *
 * Local data may have moved since the backup, and only the nodes know where. Their reports become
 * claims (holders.ts). A cluster that was restored before cluster version 4 keeps no claims. There
 * the node with a key's highest mark becomes the holder, and that mark becomes the epoch that a
 * grantee must hold (law 17).
 */

import { type Epoch, generationOf } from "../../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
import {
  COPIES_VERSION,
  DURABILITY_VERSION,
  MOVES_VERSION,
} from "../../../../common/base/cluster-version.ts";
import {
  bool,
  byteString,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { ShardResult } from "../answers.ts";
import { carryOutSplit } from "../ranges/bounds.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, Keyspace, ShardFeature, ShardState } from "../state.ts";
import { epochCodec, type Holder, knownHolder, type RangeSlot, sameHolder } from "../types.ts";
import { UNKNOWN_HOLDER } from "../types.ts";
import { GATE_TABLES, gateOf, type RestorePoint } from "./gate.ts";
import { CLAIM_TABLES, claimCodec, claimsOf, type PurgeClaim, purgeClaimCodec } from "./claims.ts";
import { Holders, slotAt, type SpanClaim } from "./holders.ts";
import { followPurges, notePurges } from "./purges.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    restore: { command: ReportEpochs | ReportClaims | ReportPurges | ResumeGrants; result: never };
  }
}

export interface Mark extends Span {
  readonly keyspaceId: number;
  readonly epoch: Epoch;
  /** The node did not own the span under that epoch, or has dropped the data since. */
  readonly isCopy: boolean;
}

/** A part of a node's marks. Parts can be repeated, and can come in any order but for the last. */
export interface ReportEpochs extends Holder {
  readonly kind: "reportEpochs";
  readonly marks: readonly Mark[];
  /** The highest of its epochs, in any shard, that this cluster could issue again; 0: none. */
  readonly foreignEpoch: Epoch;
  readonly isLast: boolean;
}

/** Takes the place of ReportEpochs in a shard that keeps claims. */
export interface ReportClaims extends Pick<ReportEpochs, "nodeId" | "foreignEpoch" | "isLast"> {
  readonly kind: "reportClaims";
  readonly claims: readonly SpanClaim[];
}

/** Precedes the node's claims. */
export interface ReportPurges {
  readonly kind: "reportPurges";
  readonly purges: readonly PurgeClaim[];
}

export interface ResumeGrants {
  readonly kind: "resumeGrants";
  readonly ownersStopped: boolean;
  readonly acceptDataLoss: boolean;
}

export const RESTORE: ShardFeature<"restore"> = {
  commands: {
    reportEpochs: {
      tag: 81,
      version: MOVES_VERSION,
      fields: struct({
        nodeId: text,
        dataUuid: text,
        marks: list(
          struct<Mark>({
            keyspaceId: uint,
            startKey: byteString,
            endKey: optional(byteString),
            epoch: epochCodec,
            isCopy: bool,
          }),
        ),
        foreignEpoch: epochCodec,
        isLast: bool,
      }),
      apply: reportEpochs,
    },
    reportClaims: {
      tag: 83,
      version: COPIES_VERSION,
      fields: struct({
        nodeId: text,
        claims: list(
          struct<SpanClaim>({
            name: text,
            startKey: byteString,
            endKey: optional(byteString),
            claim: claimCodec,
          }),
        ),
        foreignEpoch: epochCodec,
        isLast: bool,
      }),
      apply: reportEpochs,
    },
    reportPurges: {
      tag: 160,
      version: DURABILITY_VERSION,
      fields: struct({ purges: list(purgeClaimCodec) }),
      apply(state, _scope, { purges }) {
        notePurges(state, purges);
        return { kind: "done" };
      },
    },
    resumeGrants: {
      tag: 82,
      version: MOVES_VERSION,
      fields: struct({ ownersStopped: bool, acceptDataLoss: bool }),
      apply: resumeGrants,
    },
  },
  tables: [...GATE_TABLES, ...CLAIM_TABLES],
};

function resumeGrants(state: ShardState, scope: EntryScope, command: ResumeGrants): ShardResult {
  const gate = gateOf(state);
  if (command.ownersStopped && gate.point) gate.point = { ...gate.point, grantsAtMs: 0 };
  if (command.acceptDataLoss) for (const id of gate.awaited.toValues()) gate.awaited.delete(id);
  const tables = claimsOf(state);
  if (command.acceptDataLoss && tables.rules?.acceptsLoss === false) {
    tables.rules = { ...tables.rules, acceptsLoss: true };
    const holders = new Holders(state, scope);
    for (const keyspace of state.keyspaces.values()) holders.settle(keyspace);
  }
  return { kind: "done" };
}

function reportEpochs(
  state: ShardState,
  scope: EntryScope,
  command: ReportEpochs | ReportClaims,
): ShardResult {
  const { foreignEpoch, nodeId } = command;
  const { awaited, foreignEpochs, point } = gateOf(state);
  if (point === undefined) return { kind: "done" };
  if (foreignEpoch > (foreignEpochs.get(nodeId) ?? 0)) foreignEpochs.set(nodeId, foreignEpoch);
  if (command.kind === "reportClaims") {
    const holders = new Holders(state, scope);
    holders.report(command.claims);
    followPurges(state, holders, command.isLast);
  } else {
    const marks = new HighestMarks(state, scope, point, { nodeId, dataUuid: command.dataUuid });
    for (const mark of command.marks) marks.add(mark);
  }
  if (command.isLast) awaited.delete(nodeId);
  return { kind: "done" };
}

/** The marks of one node, applied to the ranges by one entry. */
class HighestMarks {
  readonly #state: ShardState;
  readonly #scope: EntryScope;
  readonly #point: RestorePoint;
  readonly #node: Holder;
  #splitCount = 0;

  constructor(state: ShardState, scope: EntryScope, point: RestorePoint, node: Holder) {
    this.#state = state;
    this.#scope = scope;
    this.#point = point;
    this.#node = node;
  }

  add(mark: Mark): void {
    const keyspace = this.#state.keyspaces.get(mark.keyspaceId);
    if (keyspace?.terms.dataKind !== "local" || mark.keyspaceId > this.#point.lastKeyspaceId)
      return;
    if (mark.epoch <= keyspace.epochFloor || !this.#isOld(mark.epoch)) return;
    const { span } = keyspace.ranges;
    let key: Bytes | undefined = isBefore(mark.startKey, span.startKey)
      ? span.startKey
      : mark.startKey;
    while (key && isBefore(key, mark.endKey) && isBefore(key, span.endKey)) {
      const holder = this.#holderAfter(slotAt(keyspace, key), mark);
      if (holder !== "same") {
        this.#splitAt(keyspace, key);
        const { endKey } = slotAt(keyspace, key).record;
        if (mark.endKey && isBefore(mark.endKey, endKey)) this.#splitAt(keyspace, mark.endKey);
        this.#claim(slotAt(keyspace, key), holder, mark.epoch);
        keyspace.everGranted = true;
      }
      key = slotAt(keyspace, key).record.endKey;
    }
  }

  /** Who holds the range's data, given a mark of this node; "same": the mark changes nothing. */
  #holderAfter(
    { holder, record }: RangeSlot,
    { epoch, isCopy }: Mark,
  ): Holder | undefined | "same" {
    if (!this.#isOld(record.epoch) || epoch < record.acceptedEpoch) return "same";
    // A copy may have fallen behind its owner. It only shows that older marks are out of date.
    if (epoch > record.acceptedEpoch) return isCopy ? undefined : this.#node;
    if (isCopy || sameHolder(holder, this.#node)) return "same";
    const isKnown = knownHolder(holder) !== undefined;
    if (epoch <= this.#point.fromRevision) return isKnown ? "same" : this.#node;
    if (holder === undefined) return this.#node;
    // Two nodes claim an epoch that the backup does not know, so one has a copy and cannot tell.
    return isKnown ? UNKNOWN_HOLDER : "same";
  }

  #claim(slot: RangeSlot, holder: Holder | undefined, epoch: Epoch): void {
    const before = slot.record;
    const after = {
      ...before,
      epoch: Math.max(before.epoch, epoch) as Epoch,
      acceptedEpoch: epoch,
      descriptorRevision: this.#scope.revision,
    };
    changeSlot(this.#state, slot, { record: after, holder });
    this.#scope.emit("accepted", before.keyspaceId, [{ before, after }]);
  }

  #splitAt(keyspace: Keyspace, key: Bytes): void {
    const slot = slotAt(keyspace, key);
    if (compareBytes(slot.record.startKey, key) === 0) return;
    carryOutSplit(this.#state, this.#scope, slot, key, this.#splitCount++);
  }

  #isOld(epoch: Epoch): boolean {
    return generationOf(epoch as number as ShardState["revision"]) < this.#state.generation;
  }
}

function isBefore(key: Bytes, endKey: Bytes | undefined): boolean {
  return endKey === undefined || compareBytes(key, endKey) < 0;
}
