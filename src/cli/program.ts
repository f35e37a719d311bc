// The command line program: global options, the verbs of the command table, and what happens to
// everything that goes wrong. It knows no process, so that tests run it whole.
import { styleText } from "node:util";
import { Command, CommanderError, Option } from "commander";
import { printableLine, printableLines } from "../common/base/text/printable.ts";
import { EXIT } from "../common/wire/errors.ts";
import { parseWaitMs, parseEndpoints } from "./flags/arguments.ts";
import {
  type Answer,
  type CliContext,
  type CommandModule,
  type CredentialFlags,
  type GlobalOptions,
  type TextSink,
  toJsonText,
} from "./context.ts";
import {
  failureJson,
  failureLine,
  failureOf,
  usageError,
  type Failure,
} from "./messages/failure.ts";
import { addExamples, commandPath, commandWords, HELP_STYLE } from "./messages/help.ts";
import { warnOfRepeatedFlags } from "./flags/repeated-flags.ts";
import { maskPasswords } from "../common/base/text/passwords.ts";

/** The styles that the CLI uses: bold, red, green, yellow, and their ends. None can hide text. */
const OWN_STYLE = new RegExp(`(${String.fromCodePoint(0x1b)}\\[(?:1|22|31|32|33|39)m)`);

const NO_VALUES = "Cadastre stores who owns each key range, not values";
const BY_NODES = "storage nodes renew their own leases";

/** The longest match wins: "member list" before "member". */
const HINTS: ReadonlyMap<string, string> = new Map([
  ["member", "use `cadastre cluster members`, or see `cadastre cluster --help`"],
  ["member list", "use `cadastre cluster members`"],
  ["member add", "use `cadastre cluster add`"],
  ["member promote", "use `cadastre cluster promote`"],
  ["member remove", "use `cadastre cluster remove`"],
  ["members", "use `cadastre cluster members`"],
  ["move-leader", "use `cadastre cluster transfer-leader`"],
  ["endpoint", "use `cadastre status`"],
  ["health", "use `cadastre status`"],
  ["cluster-health", "use `cadastre status`"],
  ["alarm", "use `cadastre status`"],
  ["get", `${NO_VALUES}; \`cadastre route KEY\` shows a key's owner`],
  ["put", `${NO_VALUES}; \`cadastre grant\` assigns ranges to a node`],
  ["del", `${NO_VALUES}; see \`cadastre release\` and \`cadastre keyspace delete\``],
  ["txn", `${NO_VALUES}; \`cadastre grant\` assigns ranges to a node`],
  ["lease", `${BY_NODES}; see \`cadastre node list\` and \`cadastre range list\``],
  ["compaction", "servers compact their logs automatically"],
  ["defrag", "servers reclaim disk space automatically"],
]);

/** What a run of the program is given of the world. */
export interface CliWorld {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  readonly commands: readonly CommandModule[];
  /** Called before a service verb runs: from then on, failed output must not stop the process. */
  readonly onService?: () => void;
}

/** Verbs that others depend on while they run. What they print is a log, not their result. */
const SERVICE_VERBS: readonly string[] = [
  "serve",
  "router",
  "sidecar",
  "gateway",
  "dev",
  "node run",
  "demo node",
  "demo store",
];

const DEFAULT_TIMEOUT = "5s";

/** Runs one command line (without `node` and the script) and answers the exit code. */
export async function runCli(argv: readonly string[], world: CliWorld): Promise<number> {
  const run = new Run(world, argv);
  const program = createProgram(run, world);
  try {
    await program.parseAsync([...argv], { from: "user" });
    return run.exitCode;
  } catch (error) {
    if (error instanceof CommanderError && !isMistake(error)) return exitOfHelp(error);
    const failure = failureOf(
      error instanceof CommanderError ? mistakeOf(error, program, argv) : error,
    );
    report(failure, error, run);
    return failure.exit;
  }
}

