/**
 * What an accepted loss has cost after a restore (law 57): the spans that went to a copy which may
 * lack writes, and those that start empty. The claims stay, so this can be asked at any time.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { largest } from "../../../../common/base/collections/extremes.ts";
import type { ShardState } from "../state.ts";
import { knownHolder } from "../types.ts";
import { type Claim, claimsOf } from "./claims.ts";
import { gateOf } from "./gate.ts";
import { claimsIn } from "./holders.ts";
import { verdictOf } from "./verdict.ts";

/** The spans of one keyspace that went to one node. The epochs are those of its oldest copy. */
export interface Loss {
  readonly keyspace: string;
  /** Empty: no node has reported these keys. */
  readonly nodeId: string;
  readonly spanCount: number;
  /** The epoch up to which the copy has followed its owner. */
  readonly epoch: Epoch;
  /** The highest epoch that the backup or any node knows for those keys. */
  readonly newestEpoch: Epoch;
  /** The backup knows a later epoch than the copy has. */
  readonly predatesBackup: boolean;
}

type Taken = Omit<Loss, "keyspace" | "spanCount">;

const NOTHING: Taken = {
  nodeId: "",
  epoch: 0 as Epoch,
  newestEpoch: 0 as Epoch,
  predatesBackup: false,
};

export function acceptedLosses(state: ShardState): Loss[] {
  const tables = claimsOf(state);
  if (tables.rules?.acceptsLoss !== true || gateOf(state).awaited.size > 0) return [];
  return state.keyspaces.toValues().flatMap((keyspace) => {
    const { name } = keyspace.terms;
    const spans = tables.within(name, keyspace.ranges.span).map((one) => claimsIn(keyspace, one));
    const hasGaps = !tables.historyOf(name).isInBackup && spans.some(({ length }) => length > 0);
    const byNode = new Map<string, Loss>();
    for (const claims of spans) {
      const taken = claims.length === 0 && hasGaps ? NOTHING : doubtfulCopy(claims);
      if (taken === undefined) continue;
      const known = byNode.get(taken.nodeId);
      const oldest = known !== undefined && known.epoch <= taken.epoch ? known : taken;
      const spanCount = (known?.spanCount ?? 0) + 1;
      byNode.set(taken.nodeId, { ...oldest, keyspace: name, spanCount });
    }
    return [...byNode.values()];
  });
}

/** The chosen copy, if it is known to be stale, or if the holder in the backup has not reported. */
function doubtfulCopy(claims: readonly Claim[]): Taken | undefined {
  const { epoch, holder } = verdictOf(claims, true);
  const hasReported = (id: string | undefined): boolean =>
    claims.some(({ incarnation, nodeId }) => nodeId === id && incarnation > 0);
  if (holder === undefined || !hasReported(holder.nodeId)) return undefined;
  const recorded = claims.find(({ kind }) => kind === "recorded");
  const isSilent = knownHolder(recorded) !== undefined && !hasReported(recorded?.nodeId);
  if (!isSilent && verdictOf(claims, false).holder?.nodeId === holder.nodeId) return undefined;
  const newestEpoch = largest(claims.map((one) => one.epoch)) as Epoch;
  const predatesBackup = epoch < (recorded?.epoch ?? 0);
  return { nodeId: holder.nodeId, epoch, newestEpoch, predatesBackup };
}
