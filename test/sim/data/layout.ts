/** The keyspaces and keys that all profiles of the data simulation share. */

/** Placed automatically, with local data. */
export const KEYSPACE = "kv";
/** Placed by hand, without data. */
export const PLAIN = "plain";
/** A hash keyspace with local data. It is mostly idle, and at times deleted and created again. */
export const SCRATCH = "scratch";
/** Placed automatically on workers, without data. */
export const JOBS = "jobs";

export const BOUNDS = ["e", "j", "o", "t"];
/** One key between each two bounds. */
export const KEYS = ["b", "g", "l", "q", "v"];
export const NODE_IDS = ["a", "b", "c", "d", "e"];
export const LEASE_MS = 3_000;
