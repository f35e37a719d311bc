/**
 * strace, attached to a running process, does something to each of its syncs. The main thread makes
 * none and is left alone, so that the event loop runs as fast as ever.
 */

import { readdirSync } from "node:fs";
import { startProgram } from "../../kit/processes/child.ts";

export interface SyncTracer {
  /** What strace has printed so far: a call with its file when it begins, and later its end. */
  readonly trace: () => string;
  /** What is held up goes on. */
  readonly detach: () => Promise<void>;
}

const SYNCS = "fsync,fdatasync";

/** `injection` is in the words of strace: "error=EIO", "delay_enter=20ms". */
export function traceSyncs(pid: number, injection: string): SyncTracer {
  const threads = readdirSync(`/proc/${pid}/task`).filter((thread) => Number(thread) !== pid);
  const flags = ["-qq", "-y", `-etrace=${SYNCS}`, `-einject=${SYNCS}:${injection}`];
  const strace = startProgram("strace", [...flags, ...threads.map((thread) => `-p${thread}`)]);
  const detach = async (): Promise<void> => {
    await strace.stop("SIGKILL");
    await strace.ended;
  };
  return { trace: strace.stderr, detach };
}
