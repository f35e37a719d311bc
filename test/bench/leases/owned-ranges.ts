/** Large maps for the scenarios: imported, with each range intended for one of the nodes. */

import { LEASE_MS_MAX } from "../../../src/common/wire/limits.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { type LeaseTerms, makeKeyspace } from "../writes/grant-pool.ts";
import { keyOf } from "../writes/names.ts";

/** With keys of 20 bytes and short node ids, this fits one part. */
const PART_ROWS = 4_000;
const COMMIT_TIMEOUT_MS = 60_000;

export const LONG_LEASES: LeaseTerms = {
  leaseDurationMs: LEASE_MS_MAX,
  renewIntervalMs: LEASE_MS_MAX / 3,
};

export interface MapShape extends LeaseTerms {
  /** Of the keyspace. */
  readonly name: string;
  readonly nodeIds: readonly string[];
  readonly ranges: number;
}

export async function importRanges(cluster: OurCluster, shape: MapShape): Promise<void> {
  const { name: keyspace, nodeIds, ranges, leaseDurationMs, renewIntervalMs } = shape;
  const { keyspaces } = cluster.client;
  await makeKeyspace(cluster.client, keyspace, 1, { leaseDurationMs, renewIntervalMs });
  const id = { keyspace, importId: keyspace };
  for (let from = 0; from < ranges; from += PART_ROWS) {
    const rows = Array.from({ length: Math.min(PART_ROWS, ranges - from) }, (_, at) => ({
      startKey: from + at === 0 ? new Uint8Array(0) : keyOf(from + at),
      intendedNodeId: nodeIds[(from + at) % nodeIds.length],
    }));
    await keyspaces.stageImport({ ...id, part: from / PART_ROWS, rows });
  }
  await keyspaces.commitImport({ ...id, rowCount: ranges }, { deadlineMs: COMMIT_TIMEOUT_MS });
  const leader = await cluster.leader();
  await eventually("the import is in force", COMMIT_TIMEOUT_MS, async () => {
    const metrics = await cluster.metrics(leader);
    return metrics("cadastre_ranges", `keyspace="${keyspace}"`) === ranges || undefined;
  });
}
