// `cadastre certs`: a development certificate authority. The X.509 library is loaded only when a
// verb runs.
import { isIP } from "node:net";
import path from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { identityToUri, type Role, ROLES, toIdentity } from "../../../common/tls/identity.ts";
import { parseDurationMs } from "../../flags/arguments.ts";
import type { Issued } from "./folder.ts";
import type { CliContext, CommandModule, JsonValue } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";

const DAY_MS = 86_400_000;
const VALID_DAYS_MAX = 3_650;
const HOSTS_MAX = 64;
const HOST_NAME = /^(?:\*\.)?[a-z\d_](?:[\w.-]{0,250}[a-z\d])?$/i;
/** The roles whose holders listen for connections. */
const LISTENERS: readonly Role[] = ["peer", "router", "node"];

interface IssueFlags {
  readonly dir: string;
  readonly role: Role;
  readonly id?: string;
  readonly keyspace?: readonly string[];
  readonly host?: readonly string[];
  readonly validFor?: number;
  readonly yes?: boolean;
}

export const certsCommand: CommandModule = {
  register(program: Command, context: CliContext): void {
    const certs = program.command("certs").description("Create certificates for development.");
    const init = certs
      .command("init")
      .description("Create a certificate authority, and certificates for an admin and a reader.")
      .requiredOption("--dir <dir>", "folder for the PEM files")
      .action(({ dir }: { readonly dir: string }) => runInit(dir, context));
    const issue = certs
      .command("issue")
      .description("Issue NAME.pem and NAME-key.pem from the folder's authority.")
      .argument("<name>", "name of the files, and of the identity unless --id is given", parseName)
      .requiredOption("--dir <dir>", "folder that `certs init` created")
      .addOption(new Option("--role <role>", "role").choices(ROLES).makeOptionMandatory())
      .option("--id <id>", "server id of a peer (default: N of server-N), or id of a storage node")
      .option("--keyspace <names>", "limit the role to these keyspaces; repeatable", addWords)
      .option(
        "--host <hosts>",
        "DNS names and IP addresses; repeatable (default for a peer, router or node: loopback)",
        addWords,
      )
      .option("--valid-for <duration>", "lifetime, such as 90d or 12h (default: 365d)", parseLife)
      .option("--yes", "replace the files if they exist")
      .action((name: string, flags: IssueFlags) => runIssue(name, flags, context));
    const first = { run: "npx cadastre certs init --dir certs", does: "create an authority" };
    addExamples(certs, [first]);
    addExamples(init, [first]);
    addExamples(issue, [
      {
        run: "npx cadastre certs issue n1 --dir certs --role node --keyspace demo",
        does: "for storage node n1, in one keyspace",
      },
      {
        run: "npx cadastre certs issue server-2 --dir certs --role peer --host s2.internal",
        does: "for server 2",
      },
    ]);
  },
};

async function runInit(dir: string, context: CliContext): Promise<void> {
  const { initFolder, pathsOf } = await import("./folder.ts");
  const folder = path.resolve(context.cwd, dir);
  const issued = await initFolder(folder);
  const ca = pathsOf(folder, "ca");
  context.print({
    json: () => ({ ca: ca.cert, caKey: ca.key, certificates: issued.map(issuedJson) }),
    text: () =>
      [`created ${ca.cert}; its key can issue any role`, ...issued.map(issuedText)].join("\n"),
  });
}

async function runIssue(name: string, flags: IssueFlags, context: CliContext): Promise<void> {
  const { role, host } = flags;
  const id = flags.id ?? (role === "peer" ? name.replace(/^server-/, "") : name);
  const identity = toIdentity(role, id, flags.keyspace);
  if (!identity.ok) throw usageError(identity.error, "see `cadastre certs issue --help`");
  if (host !== undefined) checkHosts(host, role);
  const { issueInto, LOOPBACK_HOSTS } = await import("./folder.ts");
  const issued = await issueInto(path.resolve(context.cwd, flags.dir), {
    name,
    identity: identity.value,
    hosts: host ?? (LISTENERS.includes(role) ? LOOPBACK_HOSTS : []),
    validForMs: flags.validFor,
    replaces: flags.yes,
  });
  context.print({ json: () => issuedJson(issued), text: () => issuedText(issued) });
}

function checkHosts(hosts: readonly string[], role: Role): void {
  // A gateway is a reader that listens.
  if (role !== "reader" && !LISTENERS.includes(role))
    throw usageError(`the role ${role} takes no --host`, "omit it");
  if (hosts.length > HOSTS_MAX) throw usageError(`--host: at most ${HOSTS_MAX} are allowed`);
  const bad = hosts.find((host) => isIP(host) === 0 && !HOST_NAME.test(host));
  if (bad === undefined) return;
  throw usageError(`--host: "${bad}" is no DNS name or IP address`, "give it without a port");
}

function issuedJson({ cert, key, identity, hosts, expires }: Issued): JsonValue {
  const { role, name, keyspaces = null } = identity;
  return { cert, key, role, name, keyspaces, hosts, expires: expires.toISOString() };
}

function issuedText({ cert, identity, expires }: Issued): string {
  return `issued ${cert} for ${identityToUri(identity)}, valid until ${expires.toISOString()}`;
}

/** `ca` and `NAME-key` would overwrite the authority or another certificate's key. */
function parseName(text: string): string {
  if (/^\w[\w.-]{0,127}$/.test(text) && !/^ca$|-key$/i.test(text)) return text;
  throw new InvalidArgumentError("Give letters, digits and _.- but not ca or a name ending -key.");
}

function addWords(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(",").map((word) => word.trim())];
}

function parseLife(text: string): number {
  const ms = /^\d+d$/.test(text) ? Number(text.slice(0, -1)) * DAY_MS : parseDurationMs(text);
  if (ms >= 1_000 && ms <= VALID_DAYS_MAX * DAY_MS) return ms;
  throw new InvalidArgumentError(`Give a lifetime from 1s to ${VALID_DAYS_MAX}d.`);
}
