/**
 * The words for a move that is outrun by its range's writes.
 */

/** The reason of such a move contains this, whether the shard or its sender has given it up. */
export const CANNOT_CONVERGE = "it cannot converge";
