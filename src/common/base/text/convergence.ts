/**
 * The words by which the shard, the mover, the planner and the CLI know a move that is outrun by
 * its range's writes. Released nodes and stored moves have only their reason to say so.
 */

/** The reason of such a move contains this, whether the shard or its sender has given it up. */
export const CANNOT_CONVERGE = "it cannot converge";
