// `cadastre router`: a process between the directory and many clients. It holds one watch at the
// servers, and serves look-ups and watches from what that tells.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { RouterOptions } from "../../directory/router/process.ts";
import type { SecuritySettings } from "../../directory/server/config/security.ts";
import { parseAddress, parseDurationMs } from "../flags/arguments.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { tlsOptionsOf } from "../flags/credentials.ts";
import { CliError, usageError } from "../messages/failure.ts";
import { addExamples } from "../messages/help.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

/** A router confirms its copy twice a second: with less, one slow read would make it unready. */
const STALENESS_MS_MIN = 1_500;
/** Outlasts an election, and a silent server. */
const STALENESS_MS = 10_000;

interface RouterFlags {
  readonly listen: string;
  readonly http?: string;
  readonly allowedHosts?: string;
  readonly insecure?: boolean;
  readonly maxStaleness: number;
}

export function routerCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const router = program
        .command("router")
        .summary("Answer lookups and watches from a cache, to spare the servers.")
        .description(
          "Run a router, which serves lookups and watches from a cached copy of the map.",
        )
        .requiredOption("--listen <host:port>", "address to listen on for clients", parseAddress)
        .option("--http <host:port>", "address for /livez, /readyz and /metrics", parseAddress)
        .option("--allowed-hosts <names>", "host names for --http, besides its own and localhost")
        .option(
          "--insecure",
          "listen beyond loopback without requiring TLS (else CADASTRE_INSECURE)",
        )
        .addOption(
          new Option(
            "--max-staleness <duration>",
            "report not ready when the copy is older than this",
          )
            .argParser(parseStalenessMs)
            .default(STALENESS_MS, "10s"),
        )
        .action((flags: RouterFlags) => serve(world, context, flags));
      addExamples(router, [
        { run: "npx cadastre router --listen 127.0.0.1:7700", does: "for the local cluster" },
        {
          run: "npx cadastre router --listen 127.0.0.1:7701 --endpoints 127.0.0.1:7700",
          does: "with another router as its upstream",
        },
      ]);
    },
  };
}

function parseStalenessMs(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= STALENESS_MS_MIN) return ms;
  throw new InvalidArgumentError("Give 1.5s or more: the copy is confirmed twice a second.");
}

async function serve(world: VerbWorld, context: CliContext, flags: RouterFlags): Promise<void> {
  const { maxStaleness: maxStalenessMs } = flags;
  const { runRouter } = await import("../../directory/router/process.ts");
  const { createServerLog } = await import("../../directory/server/process/logging.ts");
  const { loadHttp, loadLimits } = await import("../../directory/server/config/load.ts");
  const { tlsFilesOf } = await import("../../common/tls/tls-files.ts");
  const limits = loadLimits(context.env);
  if (!limits.ok) throw usageError(limits.error.join("; "));
  const hosts = loadHttp(context.env, flags.allowedHosts);
  if (!hosts.ok) throw usageError(hosts.error.join("; "));
  const format = context.options.output === "json" ? "json" : "pretty";
  const logger = createServerLog({ serverName: "router", level: "info", format });
  const securitySettings = await securitySettingsOf(context);
  const { listen, http, ownHosts } = await portsOf(context, flags, securitySettings);
  const { Security } = await import("../../directory/server/transport/auth/security.ts");
  const security =
    securitySettings && (await Security.open(securitySettings, { role: "router" }, logger));
  await withConnection(world, context, async ({ client, tls }) => {
    if (tls !== undefined) tlsFilesOf(tls).onDialFailed = security?.trust.files.onDialFailed;
    const interrupt = world.catchInterrupt(logger);
    try {
      const settings = { listen, http, ownHosts, maxStalenessMs, limits: limits.value, security };
      await runRouter({ ...settings, ...hosts.value, client, logger, signal: interrupt.signal });
    } catch (error) {
      const name = error instanceof Error ? error.name : undefined;
      if (name !== "BindError" && name !== "ListenError") throw error;
      const [flag, address] = name === "BindError" ? ["--listen", listen] : ["--http", http];
      const message = `cannot listen on ${address}: give ${flag} a free port of this machine`;
      throw new CliError({ message, cause: error });
    } finally {
      interrupt.dispose();
      security?.close();
    }
  });
}

/** A router uses one certificate both for its own ports and as a client of its upstream. */
async function securitySettingsOf(context: CliContext): Promise<SecuritySettings | undefined> {
  const { loadSecurity } = await import("../../directory/server/config/load.ts");
  const tls = tlsOptionsOf(context);
  const flags = {
    "tls-ca": tls?.ca,
    "tls-cert": tls?.cert,
    "tls-key": tls?.key,
    "tls-mode": tls?.mode,
  };
  const settings = loadSecurity({ env: context.env, flags });
  if (!settings.ok) throw usageError(settings.error.join("; "));
  return settings.value;
}

/** Refuses a port that would be open to the network without TLS and without the consent. */
async function portsOf(
  { env }: CliContext,
  { http, insecure, listen }: RouterFlags,
  security: SecuritySettings | undefined,
): Promise<Pick<RouterOptions, "http" | "listen" | "ownHosts">> {
  const { loadInsecure } = await import("../../directory/server/config/load.ts");
  const { splitAddress } = await import("../../directory/server/config/schema.ts");
  const { checkRouterConsent } = await import("../flags/consent.ts");
  const consent = loadInsecure(env, insecure === true);
  if (!consent.ok) throw usageError(consent.error.join("; "));
  const given = { insecure: consent.value, security };
  return {
    listen: await checkRouterConsent("--listen", listen, given),
    http: http === undefined ? undefined : await checkRouterConsent("--http", http, given),
    ownHosts: [listen, http ?? listen].map((address) => splitAddress(address).host),
  };
}
