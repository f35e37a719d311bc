/**
 * How Node is started for processes that run simulations and unit tests. Nothing here changes what
 * a program does, and nothing that is measured runs so.
 */

/** The young generation is large, in MiB, so that a seed's garbage dies young. */
export const ENGINE_FLAGS: readonly string[] = [
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
];
