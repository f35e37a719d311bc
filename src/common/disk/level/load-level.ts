/**
 * Loads LevelDB when a store is first opened. It is a native addon, which a bundle cannot hold, and
 * a program that only routes must run without it.
 */

import type { Level } from "level";

export async function loadLevel(): Promise<typeof Level> {
  try {
    return (await import("./native.ts")).NativeLevel;
  } catch (cause) {
    const remedy = "install it for this platform, and mark it as external in a bundle";
    throw new Error(`cannot load the native package "level"; ${remedy}`, { cause });
  }
}
