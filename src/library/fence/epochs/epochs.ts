/**
 * The port to the owner's durable memory of epochs: per key span, the largest epoch under which its
 * data were ever used here (law 17). It lives with the data it fences, never with the directory.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";
import type { LineageMemory } from "../lineage/lineage-record.ts";

/** An epoch about to be used for a span. */
export interface RememberedEpoch {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
}

/** A high-water mark as a restored cluster gets it. A mover adds the optional fields by itself. */
export interface ReportedEpoch extends RememberedEpoch {
  /** The node did not own the span under that epoch, or has dropped the data since. */
  readonly isCopy?: boolean;
  /** What the store has of the span. "unrecorded": the store has no record of this epoch. */
  readonly holds?: "complete" | "partial" | "nothing" | "unrecorded";
  /** Tells keyspaces of the same name apart. */
  readonly epochFloor?: Epoch;
  /** The last write that a complete copy has. */
  readonly position?: { readonly epoch: Epoch; readonly offset: number } | undefined;
}

/**
 * A storage node's fencing high-water marks: the highest epoch it has used for each key. {@link
 * openNodeData} and {@link openEpochFile} implement it. Only one process may use it at a time.
 */
export interface EpochMemory {
  /**
   * Stores the epochs atomically, and resolves when they are durable. An epoch never lowers the
   * mark of any part of its span. Rejects if the storage fails: the node must then serve nothing
   * under these epochs, and the seat stops.
   */
  remember(epochs: readonly RememberedEpoch[]): Promise<void>;
  /** The highest epoch stored for any span that overlaps this one; 0: none. */
  highWater(keyspace: string, span: Span): Epoch;
  /**
   * The lowest {@link highWater} of any single key in the span; 0: this node never owned some key
   * of it. The node's data for the span is at least that recent.
   */
  lowWater(keyspace: string, span: Span): Epoch;
  /**
   * Everything that is stored, for a cluster that was restored from a backup (law 31). Without it,
   * ranges with local data wait for the operator after a restore.
   */
  marks?(): Iterable<ReportedEpoch>;
  /**
   * Called before the node opens a session. Rejects if the cluster is a trial restore and this is
   * the memory of a real node, not a copy. {@link openNodeData} provides it.
   */
  enterCluster?(clusterId: string): Promise<void>;
  /**
   * Records which cluster the node's data belongs to (law 49). {@link openNodeData} and {@link
   * openEpochFile} provide it. Without it, the seat trusts whichever cluster answers.
   */
  readonly lineage?: LineageMemory | undefined;
  /** The keyspaces that have a mark. */
  markedKeyspaces?(): Iterable<string>;
  /**
   * Durably deletes those marks of the keyspaces that `isGone` accepts, in turn with `remember`.
   * Without it and `markedKeyspaces`, the marks of deleted keyspaces stay for ever.
   */
  dropMarks?(
    keyspaces: readonly string[],
    isGone: (mark: RememberedEpoch) => boolean,
  ): Promise<void>;
  /**
   * Records which clusters the marks come from. Without it, a cluster that was created anew is
   * refused even in keyspaces without data. {@link openNodeData} provides it.
   */
  readonly origins?:
    | {
        /** Durably records that this cluster grants epochs of the keyspaces. */
        note(keyspaces: readonly string[], clusterId: string): Promise<void>;
        /** The keyspaces for which only other clusters are on record. */
        foreignKeyspaces(clusterId: string): readonly string[];
        /** Durably deletes the marks and the origins of those keyspaces that are still foreign. */
        dropForeign(keyspaces: readonly string[], clusterId: string): Promise<void>;
      }
    | undefined;
}
