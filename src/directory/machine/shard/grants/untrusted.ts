/**
 * Ranges that their owner gives up because it can't prove to hold what it must (law 17): reported,
 * marked, and granted to the same node again only by an operator's act.
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import { struct, text } from "../../../../common/base/codec.ts";
import { mapTable } from "../../common/snapshot/table.ts";
import type { ShardResult } from "../answers.ts";
import { ChangesByKeyspace } from "../ranges/changes-by-keyspace.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { epochCodec, type RangeEpoch, type UntrustedMark } from "../types.ts";
import { type GrantItem, grantItemsCodec, grantRanges } from "./grants.ts";
import { releaseRanges, reportOf } from "./owner-reports.ts";
import { unretire } from "../moves/copies.ts";
import { afterUntrusted } from "../moves/hooks.ts";
import { acceptStoreOf } from "../moves/new-stores.ts";
import { recallDeletions, relist, rivalsOf } from "../moves/salvage.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    untrusted: { command: ReportUntrusted | ReOnboard; result: never };
  }
}

/**
 * Their owner does not remember what it must hold (law 17), and gives them up without having served
 * them. Each range on its own.
 */
export interface ReportUntrusted {
  readonly kind: "reportUntrusted";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly ranges: readonly RangeEpoch[];
}

/** Grants unowned ranges to nodes that begin with what they have. All items or none. */
export interface ReOnboard {
  readonly kind: "reOnboard";
  readonly items: readonly GrantItem[];
}

export const UNTRUSTED: ShardFeature<"untrusted"> = {
  commands: {
    reportUntrusted: {
      tag: 20,
      fields: reportOf<RangeEpoch>({ rangeId: text, epoch: epochCodec }),
      apply: reportUntrusted,
    },
    reOnboard: { tag: 21, fields: struct({ items: grantItemsCodec }), apply: reOnboard },
  },
  tables: [
    mapTable({
      tag: 20,
      map: (state: ShardState) => state.untrusted,
      key: text,
      value: struct<UntrustedMark>({ epoch: epochCodec, nodeId: text }),
      loaded: ({ revision }, _, { epoch }) =>
        epoch > revision ? "an untrusted range was granted in the past" : undefined,
    }),
  ],
};

/** Its owner has served nothing of them. Recorded successors get theirs by the same entry. */
function reportUntrusted(
  state: ShardState,
  scope: EntryScope,
  { incarnation, nodeId, ranges }: ReportUntrusted,
): ShardResult {
  forgetGranted(state, ranges.length);
  const released = ranges.map((range) => ({ ...range, handOverRevision: 0 as Revision }));
  const command = { kind: "release", nodeId, incarnation, ranges: released } as const;
  const result = releaseRanges(state, scope, command);
  if (result.kind !== "rangesJudged") return result;
  for (const [at, { epoch, rangeId }] of ranges.entries()) {
    if (result.outcomes[at]?.refused !== undefined) continue;
    state.untrusted.set(rangeId, { epoch, nodeId });
    afterUntrusted(state, scope, rangeId, { nodeId, incarnation });
  }
  return result;
}

/**
 * Grants unowned ranges to nodes that need hold nothing of them. All items or none. The other
 * copies on running nodes are listed too, so the grantee steps down if one of them is ahead.
 */
function reOnboard(state: ShardState, scope: EntryScope, { items }: ReOnboard): ShardResult {
  const marks = items.map(({ rangeId }) => [rangeId, state.untrusted.get(rangeId)] as const);
  for (const [rangeId] of marks) state.untrusted.delete(rangeId);
  const grant = { kind: "grant", items, onlyUnowned: true, handOver: false } as const;
  const result = grantRanges(state, scope, { ...grant, acceptsLoss: true }, (slot, nodeId) => {
    if (state.version < DURABILITY_VERSION) return;
    const rivalIds = rivalsOf(state, slot.record, nodeId);
    if (rivalIds.length > 0) return relist(state, scope, slot, [nodeId, ...rivalIds]);
    recallDeletions(state, slot.record, nodeId);
    unretire(state, slot.record, nodeId);
  });
  if (result.kind !== "grantsDone") {
    for (const [rangeId, mark] of marks) {
      if (mark !== undefined) state.untrusted.set(rangeId, mark);
    }
    return result;
  }
  for (const { nodeId } of items) acceptStoreOf(state, nodeId);
  const changes = new ChangesByKeyspace();
  const outcomes = result.outcomes.map((outcome) => {
    const slot = state.rangesById.get(outcome.range.rangeId);
    const mustHold = outcome.kind === "granted" && outcome.range.acceptedEpoch !== 0;
    if (slot === undefined || !mustHold) return outcome;
    const before = slot.record;
    changeSlot(state, slot, {
      record: { ...before, acceptedEpoch: 0 as Epoch },
      holder: undefined,
    });
    changes.add({ before, after: slot.record });
    return { ...outcome, range: slot.record };
  });
  changes.emit(scope, "reOnboarded");
  return { kind: "grantsDone", outcomes };
}

/**
 * Marks that mean nothing any more. All are walked, but only when their number comes to be a digit
 * longer in binary, so that each new one costs a step or two, however many there are.
 */
function forgetGranted({ rangesById, untrusted }: ShardState, coming: number): void {
  if (Math.clz32(untrusted.size + coming) === Math.clz32(untrusted.size)) return;
  const old = [...untrusted.entries()].filter(([rangeId, { epoch }]) => {
    const record = rangesById.get(rangeId)?.record;
    return record?.owner !== undefined || record?.epoch !== epoch;
  });
  for (const [rangeId] of old) untrusted.delete(rangeId);
}