/** Exported so that completions and documentation tests can walk the verbs. */
export function createProgram(context: CliContext, world: CliWorld): Command {
  const program = new Command("cadastre")
    .description("A replicated directory of who owns which key range.")
    .exitOverride()
    .configureOutput({
      writeOut: (text) => world.stdout.write(text),
      writeErr: (text) => world.stderr.write(text),
      // Mistakes are printed once, in our own form.
      outputError: () => undefined,
      getOutHasColors: () => colorOf(world, true),
      getErrHasColors: () => colorOf(world, true),
      ...(world.stdout.columns === undefined ? {} : { getOutHelpWidth: () => columnsOf(world) }),
    })
    .configureHelp(HELP_STYLE)
    .addOption(
      new Option("-o, --output <format>", "output format")
        .choices(["table", "json"])
        .default("table"),
    )
    .addOption(
      new Option(
        "--endpoints <list>",
        "servers: host:port,... or srv:NAME (default: CADASTRE_ENDPOINTS, or the local cluster)",
      ).argParser(parseEndpoints),
    )
    .addOption(
      new Option("--timeout <duration>", "how long to wait for a response, such as 500ms or 5s")
        .argParser(parseWaitMs)
        .default(parseWaitMs(DEFAULT_TIMEOUT), DEFAULT_TIMEOUT),
    )
    .option("--credentials <file>", "use TLS with this NAME.creds (default: CADASTRE_CREDENTIALS)")
    .option("--tls-ca <file>", "use TLS and trust this CA (default: CADASTRE_TLS_CA)")
    .option("--tls-cert <file>", "certificate to identify with (default: CADASTRE_TLS_CERT)")
    .option("--tls-key <file>", "the certificate's key (default: CADASTRE_TLS_KEY)")
    .option("--tls-mode <mode>", "accept, prefer or require (default: CADASTRE_TLS_MODE)")
    .option("--token-file <file>", "bearer token to identify with (default: CADASTRE_TOKEN_FILE)")
    .option(
      "--no-color",
      "disable color (also disabled by NO_COLOR, or when not writing to a terminal)",
    );
  addExamples(program, [
    { run: "npx cadastre dev", does: "start three servers on this machine" },
    { run: "npx cadastre status", does: "show leaders and cluster health" },
    { run: "npx cadastre keyspace list", does: "list the keyspaces" },
  ]);
  for (const command of world.commands) command.register(program, context);
  program.hook("preAction", (_program, verb) => {
    if (isService(verb)) world.onService?.();
    if (context instanceof Run) context.begin(program.opts());
  });
  warnOfRepeatedFlags(program, context, isService);
  return program;
}

function isService(verb: Command): boolean {
  return SERVICE_VERBS.includes(verbName(verb));
}

/** The words after `cadastre`: "node run". */
function verbName(verb: Command): string {
  const parent = verb.parent;
  return parent?.parent ? `${verbName(parent)} ${verb.name()}` : verb.name();
}

interface RawOptions extends CredentialFlags {
  readonly output?: "table" | "json";
  readonly endpoints?: readonly string[];
  readonly timeout?: number;
  readonly color?: boolean;
}

/** The context of one run. */
class Run implements CliContext {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  readonly argv: readonly string[];
  readonly #world: CliWorld;
  #options: GlobalOptions;
  #exitCode = 0;

  constructor(world: CliWorld, argv: readonly string[]) {
    this.#world = world;
    this.stdout = printableSink(
      world.stdout,
      () => this.#options.color,
      () => this.#options.output === "json",
    );
    this.stderr = printableSink(world.stderr, () => this.#options.color);
    this.env = world.env;
    this.cwd = world.cwd;
    this.argv = argv;
    // Good enough for a mistake that keeps the command line from being parsed.
    this.#options = {
      output: asksForJson(argv) ? "json" : "table",
      endpoints: undefined,
      timeoutMs: parseWaitMs(DEFAULT_TIMEOUT),
      color: colorOf(world, !argv.includes("--no-color")),
    };
  }

  get options(): GlobalOptions {
    return this.#options;
  }

  get exitCode(): number {
    return this.#exitCode;
  }

  begin(raw: RawOptions): void {
    this.#options = {
      output: raw.output ?? "table",
      endpoints: raw.endpoints,
      credentials: raw.credentials,
      tlsCa: raw.tlsCa,
      tlsCert: raw.tlsCert,
      tlsKey: raw.tlsKey,
      tlsMode: raw.tlsMode,
      tokenFile: raw.tokenFile,
      timeoutMs: raw.timeout ?? parseWaitMs(DEFAULT_TIMEOUT),
      color: colorOf(this.#world, raw.color !== false),
    };
  }

