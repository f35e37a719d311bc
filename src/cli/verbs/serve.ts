// `cadastre serve`: one server in this process, configured by flags, environment and a file. The
// flags come from the table of settings; the server itself is loaded only when it is started.
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { expandHome, variableOf } from "../../directory/server/config/expand.ts";
import { SETTINGS } from "../../directory/server/config/settings.ts";
import type { LoadedConfig } from "../../directory/server/config/load.ts";
import type { HostNetwork } from "../../directory/server/config/own-name.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { usageError } from "../messages/failure.ts";
import { addExamples, GLOBAL_VALUE_FLAGS } from "../messages/help.ts";

const PROBLEMS_SHOWN = 20;
const PROBLEM_CHARS_MAX = 400;

export const serveCommand: CommandModule = {
  register(program: Command, context: CliContext): void {
    const command = program
      .command("serve")
      .description("Run one server in this process, until SIGTERM or Ctrl-C.");
    addConfigOptions(command);
    addExamples(command, [
      { run: "npx cadastre serve --config server-1.yaml", does: "configure from a file" },
      {
        run: "npx cadastre serve --config server-1.yaml --log pretty",
        does: "human-readable logs",
      },
    ]);
    command.action(async () => {
      const { runServeProcess } = await import("../process/serve-process.ts");
      const options = command.optsWithGlobals<ServeOptions>();
      const given = await checkOwnName(await loadServeConfig(options, context));
      const loaded = await checkConsent(given);
      const { startServer } = await import("../../directory/server/process/process.ts");
      await runServeProcess({ context, loaded, startServer });
    });
  },
};

export function addConfigOptions(command: Command): Command {
  command.option("--config <file>", "YAML configuration file (default: CADASTRE_CONFIG)");
  for (const { flag, help, kind, variable } of SETTINGS) {
    // The TLS flags are global options.
    if (flag === undefined || GLOBAL_VALUE_FLAGS.includes(`--${flag}`)) continue;
    command.option(
      kind === "switch" ? `--${flag}` : `--${flag} <value>`,
      `${help} (else ${variable})`,
    );
  }
  return command;
}

export type ServeOptions = Readonly<Record<string, string | true | undefined>>;

export async function loadServeConfig(
  options: ServeOptions,
  context: CliContext,
): Promise<LoadedConfig> {
  const { loadConfig } = await import("../../directory/server/config/load.ts");
  const { markerOf } = await import("../../directory/storage/data-dir.ts");
  const fileName = options["config"]?.toString() ?? variableOf(context.env, "CADASTRE_CONFIG");
  const file = fileName === undefined ? undefined : await readConfig(fileName, context);
  const flags: Record<string, string | undefined> = {};
  for (const { flag } of SETTINGS) {
    if (flag !== undefined) flags[flag] = options[camelCase(flag)]?.toString();
  }
  const loaded = loadConfig({
    ...(file === undefined ? {} : { file }),
    env: context.env,
    flags,
    exists: existsSync,
    holdsStore: (dataDir) => existsSync(markerOf(dataDir)),
  });
  if (loaded.ok) return loaded.value;
  const where = file === undefined ? "configuration" : file.name;
  const shown = loaded.error.slice(0, PROBLEMS_SHOWN).map(clipped);
  const more = loaded.error.length - shown.length;
  throw usageError(`${where}: ${shown.join("; ")}${more > 0 ? `; and ${more} more` : ""}`);
}

/** Refuses a server that would be open to the network without TLS and without the consent. */
export async function checkConsent(loaded: LoadedConfig): Promise<LoadedConfig> {
  return (await import("../flags/consent.ts")).checkServerConsent(loaded);
}

/** A server that has run before may be reached through a tunnel, so it only gets a warning. */
export async function checkOwnName(
  { config, warnings }: LoadedConfig,
  network?: HostNetwork,
): Promise<LoadedConfig> {
  const { ownNameProblem } = await import("../../directory/server/config/own-name.ts");
  const { markerOf } = await import("../../directory/storage/data-dir.ts");
  const problem = await ownNameProblem(config, network);
  if (problem === undefined) return { config, warnings };
  if (!existsSync(markerOf(config.server.dataDir))) throw usageError(problem);
  return { config, warnings: [...new Set([problem, ...warnings])] };
}

/** A problem quotes the key or value, which may be as long as the file. */
function clipped(problem: string): string {
  return problem.length > PROBLEM_CHARS_MAX ? `${problem.slice(0, PROBLEM_CHARS_MAX)}...` : problem;
}

async function readConfig(
  given: string,
  context: CliContext,
): Promise<{ name: string; text: string }> {
  const { readConfigFile } = await import("../../directory/server/config/config-file.ts");
  const expanded = expandHome(given, context.env);
  const name = expanded.ok && !existsSync(given) ? expanded.value : given;
  const text = await readConfigFile(name);
  if (!text.ok) throw usageError(text.error.message, text.error.remedy);
  return { name, text: text.value };
}

/** As commander names the values of options. */
function camelCase(flag: string): string {
  return flag.replaceAll(/-(.)/g, (_match, letter: string) => letter.toUpperCase());
}
