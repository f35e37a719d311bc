/**
 * The options of a worker, most of which it shares with a storage node.
 */

import type { JoinOptions } from "../node/join-options.ts";

type Shared =
  | ("id" | "dataDir" | "zone" | "labels" | "capacity" | "isHealthy")
  | ("leaveOnSignals" | "leaveTimeoutMs" | "renewalThread" | "wait" | "onWait" | "signal");

/** The options of `cadastre.work`. */
export interface WorkOptions extends Pick<JoinOptions, Shared> {
  /** How long a hand-over waits for the function after `stopping` aborts. Default: 15,000 ms. */
  readonly drainMs?: number | undefined;
  /**
   * Approves or rejects a request to split or merge a range of this worker. Default: reject while
   * the keyspace has its partitions, because no range has a `partition` afterwards.
   */
  readonly decideBounds?: JoinOptions["decideBounds"];
}
