/**
 * What the policies are given: a plain picture of one shard and the node registry
 * (read-cluster.ts makes it), so that plans can be made and tested without a cluster.
 */

import type { Epoch, Incarnation, Revision } from "../../../common/base/brands.ts";
import type { NodeRoom } from "../../../common/base/room.ts";
import type { Fault } from "../../../common/base/text/faults.ts";
import type { Label, PlacementPolicy } from "../../machine/root/types.ts";
import type { NodeBlame, Suspects } from "../observe/blame/suspects.ts";
import type { MoveReason } from "../step.ts";
import type { Health } from "../observe/health.ts";
import type { Fitness, RangeReadiness } from "../observe/readiness/fitness.ts";

export interface NodeView {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly dataUuid: string;
  /** 0: not stated. */
  readonly capacity: number;
  readonly labels: readonly Label[];
  /** Empty: all. */
  readonly keyspaces: readonly string[];
  readonly isDraining: boolean;
  readonly health: Health;
  /** Since its session was opened. */
  readonly upMs: number;
  /** The name that it shares with the other nodes of its process. */
  readonly member?: string | undefined;
  /** It keeps crashing, and no range is to blame. Its fitness says so too. */
  readonly blame?: NodeBlame | undefined;
  /** Its process has served ranges for a while, and longer than any that crashed before it. */
  readonly isEstablished?: boolean;
  /** It drains only because its process is shutting down. */
  readonly isLeaving?: boolean;
  /** Its place among the stopping nodes: the root's revision at which it began to stop. */
  readonly stopRevision?: Revision | undefined;
  /** It has reported that its stop can wait no longer. Only the leader knows. */
  readonly isInHurry?: boolean;
  /** Its process can send and receive copies. */
  readonly hasMover?: boolean;
  /** Its store can serve keyspaces with state. */
  readonly keepsState?: boolean;
  /** It copies with its store's own tool, so only to its like, and keeps no replicas. */
  readonly usesOwnTool?: boolean;
  /** An operator drains it, so it will not keep its copies. */
  readonly isDrained?: boolean;
  /** Its mover refuses writes while a range has fewer than `minInSync` copies. */
  readonly enforcesMinInSync?: boolean;
  /** The error with which its store fails. */
  readonly storeError?: string | undefined;
  readonly storeFault?: Fault | undefined;
  /** Its disk space; undefined: it states none, or this server has not heard of it. */
  readonly room?: NodeRoom | undefined;
  /** Its store has replaced its own, and no operator has accepted that. */
  readonly hasNewStore?: boolean;
  /** The nodes that its mover does not reach. */
  readonly unreachableIds?: readonly string[] | undefined;
  /** It has given a range up to another copy within `stepDownMs`. */
  readonly hasSteppedDown?: boolean;
  /** How long its mover has been unable to keep copies; undefined: it is able, or never had one. */
  readonly awayMs?: number | undefined;
}

export interface RangeView extends RangeReadiness {
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly descriptorRevision: Revision;
  readonly ownerId: string | undefined;
  readonly successorId: string | undefined;
  readonly isAccepted: boolean;
  /** Since its owner last changed, or it would have lost its owner without a hold of log time. */
  readonly ageMs: number;
  /** Who accepted it last; without a uuid, the node that an import or a restart has named. */
  readonly holder: { readonly nodeId: string; readonly dataUuid?: string } | undefined;
  /** Its data is on some node's own disk, so that only that node can serve it. */
  readonly isPinned: boolean;
  /** Has given it up for lack of its data. */
  readonly untrustedNodeId: string | undefined;
  /** The nodes with an in-sync copy, if the range lists its copies. */
  readonly inSyncIds?: readonly string[] | undefined;
  /** Those of them that have reported that they lack the data. */
  readonly lostIds?: readonly string[] | undefined;
  /** The nodes from which it was displaced, the first one first. */
  readonly homeIds?: readonly string[] | undefined;
}

