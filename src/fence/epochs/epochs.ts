/**
 * The port to the owner's durable memory of epochs: per key span, the largest epoch under which its
 * data were ever used here (law 17). It lives with the data it fences, never with the directory.
 */

import type { Epoch } from "../../base/brands.ts";
import type { Span } from "../../base/span.ts";

/** An epoch about to be used for a span. */
export interface RememberedEpoch {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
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
   * ranges with local data wait for the operator after a restore. `isCopy` says that the node did
   * not own the span under that epoch; a mover sets it by itself.
   */
  marks?(): Iterable<RememberedEpoch & { readonly isCopy?: boolean }>;
}
