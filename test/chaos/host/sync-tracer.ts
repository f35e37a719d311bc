/**
 * strace, attached to a running process, does something to each of its syncs. The main thread makes
 * none and is left alone, so that the event loop runs as fast as ever.
 */

import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";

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
  const strace = spawn("strace", [...flags, ...threads.map((thread) => `-p${thread}`)]);
  let trace = "";
  strace.stderr.on("data", (text: Buffer) => (trace += text.toString()));
  strace.on("error", ({ message }) => (trace += message));
  const closed = new Promise<void>((resolve) => strace.once("close", () => resolve()));
  const detach = (): Promise<void> => {
    if (strace.pid !== undefined) strace.kill("SIGKILL");
    return closed;
  };
  return { trace: () => trace, detach };
}
