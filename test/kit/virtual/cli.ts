/** The command line in the test's own process, on virtual time. */

import { loadCommands } from "../../../src/cli/command-loaders.ts";
import type { Connection, VerbWorld } from "../../../src/cli/verb-world.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { type CliRun, run } from "../../cli/run-cli.ts";
import { latch, pass } from "./time.ts";

export interface Terminal {
  readonly clock: VirtualClock;
  readonly connect: () => Connection;
  readonly cwd?: string;
  /** What a command reads from any file. Default: a map of one range. */
  readonly input?: string | undefined;
  /** What is typed in answer to a question. Default: there is no terminal to ask on. */
  readonly typed?: string | undefined;
  /** The time of day at virtual time 0. */
  readonly wallStartMs?: number;
  /** Ctrl-C is pressed so long after a command has begun to listen for it. Default: never. */
  readonly interruptMs?: number | undefined;
}

export function verbWorldOf({ clock, connect, ...terminal }: Terminal): VerbWorld {
  const { input = '{"start":"","end":null}\n', interruptMs, wallStartMs = 0 } = terminal;
  return {
    connect: () => Promise.resolve(connect()),
    catchInterrupt: () => {
      const interrupt = new AbortController();
      const press = (): void => interrupt.abort();
      const dispose = interruptMs === undefined ? () => {} : clock.after(interruptMs, press);
      return { signal: interrupt.signal, dispose };
    },
    readInput: () => [Buffer.from(input)],
    ask: () => Promise.resolve(terminal.typed),
    wallNow: () => new Date(wallStartMs + clock.nowMs()),
    sleep: (ms) => pass(clock, ms),
  };
}

/**
 * Some verbs load modules or read files before they connect. The caller awaits `loaded` before it
 * moves the clock, so that a slow machine costs no virtual time.
 */
export function startCommand(
  words: readonly string[],
  terminal: Terminal,
): Promise<CliRun> & { readonly loaded: Promise<unknown> } {
  const connected = latch();
  const connect = (): Connection => (connected.open(), terminal.connect());
  const running = loadCommands(words, verbWorldOf({ ...terminal, connect })).then((commands) =>
    run(words, commands, { cwd: terminal.cwd ?? "/" }),
  );
  return Object.assign(running, { loaded: Promise.race([connected.opened, running]) });
}
