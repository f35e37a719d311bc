/**
 * The service's standard output and error. A service expects writes that block, the sidecar's must
 * not, and all who share an open pipe or socket share that mode. So the service gets the pipe
 * opened anew. Where that is impossible, as for a socket, the sidecar copies its output.
 */

import { constants, fstatSync, openSync } from "node:fs";
import type { Readable } from "node:stream";
import { standardOutput } from "../../../directory/server/process/background-output.ts";

/** The start of a line waits this long for its end, so that no line of ours lands within it. */
const LINE_MS = 50;
const LINE_BYTES_MAX = 256 * 1024;
const LINE_FEED = 0x0a;

/** What to give `spawn` in place of `fd`. The caller closes a new descriptor, and copies a pipe. */
export function outputFor(fd: 1 | 2): number | "pipe" {
  const stats = fstatSync(fd);
  if (!stats.isFIFO() && !stats.isSocket()) return fd;
  try {
    // Without the flag, opening waits for a reader. `spawn` clears it for the service.
    return openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK);
  } catch {
    return "pipe";
  }
}

/** If both streams go to one socket or pipe, copying them apart would change their order. */
export function hasOneOutput(): boolean {
  const [out, err] = [fstatSync(1), fstatSync(2)];
  return out.ino !== 0 && out.ino === err.ino && out.dev === err.dev && !out.isFile();
}

/** A slow reader makes the service wait, as it would without a sidecar. Resolves at the end. */
export function copyOutput(source: Readable, fd: 1 | 2): Promise<void> {
  const output = standardOutput(fd);
  let held = Buffer.alloc(0);
  let timer: NodeJS.Timeout | undefined;
  const pass = (length: number): void => {
    if (length > 0) output.write(held.subarray(0, length));
    held = held.subarray(length);
  };
  source.on("error", () => {});
  source.on("data", (chunk: Buffer) => {
    clearTimeout(timer);
    held = Buffer.concat([held, chunk]);
    pass(held.length > LINE_BYTES_MAX ? held.length : held.lastIndexOf(LINE_FEED) + 1);
    source.pause();
    void output.drained().then(() => {
      if (held.length > 0) timer = setTimeout(() => pass(held.length), LINE_MS).unref();
      source.resume();
    });
  });
  return new Promise((resolve) => source.once("close", () => resolve(pass(held.length))));
}