  print(answer: Answer): void {
    const text = this.#options.output === "json" ? toJsonText(answer.json()) : answer.text();
    this.stdout.write(`${text}\n`);
  }

  note(line: string): void {
    if (this.#options.output !== "json") this.stderr.write(`${printableLine(line)}\n`);
  }

  showProgress(line: string): void {
    const { stderr } = this.#world;
    if (stderr.columns === undefined || this.#options.output === "json") return;
    stderr.write(
      `\r${printableLine(maskPasswords(line)).slice(0, Math.max(20, stderr.columns - 1))}\u001b[K`,
    );
  }

  setExitCode(exit: number): void {
    this.#exitCode = exit;
  }
}

function report(failure: Failure, error: unknown, context: CliContext): void {
  const { output, color } = context.options;
  if (output === "json") {
    context.stderr.write(`${failureJson(failure)}\n`);
  } else {
    const line = failureLine(failure);
    context.stderr.write(`${color ? styleText("red", line, { validateStream: false }) : line}\n`);
  }
  const trace = context.env["CADASTRE_DEBUG"] ?? "";
  if (trace !== "" && error instanceof Error) context.stderr.write(`${error.stack ?? ""}\n`);
}

// ---- Commander's own findings.

/** Help and version end the parsing with an exception, too. */
function isMistake(error: CommanderError): boolean {
  return !["commander.help", "commander.helpDisplayed", "commander.version"].includes(error.code);
}

/** Help that nobody asked for, because the verb is missing, is a mistake in the command line. */
function exitOfHelp(error: CommanderError): number {
  return error.code === "commander.help" && error.exitCode !== 0 ? EXIT.usage : 0;
}

/** What somebody gave may be a whole file. */
const LONG_QUOTE = /'([^']{60})[^']{20,}'/g;

function mistakeOf(error: CommanderError, program: Command, argv: readonly string[]): unknown {
  const message = error.message.replace(/^error: /, "").replaceAll(LONG_QUOTE, "'$1...'");
  const [first = "", suggestion] = message.split("\n");
  const nearMiss = suggestion?.replace(/^\((.*)\)$/, "$1");
  const help = `see \`${commandPath(program, argv)} --help\``;
  const hint = error.code === "commander.unknownCommand" ? etcdHint(commandWords(argv)) : undefined;
  return usageError(first, hint ?? nearMiss ?? help);
}

function asksForJson(argv: readonly string[]): boolean {
  return argv.some((argument, index) => {
    if (["-ojson", "-o=json", "--output=json"].includes(argument)) return true;
    return argument === "json" && ["-o", "--output"].includes(argv[index - 1] ?? "");
  });
}

function colorOf(world: CliWorld, wanted: boolean): boolean {
  const noColor = world.env["NO_COLOR"] ?? "";
  return wanted && noColor === "" && world.stdout.columns !== undefined;
}

function columnsOf(world: CliWorld): number {
  return Math.min(world.stdout.columns ?? 80, 100);
}

// Hints for people who type etcdctl commands: each names the closest Cadastre command. They are
// hints and not aliases, because the arguments and the output differ.

/** `words` are the command words as typed. undefined if they are not a known etcdctl command. */
function etcdHint(words: readonly string[]): string | undefined {
  return HINTS.get(words.slice(0, 2).join(" ")) ?? HINTS.get(words[0] ?? "");
}

// The last step of all terminal output: control characters are escaped and the passwords of URLs
// are masked, whichever verb wrote them. A sink cannot tell a verb's line feeds from a user's, so
// tables, notes and failures escape those themselves, and so must any other line that holds free
// text (`printableLine`).

/** While `isData` is true, the text is a JSON answer, whose keys and labels must stay exact. */
export function printableSink(
  sink: TextSink,
  hasColor: () => boolean,
  isData: () => boolean = () => false,
): TextSink {
  return {
    write: (given) => {
      const text = isData() ? given : maskPasswords(given);
      // Splitting by a capturing pattern puts the styles at the odd indexes.
      const parts = hasColor() ? text.split(OWN_STYLE) : [text];
      sink.write(parts.map((part, at) => (at % 2 === 1 ? part : printableLines(part))).join(""));
    },
    get columns() {
      return sink.columns;
    },
  };
}
