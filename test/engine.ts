/**
 * How Node is started for processes that run simulations and unit tests. Nothing here changes what
 * a program does, and nothing that is measured runs so.
 */

/** In MiB, four times what Node 20 has at most: a seed's garbage then dies young. */
const YOUNG_GENERATION = ["--min-semi-space-size=64", "--max-semi-space-size=64"];

/** These come and go with V8, and Node does not start with one that it does not know. */
const OF_NODE_20 = [
  "--initial-old-space-size=256",
  // Node's own code in few large pages, where the system has them.
  "--use-largepages=silent",
  // All processors are busy: helpers gain no time, and cost some.
  "--single-threaded-gc",
  // Much code is warm and little is hot: compile later, and in smaller pieces.
  "--interrupt-budget=200000",
  "--max-inlined-bytecode-size-cumulative=200",
];

export const ENGINE_FLAGS: readonly string[] = process.versions.node.startsWith("20.")
  ? [...YOUNG_GENERATION, ...OF_NODE_20]
  : YOUNG_GENERATION;
