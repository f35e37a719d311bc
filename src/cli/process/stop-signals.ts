// The signals that ask a process to stop. A terminal, npm and a launcher may each pass on the
// same Ctrl-C, so what follows within a second is the same request; later it is impatience.
import { constants } from "node:os";
import type { Logger } from "../../directory/replica/ports.ts";
import { ControllingTerminal } from "./terminal.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
export type StopSignal = (typeof SIGNALS)[number];

const REPEATED_SIGNAL_MS = 1_000;
const HANG_UP_IGNORED = {
  signal: "SIGHUP",
  effect: "settings are not reloaded, and the log is not reopened",
  remedy: "rotate the log with copytruncate; to change settings, stop with SIGTERM and start again",
};

export class StopSignals {
  /** Resolves with the first signal. */
  readonly first: Promise<StopSignal>;
  #firstAtMs: number | undefined;
  #resolve: ((signal: StopSignal) => void) | undefined;
  #repeated: (signal: StopSignal) => void = () => undefined;
  readonly #terminal: ControllingTerminal | undefined;
  readonly #handlers: readonly (readonly [StopSignal, () => void])[];

  /**
   * A service gives its log. Log rotation and reload scripts send SIGHUP to every instance at once,
   * so it stops a service only if that writes to a terminal, or if its terminal has just closed.
   */
  constructor(serviceLog?: Pick<Logger, "warn">) {
    this.first = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    const log = process.stdout.isTTY || process.stderr.isTTY ? undefined : serviceLog;
    this.#terminal =
      log &&
      new ControllingTerminal({
        onClosed: () => this.#onSignal("SIGHUP"),
        logIgnored: () => log.warn("signalIgnored", HANG_UP_IGNORED),
      });
    const terminal = this.#terminal;
    this.#handlers = SIGNALS.map((signal) => [
      signal,
      signal === "SIGHUP" && terminal !== undefined
        ? () => void terminal.onHangUp()
        : () => this.#onSignal(signal),
    ]);
    for (const [signal, handler] of this.#handlers) process.on(signal, handler);
  }

  /** Called for each further request to stop. */
  onRepeated(repeated: (signal: StopSignal) => void): void {
    this.#repeated = repeated;
  }

  dispose(): void {
    this.#terminal?.dispose();
    for (const [signal, handler] of this.#handlers) process.off(signal, handler);
  }

  #onSignal(signal: StopSignal): void {
    const nowMs = performance.now();
    if (this.#firstAtMs === undefined) {
      this.#firstAtMs = nowMs;
      this.#resolve?.(signal);
    } else if (nowMs - this.#firstAtMs > REPEATED_SIGNAL_MS) {
      this.#repeated(signal);
    }
  }
}

/** As a shell counts it. */
export function signalExitCode(signal: StopSignal): number {
  return 128 + constants.signals[signal];
}
