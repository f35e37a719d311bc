/**
 * Property 30 (laws 34 and 35): a range with local data is only ever granted to the node that
 * accepted it last, the planner takes no range from an owner by force, and once faults have ended
 * it reaches even counts and comes to rest. That every range gets an owner is property 24.
 */

import { BLAME_TUNING } from "../../../src/directory/balancer/observe/blame/suspects.ts";
import type { ShardCommand } from "../../../src/directory/machine/shard/commands.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { must } from "../properties/must.ts";
import type { RevisionSeen } from "../properties/range-versions.ts";

export class PlacementChecker {
  /** Ranges that the planner has granted, or begun to hand over. */
  moveCount = 0;
  /** By range id, in keyspaces with local data. */
  readonly #acceptors = new Map<string, string>();
  readonly #openings = new Map<string, Set<number>>();
  /** Nodes that lost a lease while their session lived on. The planner may hold them for sick. */
  readonly #lapsed = new Set<string>();
  /** By node: the revisions at which it lost leases. Each may have counted as a crash. */
  readonly #losses = new Map<string, Set<number>>();

  /** `planned`: the entry's command, if the servers made it themselves and it took effect. */
  onApplied(
    state: ShardState,
    seen: RevisionSeen | undefined,
    planned: ShardCommand | undefined,
  ): void {
    for (const { nodeId, openedRevision } of state.sessions.values()) {
      this.#openings.set(nodeId, (this.#openings.get(nodeId) ?? new Set()).add(openedRevision));
    }
    must(planned?.kind !== "grantNow", 30, "the planner takes a range from its owner at once");
    if (planned?.kind === "grant") this.moveCount += planned.items.length;
    for (const { after, before, cause, keyspaceId } of seen?.changes ?? []) {
      const loser = cause === "expired" ? before?.owner?.nodeId : undefined;
      if (loser !== undefined && state.sessions.get(loser)) this.#lapsed.add(loser);
      if (loser !== undefined)
        this.#losses.set(loser, (this.#losses.get(loser) ?? new Set()).add(state.revision));
      const isLocal = state.keyspaces.get(keyspaceId)?.terms.dataKind === "local";
      const nodeId = after?.successor?.nodeId ?? after?.owner?.nodeId;
      if (!isLocal || after === undefined || nodeId === undefined) continue;
      const acceptor = this.#acceptors.get(after.rangeId) ?? nodeId;
      must(
        acceptor === nodeId,
        30,
        `${after.rangeId} goes to ${nodeId}, its data is on ${acceptor}`,
      );
      if (cause === "accepted") this.#acceptors.set(after.rangeId, nodeId);
    }
  }

  /**
   * Whether the counts may be uneven only because nodes wait for their trial (law 39), or ranges
   * that went through the crashes of two nodes are being tried (law 44).
   */
  awaitsTrial(state: ShardState, keyspaceId: number): boolean {
    const short = this.#shortNodes(state, keyspaceId);
    if (short.length > 0 && this.#crashCounts().length > 1) return true;
    return short.length > 0 && short.every(({ nodeId }) => this.#lapsed.has(nodeId));
  }

  /** In a cluster whose nodes are all up, and whose planner rests. */
  checkEven(state: ShardState, keyspaceId: number): void {
    for (const { count, most, nodeId } of this.#shortNodes(state, keyspaceId)) {
      must(false, 30, `${nodeId} rests with ${count} ranges, another with ${most}`);
    }
  }

  /** Whether the crashes so far can have made a range suspect, or a node blamed. */
  get mayHaveTrials(): boolean {
    const counts = this.#crashCounts();
    return counts.length > 1 || counts.some((count) => count >= BLAME_TUNING.crashCount);
  }

  #crashCounts(): number[] {
    return [...this.#openings.keys()].map((id) => this.#crashesOf(id)).filter((count) => count > 0);
  }

  /** At most so many. */
  #crashesOf(nodeId: string): number {
    return (this.#openings.get(nodeId)?.size ?? 1) - 1 + (this.#losses.get(nodeId)?.size ?? 0);
  }

  #shortNodes(state: ShardState, keyspaceId: number) {
    const counts = state.sessions.toValues().map(({ held, nodeId }) => ({
      nodeId,
      count: held.get(keyspaceId)?.size ?? 0,
    }));
    const most = Math.max(...counts.map(({ count }) => count));
    return counts.flatMap(({ count, nodeId }) => {
      // A blamed node can wait ten minutes for its trial. The fleet profile sees that through.
      const mayBeBlamed = this.#crashesOf(nodeId) >= BLAME_TUNING.crashCount;
      return mayBeBlamed || most - count <= 1 ? [] : [{ count, most, nodeId }];
    });
  }
}
