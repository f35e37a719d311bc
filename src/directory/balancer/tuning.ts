/**
 * The stability rules of law 35, and the limits on the work of one round.
 */

export const TUNING = {
  /** Balancing leaves a range alone for so long after any change of owner. */
  residenceMs: 5_000,
  /** Balancing gives a node nothing for so long after its session was opened. */
  settleMs: 3_000,
  /** Balancing gives a node no ownership for so long after it has stepped down. */
  stepDownMs: 60_000,
  /** For so long a node that has lost its session counts as lost. */
  lossWindowMs: 60_000,
  /** Balancing starts a hand-over only while fewer are under way. */
  balanceMovesMax: 32,
  /** A large cluster may have more under way, or balancing it would take longer as it grows. */
  nodesPerBalanceMove: 3,
  /** So may a large shard, up to a number that leaves room for drains. */
  rangesPerBalanceMove: 32,
  scaledMovesMax: 192,
  drainMovesMax: 256,
  /** Unowned ranges granted by one plan. */
  grantsMax: 1_000,
  /** A cluster can serve this many nodes that are all granted something at once. */
  unqueuedNodesMax: 100,
  /** The ranges of so many nodes are an ordinary failover, which waits for nobody. */
  failedNodesMax: 2,
  /** Grants that one plan queues. Rounds are rarer in a large fleet, so each plans more. */
  queuedPerNode: 4,
  queuedPerPlanMin: 2_000,
  /** Grants that wait in the queue. Beyond them, a plan would be old when its turn came. */
  queuedMax: 100_000,
  /** Nodes compared by one plan, which bounds its time: each grant compares them all. */
  comparisonsMax: 200_000,
  /** With more sessions the rounds are so rare that each must grant the full number of ranges. */
  smallPlansSessionsMax: 2_000,
  /** Every round visits every session, so with more of them the rounds are rarer. */
  unspacedSessionsMax: 200,
  /** Keyspaces times nodes that one round examines for balance: some milliseconds. */
  pairsMax: 5_000,
  /** What reading one range costs, in comparisons of nodes. */
  comparisonsPerLook: 20,
  /** Ranges of one node, or of one keyspace, that a search looks at. */
  looksMax: 2_000,
} as const;
