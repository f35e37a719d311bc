// The entry point that the binary loads: it lends the process's streams to the program and
// answers the exit code. It also decides what a failed write means. A service drops the text and
// keeps running. Any other verb ends when its standard output fails: quietly if the reader went
// away (`cadastre ... | head`), otherwise with an error. A failed standard error ends nothing.
import { standardOutput } from "../directory/server/process/background-output.ts";
import { within } from "../directory/server/transport/system.ts";
import { EXIT } from "../common/wire/errors.ts";
import { loadCommands } from "./command-loaders.ts";
import type { TextSink } from "./context.ts";
import { releaseClosedTerminalAtExit } from "./process/terminal.ts";
import { runCli } from "./program.ts";

/** How long a service that has stopped waits for a slow reader of its last lines. */
const LAST_LINES_MS = 1_000;

/** Runs one command line, without `node` and the script, and answers the exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  releaseClosedTerminalAtExit();
  let isService = false;
  const sinkOf = (stream: typeof process.stdout | typeof process.stderr): TextSink => ({
    write: (text) => void (isService ? standardOutput(stream.fd) : stream).write(text),
    get columns() {
      return stream.isTTY ? stream.columns : undefined;
    },
  });
  process.stderr.on("error", () => {});
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (!isService) endWithoutOutput(error);
  });
  const exitCode = await runCli(argv, {
    stdout: sinkOf(process.stdout),
    stderr: sinkOf(process.stderr),
    env: process.env,
    cwd: process.cwd(),
    commands: await loadCommands(argv),
    onService: () => {
      isService = true;
    },
  });
  if (isService) {
    // `serve` may force its exit while this waits.
    process.exitCode = exitCode;
    await within(LAST_LINES_MS, lastLines());
  }
  return exitCode;
}

async function lastLines(): Promise<void> {
  await standardOutput(1).drained();
  await standardOutput(2).drained();
}

function endWithoutOutput(error: NodeJS.ErrnoException): never {
  if (error.code === "EPIPE") process.exit(process.exitCode ?? 0);
  const cause = `cannot write to standard output (${error.code ?? error.message})`;
  process.stderr.write(`cadastre: ${cause}. Check the file or device that it goes to.\n`);
  process.exit(EXIT.failed);
}
