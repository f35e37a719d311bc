// The process as the verbs meet it: a client over gRPC for the servers that local-cluster.ts
// finds, Ctrl-C, files and the standard input. gRPC is loaded when a verb connects, not before:
// every command line reads this file.
import { createInterface } from "node:readline";
import { startTimer } from "../common/base/time/long-timer.ts";
import type { Logger } from "../directory/replica/ports.ts";
import type { CliContext } from "./context.ts";
import { checkCredentials, tlsOptionsOf } from "./flags/credentials.ts";
import { readInput } from "./verbs/import/read-input.ts";
import { findEndpoints } from "./local-cluster.ts";
import { StopSignals, signalExitCode } from "./process/stop-signals.ts";
import type { Connection, Interrupt, VerbWorld } from "./verb-world.ts";

export const PROCESS_WORLD: VerbWorld = {
  connect,
  catchInterrupt,
  readInput,
  ask,
  wallNow: () => new Date(),
  sleep: (ms) =>
    new Promise((resolve) => {
      startTimer(ms, resolve);
    }),
};

async function connect(context: CliContext): Promise<Connection> {
  const given = findEndpoints(context);
  const tls = tlsOptionsOf(context);
  if (tls !== undefined) await checkCredentials(tls);
  const { openConnection } = await import("./process/open-connection.ts");
  return openConnection(given, tls, context.options.timeoutMs);
}

async function ask(question: string): Promise<string | undefined> {
  const { stderr, stdin } = process;
  if (!stdin.isTTY || !stderr.isTTY) return undefined;
  stderr.write(question);
  // The terminal edits the line itself, so Ctrl-C ends the process as usual.
  const lines = createInterface({ input: stdin, terminal: false });
  const answer = await new Promise<string>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""));
  });
  lines.close();
  return answer;
}

function catchInterrupt(serviceLog?: Pick<Logger, "warn">): Interrupt {
  const controller = new AbortController();
  const signals = new StopSignals(serviceLog);
  void signals.first.then(() => controller.abort());
  signals.onRepeated((signal) => process.exit(signalExitCode(signal)));
  return { signal: controller.signal, dispose: () => signals.dispose() };
}
