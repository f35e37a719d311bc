/**
 * Recent grants to nodes that joined for other keyspaces. In an automatic keyspace the planner
 * takes such ranges back within seconds, and `status` would not show that another service had them.
 */

import { keyspaceProfile, nodeProfile } from "../../machine/root/state.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import type { Moment } from "./processes.ts";

/** Long enough for an alert to fire. */
const MISPLACED_MS = 5 * 60_000;

interface MisplacedGrant {
  readonly nodeId: string;
  readonly keyspace: string;
  readonly atMs: number;
}

export class MisplacedGrants {
  readonly #grants = new Map<string, MisplacedGrant>();

  observe(moment: Moment, events: readonly ShardEvent[]): void {
    const { nowMs, root, shard } = moment;
    for (const [name, { atMs }] of this.#grants)
      if (nowMs - atMs >= MISPLACED_MS) this.#grants.delete(name);
    for (const { cause, changes, keyspaceId } of events) {
      const keyspace = shard.keyspaces.get(keyspaceId)?.terms.name;
      if ((cause !== "granted" && cause !== "grantedNow") || keyspace === undefined) continue;
      if (keyspaceProfile(root, keyspaceId).policy.placement !== "auto") continue;
      const ownerIds =
        changes.ownerIds?.() ?? Array.from(changes, ({ after }) => after?.owner?.nodeId ?? "");
      const suspects = new Set(
        [...new Set(ownerIds)].filter((id) => isOfOtherKeyspaces(moment, id, keyspace)),
      );
      for (const { after, before } of suspects.size === 0 ? [] : changes) {
        const nodeId = after?.owner?.nodeId ?? "";
        // A node that restarts with fewer keyspaces inherits its ranges, which is a planned change.
        const openedAt = shard.sessions.get(nodeId)?.openedRevision ?? Infinity;
        const isInherited = before?.intendedNodeId === nodeId || (after?.epoch ?? 0) <= openedAt;
        if (!suspects.has(nodeId) || isInherited) continue;
        this.#grants.set(`${nodeId} ${keyspace}`, { nodeId, keyspace, atMs: nowMs });
      }
    }
  }

  recent(nowMs: number): MisplacedGrant[] {
    return [...this.#grants.values()].filter(({ atMs }) => nowMs - atMs < MISPLACED_MS);
  }
}

/** Whether the process that has the node's session named keyspaces, and not this one. */
export function isOfOtherKeyspaces(
  { root, shard }: Pick<Moment, "root" | "shard">,
  nodeId: string,
  keyspace: string,
): boolean {
  const { keyspaces } = nodeProfile(root, nodeId);
  if (keyspaces.length === 0 || keyspaces.includes(keyspace)) return false;
  // The registry has the keyspaces of the node's newest process only.
  return root.nodes.get(nodeId)?.incarnation === shard.sessions.get(nodeId)?.incarnation;
}
