/**
 * What a node's answer to a check says about the data of copies, its own and those that it feeds.
 */

import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { type Epoch, FIRST_SHARD } from "../../../../common/base/brands.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import { hasOtherCopyInSync } from "../../../machine/shard/moves/copies.ts";
import { hasCopiesProtocol } from "../../../machine/shard/moves/in-sync.ts";
import type { DataFindings, Finding } from "../../../machine/shard/moves/records.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";

/** Further findings are only counted. */
export const FINDINGS_PER_NODE = 20;

/** By the node that they name. undefined: there is nothing to record. */
export function dataFindings(
  source: ViewSource,
  { findings = [], owner }: api.ReportHoldingsRequest,
): readonly DataFindings[] | undefined {
  const { shard } = source;
  const all = [
    ...findings.filter((one) => isOfShard(source, one)),
    ...uncompared(shard, owner.nodeId),
  ];
  const byNode = new Map<string, { nodeId: string; findingCount: number; findings: Finding[] }>();
  for (const [at, { epoch, keyspace, kind, nodeId, rangeId, span }] of all.entries()) {
    const found = byNode.get(nodeId) ?? { nodeId, findingCount: 0, findings: [] };
    byNode.set(nodeId, found);
    found.findingCount++;
    if (at >= FINDINGS_PER_NODE) continue;
    const mapEpoch = shard.rangesById.get(rangeId ?? "")?.status.epoch ?? (0 as Epoch);
    found.findings.push({ kind, keyspace, rangeId, ...span, mapEpoch, nodeEpoch: epoch });
  }
  return byNode.size === 0 ? undefined : [...byNode.values()];
}

/** A node may report everything to every shard. The first shard answers for unknown keyspaces. */
function isOfShard({ root, shard }: ViewSource, { keyspace, span }: api.DataFinding): boolean {
  const keyspaceId = root.keyspaceIds.get(keyspace);
  if (keyspaceId === undefined) return shard.group === FIRST_SHARD;
  const held = shard.keyspaces.get(keyspaceId)?.ranges.span;
  return held !== undefined && spansOverlap(held, span);
}

/** The node's copies that nobody compares: they have no owner, or it is the owner and too old. */
function* uncompared(shard: ShardState, nodeId: string): Generator<api.DataFinding> {
  if (shard.moves.dataChecks.get(nodeId)?.checksData !== true) return;
  const isOld = !hasCopiesProtocol(shard, nodeId);
  for (const [keyspaceId, { terms }] of shard.keyspaces.entries()) {
    for (const rangeId of shard.moves.copies.get(keyspaceId)?.get(nodeId) ?? []) {
      const record = shard.rangesById.get(rangeId)?.record;
      if (record === undefined || !hasOtherCopyInSync(record, nodeId)) continue;
      const { endKey, epoch, owner, startKey } = record;
      if (owner !== undefined && !(isOld && owner.nodeId === nodeId)) continue;
      const span = { startKey, endKey };
      yield { kind: "dataUnchecked", nodeId, keyspace: terms.name, span, rangeId, epoch };
    }
  }
}