export interface KeyspaceView {
  readonly name: string;
  readonly policy: PlacementPolicy;
  readonly hasLocalData: boolean;
  /**
   * A live node without an address names it. Nodes that name no keyspace would not do that work.
   */
  readonly hasWorkers?: boolean;
  /** Only nodes that keep state may have its ranges and copies. */
  readonly hasState?: boolean | undefined;
  /** Each range is meant to have more than one copy. */
  readonly isReplicated?: boolean;
  /** In-sync copies that a write needs. Default: 1. */
  readonly minInSync?: number;
  /** This is set if other shards hold parts of the keyspace, which the counts leave out. */
  readonly partInShard?: number | undefined;
  /** Its owners are chosen and balanced by load. */
  readonly isByLoad?: boolean;
  /** It has too little load for that now, so new nodes are filled by count. */
  readonly quiet?: Quiet | undefined;
  /** An operator has stopped its balancing. Failover, repair and drains go on. */
  readonly heldBy?: "pause" | "adviseOnly" | undefined;
  /** By node: its ranges once the queued grants and the hand-overs under way are done. */
  readonly counts: ReadonlyMap<string, number>;
  readonly unownedCount: number;
  /** Those of them whose grants are planned, and wait in the queue. */
  readonly queuedCount?: number;
  /** Those of them that are parked, or wait for a node on which they are kept apart. */
  readonly withheldCount?: number;
  /** How much longer the nodes have to gather after an outage. */
  readonly gatheringMs?: number;
  /** The nodes from which ranges are displaced. */
  readonly homeIds?: readonly string[];
  displacedFrom?(nodeId: string): Iterable<RangeView>;
  /** Those to look at in this round. */
  readonly unowned: Iterable<RangeView>;
  rangesOf(nodeId: string): Iterable<RangeView>;
  /** The ranges that the node has reported it cannot serve. */
  unreadyOf?(nodeId: string): Iterable<RangeView>;
  /** Without it, every node counts as ready. */
  fitnessOf?(nodeId: string): Fitness;
  /** Whether a hand-over has to wait for its target's turn to restart. Only the leader knows. */
  readonly turns?:
    | {
        mustWait(reason: MoveReason, fromId: string, toId: string, range?: RangeView): boolean;
        narrow(owner: NodeView, targets: readonly NodeView[]): readonly NodeView[];
      }
    | undefined;
  /** Whether the ranges that a stopping owner serves must wait until the target has room. */
  readonly isStopPaced?: (owner: NodeView, to: NodeView) => boolean;
}

export function rangeCountOf({ counts, queuedCount = 0, unownedCount }: KeyspaceView): number {
  return [...counts.values()].reduce((a, b) => a + b, unownedCount - queuedCount);
}

export interface Quiet {
  /** Only these nodes are given ranges by count. */
  readonly newcomerIds: ReadonlySet<string>;
  /** By node. They may come from the limits in the nodes' load reports. */
  readonly capacities: ReadonlyMap<string, number>;
  /** The capacity of a node that has joined since. */
  readonly meanCapacity: number;
}

/** The members on which suspect ranges are kept apart. */
export interface Isolation {
  /** The nodes of all hosts. */
  readonly nodeIds: ReadonlySet<string>;
  readonly hosts: ReadonlyMap<Suspects, Host>;
}

export interface Host {
  readonly nodes: readonly NodeView[];
  /** It owns no other ranges now. */
  readonly isEmpty: boolean;
}

export interface ClusterView {
  /** By id, ascending. */
  readonly nodes: ReadonlyMap<string, NodeView>;
  /** Those with automatic placement. */
  readonly keyspaces: readonly KeyspaceView[];
  /** By node: its ranges in the settled keyspaces that a plan leaves out. */
  readonly restingCounts?: ReadonlyMap<string, number> | undefined;
  /** The mean of the capacities that registered nodes state. Default: of those in `nodes`. */
  readonly meanCapacity?: number;
  /** Hand-overs under way in those keyspaces. */
  readonly movesUnderWay: number;
  /** By owner: those of them that have only been asked for so far. */
  readonly askCounts?: ReadonlyMap<string, number>;
  /** Nodes that have lost their sessions recently without being drained, and are not back. */
  readonly lostNodeCount: number;
  /** The members that have crashed, if their release is the suspect. */
  readonly releaseVictimIds?: readonly string[];
  /** Where suspect ranges are kept apart. undefined: there are none. */
  readonly isolation?: Isolation | undefined;
}
