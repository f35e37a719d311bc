/**
 * What the disks hold when a run is over: every server's machines, made anew from its snapshot and
 * its log, are in the same state at the same index, and no log ends before what was applied.
 */

import type { ServerId } from "../../../src/common/base/brands.ts";
import { StorageError } from "../../../src/common/disk/errors.ts";
import { CLUSTER_ID } from "../../kit/processes/cluster.ts";
import { type StoredGroup, storedGroups } from "../../kit/processes/stored-state.ts";
import { delay } from "../../kit/processes/waiting.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { Violation } from "./violation.ts";

/** A group on one server's disk. */
export interface StoredReplica {
  readonly serverId: number;
  /** What it had applied shortly before it was killed; so much is committed. */
  readonly appliedIndex: number;
  readonly stored: Pick<StoredGroup, "group" | "snapshotIndex" | "lastIndex" | "digestAt">;
}

const GROUPS = [0, 1] as const;
const CATCH_UP_MS = 20_000;

/** Kills all servers, and looks at what they leave. */
export async function judgeStored(cluster: ChaosCluster): Promise<readonly Violation[]> {
  const appliedOf = (id: number, group: number) => appliedIndex(cluster, id, group);
  const behind = await judgeCatchingUp(cluster.ids, appliedOf, CATCH_UP_MS);
  const applied = new Map<string, number>();
  for (const id of cluster.ids) {
    for (const group of GROUPS) applied.set(`${id} ${group}`, await appliedOf(id, group));
  }
  await Promise.all(cluster.ids.map((id) => cluster.server(id).kill()));
  const replicas: StoredReplica[] = [];
  const unreadable: Violation[] = [];
  for (const id of cluster.ids) {
    const expected = { clusterId: CLUSTER_ID, serverId: id as ServerId };
    const groups = await storedGroups(cluster.processes.dataDir(id), expected).catch(
      (error: unknown) => {
        if (!(error instanceof StorageError)) throw error;
        unreadable.push({ check: "replicas", what: `server ${id}: ${error.message}` });
        return [];
      },
    );
    for (const stored of groups) {
      const at = applied.get(`${id} ${stored.group}`) ?? 0;
      replicas.push({ serverId: id, appliedIndex: at, stored });
    }
  }
  const unequal = GROUPS.flatMap((group) =>
    judgeReplicas(replicas.filter(({ stored }) => stored.group === group)),
  );
  return [...behind, ...unreadable, ...unequal];
}

/** Of one group. */
export function judgeReplicas(replicas: readonly StoredReplica[]): readonly Violation[] {
  const short = replicas.filter(({ appliedIndex: at, stored }) => stored.lastIndex < at);
  if (short.length > 0) {
    return short.map(({ serverId, appliedIndex: at, stored }): Violation => {
      const what = `server ${serverId}'s log of group ${stored.group} ends at ${stored.lastIndex}`;
      return { check: "replicas", what: `${what}, and ${at} was applied` };
    });
  }
  // The largest index that is committed for certain. Who has not so much lags, and that is all.
  const certain = replicas.map(({ appliedIndex: at, stored }) =>
    Math.max(at, stored.snapshotIndex),
  );
  const index = Math.max(...certain);
  const reaching = replicas.filter(({ stored }) => stored.lastIndex >= index);
  const digests = new Map<string, number[]>();
  for (const { serverId, stored } of reaching) {
    const digest = stored.digestAt(index);
    digests.set(digest, [...(digests.get(digest) ?? []), serverId]);
  }
  if (digests.size <= 1) return [];
  const sides = [...digests.values()].map((ids) => ids.join(", ")).join(" against ");
  const group = replicas[0]?.stored.group;
  return [{ check: "replicas", what: `group ${group} differs at ${index}: servers ${sides}` }];
}

/** Every server applies what any has applied by now: else there is nothing to compare it with. */
export async function judgeCatchingUp(
  ids: readonly number[],
  appliedOf: (id: number, group: number) => Promise<number>,
  patienceMs: number,
): Promise<readonly Violation[]> {
  const endMs = performance.now() + patienceMs;
  const violations: Violation[] = [];
  for (const group of GROUPS) {
    const goal = Math.max(1, ...(await Promise.all(ids.map((id) => appliedOf(id, group)))));
    for (const id of ids) {
      while ((await appliedOf(id, group)) < goal && performance.now() < endMs) await delay(50);
      const applied = await appliedOf(id, group);
      const what = `server ${id} stays at ${applied} of ${goal} in group ${group}`;
      if (applied < goal) violations.push({ check: "replicas", what });
    }
  }
  return violations;
}

async function appliedIndex(cluster: ChaosCluster, id: number, group: number): Promise<number> {
  return (await cluster.processes.metric(id, `cadastre_applied_index{group="${group}"}`)) ?? 0;
}
