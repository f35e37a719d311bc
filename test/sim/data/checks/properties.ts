/**
 * The numbers of the properties that the data simulation checks, as in docs/internals/testing.md.
 */

export const ONE_OWNER = 16;
export const EPOCHS_RISE = 17;
export const WATCH = 20;
export const WRITES_KEPT = 31;
export const ONE_WRITER = 32;
export const SOURCE_KEEPS = 33;
export const HEALS = 34;
export const ONE_GROUP = 35;
export const UNNOTICED = 36;
export const SPLIT_ENDS = 37;
export const MIN_IN_SYNC = 38;
export const COPIES_EQUAL = 39;
export const RUNS_ONCE = 40;
export const ONE_WORKER = 41;
export const RELEASED_FIRST = 42;
export const ONE_SIGNAL = 43;
export const SERIAL = 44;
export const SICK_AVOIDED = 45;
export const STAYS_PUT = 46;
export const SLOW_IS_HARMLESS = 50;
export const NOBODY_BLAMED = 51;
export const SLOW_IS_NAMED = 52;
export const RETURNS_LATER = 53;
export const NO_FAILED_REQUEST = 54;
export const OTHERS_SERVED = 55;
export const RANGES_GO_HOME = 56;
export const FLEET_SETTLES = 57;
export const SUSPECT_NAMED = 58;
export const TABLE_IS_TRUE = 59;
export const RIGHT_EXIT = 60;
export const KEEPS_SERVING = 61;
export const LIKE_MOVERS = 69;
export const LOSS_IS_NOT_HIDDEN = 70;
export const SAME_HAND_OVER = 71;
export const UNUSED_IS_ABORTED = 72;
export const FEW_PREPARATIONS = 73;
export const NOT_HELD_UP = 74;
