/**
 * Loads LevelDB when a store is first opened. It is a native addon, which a bundle cannot hold, and
 * a program that only routes must run without it.
 */

import type { Level } from "level";

let loading: Promise<typeof Level> | undefined;

/** A failure is kept too, because a bundle gives a second import of a failed module no exports. */
export function loadLevel(): Promise<typeof Level> {
  return (loading ??= load());
}

async function load(): Promise<typeof Level> {
  try {
    return (await import("./native.ts")).NativeLevel;
  } catch (cause) {
    const remedy = "install it for this platform, and mark it as external in a bundle";
    throw new Error(`cannot load the native package "level"; ${remedy}`, { cause });
  }
}
