/** Progress lines and signal handling, for the processes of chaos and the benchmark. */

import os from "node:os";
import type { Cleanups } from "./cleanups.ts";

type Say = (line: string) => void;

/** The time is that since this process started. */
export function progressLines(program: string): Say {
  return (line) => {
    const seconds = (performance.now() / 1_000).toFixed(1);
    process.stderr.write(`${program}: ${seconds} s: ${line}\n`);
  };
}

/** A signal, or the end of the parent, undoes everything first. Returns whether that has begun. */
export function endOnSignals(cleanups: Cleanups, say: Say): () => boolean {
  let isStopping = false;
  const end = (signal: "SIGINT" | "SIGTERM" | "SIGHUP"): void => {
    if (!isStopping) say(`stopping (${signal})`);
    isStopping = true;
    void cleanups.run().finally(() => process.exit(128 + os.constants.signals[signal]));
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, end);
  process.once("disconnect", () => end("SIGTERM"));
  process.channel?.unref();
  return () => isStopping;
}
