/**
 * Decides whether a SIGHUP means that a service's terminal has closed, when the service writes to a
 * file or a pipe. Log rotation sends the same signal, and so does a closing shell to a job that was
 * started with `nohup`. Node resets the ignored signal that `nohup` passes on before our code runs,
 * so we go by what `nohup` does to the descriptors, and by whether the log's reader has survived.
 */

import { closeSync, constants, fstatSync, openSync, readSync, statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { isatty } from "node:tty";
import { standardOutput } from "../../directory/server/process/background-output.ts";

const LOOK_MS = 1_000;
/** A service that has outlived its terminal by so many looks is a daemon, as after `disown`. */
const DAEMON_LOOKS = 3;
/** The signal can arrive before the terminal has closed, and before the log's reader has died. */
const CLOSING_MS = 500;

export interface HangUpEvents {
  readonly onClosed: () => void;
  /** Writes a line to standard output. */
  readonly logIgnored: () => void;
}

export class ControllingTerminal {
  readonly #events: HangUpEvents;
  /** On Linux, `nohup` replaces a terminal as input. On macOS it does not. */
  readonly #isInput = process.platform === "linux" && isatty(0);
  /** It runs for as long as the service counts as having a terminal. */
  #looks: NodeJS.Timeout | undefined;

  constructor(events: HangUpEvents) {
    this.#events = events;
    if (!hasTerminal() || hasInputOfNohup()) return;
    let missedLooks = 0;
    this.#looks = setInterval(() => {
      missedLooks = hasTerminal() ? 0 : missedLooks + 1;
      if (missedLooks === DAEMON_LOOKS) this.dispose();
    }, LOOK_MS).unref();
  }

  async onHangUp(): Promise<void> {
    const { logIgnored, onClosed } = this.#events;
    if (this.#looks === undefined) return logIgnored();
    await delay(CLOSING_MS, undefined, { ref: false });
    if (this.#isInput && !hasTerminal()) return onClosed();
    // Only a write shows whether the signal has ended the other commands of a pipeline.
    logIgnored();
    const output = standardOutput(1);
    await output.drained();
    if (output.hasLostReader) onClosed();
  }

  dispose(): void {
    clearInterval(this.#looks);
    this.#looks = undefined;
  }
}

/**
 * At its exit, Node restores the settings of each terminal that it was started with, and aborts if
 * that terminal has closed. It skips a descriptor that is no longer open.
 */
export function releaseClosedTerminalAtExit(): void {
  const terminals = [0, 1, 2].filter((fd) => isatty(fd));
  process.once("exit", () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", constants.O_RDONLY | constants.O_NONBLOCK));
    return true;
  } catch {
    return false;
  }
}

/** GNU's `nohup` opens /dev/null as input for writing only, which `< /dev/null` does not. */
function hasInputOfNohup(): boolean {
  try {
    if (fstatSync(0).rdev === statSync("/dev/null").rdev) readSync(0, Buffer.alloc(1));
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EBADF";
  }
}
