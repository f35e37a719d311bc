// A server or router that admits callers without TLS listens beyond loopback only with the
// operator's consent, --insecure (decision 0138). Nothing is written or bound before the check.
import { commandLine } from "../../common/base/text/command-line.ts";
import { loopbackBinding, type Resolve } from "../../common/tls/loopback.ts";
import { acceptsPlain } from "../../common/tls/mode.ts";
import { KINDS } from "../../directory/server/config/complete.ts";
import type { LoadedConfig } from "../../directory/server/config/load.ts";
import { type ServerConfig, splitAddress } from "../../directory/server/config/schema.ts";
import type { SecuritySettings } from "../../directory/server/config/security.ts";
import { type CliError, usageError } from "../messages/failure.ts";

const STEPS = "docs/operate/secure.md#turn-tls-on-in-a-running-cluster";

/** The configuration with the addresses to bind, and with what the server states about them. */
export async function checkServerConsent(
  { config, warnings }: LoadedConfig,
  resolve?: Resolve,
): Promise<LoadedConfig> {
  const { insecure, listen, security } = config;
  const isPlain = admitsPlain(security);
  if (insecure === true) {
    return { config: isPlain ? { ...config, exposure: "open" } : config, warnings };
  }
  const bound = await Promise.all(KINDS.map((kind) => loopbackBinding(listen[kind], resolve)));
  const [grpc, peer, http] = bound;
  if (grpc !== undefined && peer !== undefined && http !== undefined) {
    return { config: { ...config, listen: { grpc, peer, http }, exposure: "loopback" }, warnings };
  }
  if (!isPlain) return { config, warnings };
  const open = KINDS.filter((_, at) => bound[at] === undefined);
  const ports = open.map((kind) => `listen.${kind} ${listen[kind]}`).join(", ");
  throw refusal(`${ports}: anybody could read or delete all data`, security, serverSteps(config));
}

/** The address to bind for one of a router's ports, which `flag` names. */
export async function checkRouterConsent(
  flag: string,
  address: string,
  {
    insecure,
    security,
  }: { readonly insecure: boolean; readonly security?: SecuritySettings | undefined },
): Promise<string> {
  if (insecure || !admitsPlain(security)) return address;
  const bound = await loopbackBinding(address);
  if (bound !== undefined) return bound;
  const issue = "`cadastre certs issue router --dir certs --role router --host HOST`";
  const steps = `run ${issue} with the cluster's CA, and add \`--credentials certs/router.creds\``;
  throw refusal(`${flag} ${address}: anybody could read the map`, security, steps);
}

function admitsPlain(security: SecuritySettings | undefined): boolean {
  return security === undefined || acceptsPlain(security.tls);
}

function refusal(harm: string, security: SecuritySettings | undefined, steps: string): CliError {
  const why = security === undefined ? "TLS is off" : `tls.mode is ${security.tls.mode}`;
  const close = security === undefined ? steps : "set tls.mode to require";
  return usageError(
    `${harm}, because ${why} and the address is not loopback`,
    `to require TLS, ${close} (a running cluster follows ${STEPS}); or, on a network that you ` +
      "trust, add --insecure or set CADASTRE_INSECURE=1",
  );
}

/** `certs init --servers` numbers the servers from 1, and gives each one host. */
function serverSteps({ cluster, server }: ServerConfig): string {
  const hosts = new Map(
    cluster.servers.map((one) => {
      const listed = KINDS.map((kind) => splitAddress(one[kind]).host.replace(/^[0.:]+$/, "HOST"));
      return [one.id, [...new Set(listed)]];
    }),
  );
  const name = `server-${server.id}`;
  const isSimple = [...hosts].every(([id, own], at) => id === at + 1 && own.length === 1);
  const init = { dir: "certs", servers: [...hosts.values()].join() };
  const issue = { dir: "certs", role: "peer", host: hosts.get(server.id)?.join() ?? "HOST" };
  const run =
    isSimple && !cluster.join
      ? `\`${commandLine("certs init", [], init)}\` once for the cluster`
      : `\`cadastre certs init --dir certs\` once for the cluster and then ` +
        `\`${commandLine("certs issue", [name], issue)}\``;
  return `run ${run}, and add \`--credentials certs/${name}.creds\``;
}
