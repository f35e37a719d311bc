// `cadastre certs`: a simple certificate authority. The X.509 library is loaded only when a verb
// runs.
import { isIP } from "node:net";
import path from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  type Identity,
  identityToUri,
  type Role,
  ROLES,
  toIdentity,
} from "../../../common/tls/identity.ts";
import { parseDurationMs } from "../../flags/arguments.ts";
import type { Issued, IssueOptions } from "./folder.ts";
import type { CliContext, CommandModule, JsonValue } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";

const DAY_MS = 86_400_000;
const VALID_DAYS_MAX = 3_650;
const HOSTS_MAX = 64;
const HOST_NAME = /^(?:\*\.)?[a-z\d_](?:[\w.-]{0,250}[a-z\d])?$/i;
/** The roles whose holders listen for connections. */
const LISTENERS: readonly Role[] = ["peer", "router", "node"];

interface InitFlags {
  readonly dir: string;
  readonly servers?: readonly string[];
  readonly nodes?: readonly string[];
}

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
    const certs = program.command("certs").description("Create the credentials of a cluster.");
    const init = certs
      .command("init")
      .description(
        "Create an authority, and credentials for an admin, a reader, servers and nodes.",
      )
      .requiredOption("--dir <dir>", "folder for the PEM files")
      .option("--servers <hosts>", "the host of server 1, 2 and so on; repeatable", addWords)
      .option("--nodes <ids>", "ids of storage nodes; repeatable", addWords)
      .action((flags: InitFlags) => runInit(flags, context));
    const issue = certs
      .command("issue")
      .description("Issue NAME.creds, and its parts NAME.pem and NAME-key.pem.")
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
    addExamples(init, [
      first,
      {
        run: "npx cadastre certs init --dir certs --servers s1.lan,s2.lan,s3.lan --nodes n1",
        does: "for three servers and a node",
      },
    ]);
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

async function runInit(
  { dir, nodes = [], servers = [] }: InitFlags,
  context: CliContext,
): Promise<void> {
  const { initFolder, LOOPBACK_HOSTS, pathsOf } = await import("./folder.ts");
  checkHosts(servers, "peer", "--servers");
  const wanted: readonly IssueOptions[] = [
    ...servers.map((host, at) => ({
      name: `server-${at + 1}`,
      identity: identityOf("peer", String(at + 1)),
      hosts: [...new Set([host, ...LOOPBACK_HOSTS])],
    })),
    ...nodes.map((name) => ({ name, identity: identityOf("node", name), hosts: LOOPBACK_HOSTS })),
  ];
  // Some file systems ignore letter case.
  const names = ["admin", "reader", ...wanted.map(({ name }) => name)].map((one) =>
    one.toLowerCase(),
  );
  const bad = names.find((name, at) => !isFileName(name) || names.indexOf(name) < at);
  if (bad !== undefined) {
    throw usageError(
      `--nodes: "${bad}" is repeated, or cannot name a file here`,
      "leave it out, and use `certs issue NAME --role node --id ID` for that node",
    );
  }
  const folder = path.resolve(context.cwd, dir);
  const issued = await initFolder(folder, wanted);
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
  const identity = identityOf(role, id, flags.keyspace);
  if (host !== undefined) checkHosts(host, role, "--host");
  const { issueInto, LOOPBACK_HOSTS } = await import("./folder.ts");
  const issued = await issueInto(path.resolve(context.cwd, flags.dir), {
    name,
    identity,
    hosts: host ?? (LISTENERS.includes(role) ? LOOPBACK_HOSTS : []),
    validForMs: flags.validFor,
    replaces: flags.yes,
  });
  context.print({ json: () => issuedJson(issued), text: () => issuedText(issued) });
}

function identityOf(role: Role, id: string, keyspaces?: readonly string[]): Identity {
  const identity = toIdentity(role, id, keyspaces);
  if (identity.ok) return identity.value;
  throw usageError(identity.error, "see `cadastre certs issue --help`");
}

function checkHosts(hosts: readonly string[], role: Role, flag: string): void {
  // A gateway is a reader that listens.
  if (role !== "reader" && !LISTENERS.includes(role))
    throw usageError(`the role ${role} takes no --host`, "omit it");
  if (hosts.length > HOSTS_MAX) throw usageError(`${flag}: at most ${HOSTS_MAX} are allowed`);
  const bad = hosts.find((host) => isIP(host) === 0 && !HOST_NAME.test(host));
  if (bad === undefined) return;
  throw usageError(`${flag}: "${bad}" is no DNS name or IP address`, "give it without a port");
}

function issuedJson({ cert, key, credentials, identity, hosts, expires }: Issued): JsonValue {
  const { role, name, keyspaces = null } = identity;
  return { cert, key, credentials, role, name, keyspaces, hosts, expires: expires.toISOString() };
}

function issuedText({ cert, credentials, identity, expires }: Issued): string {
  const files = `${cert} and ${path.basename(credentials)}`;
  return `issued ${files} for ${identityToUri(identity)}, valid until ${expires.toISOString()}`;
}

/** `ca` and `NAME-key` would overwrite the authority or another certificate's key. */
function isFileName(text: string): boolean {
  return /^\w[\w.-]{0,127}$/.test(text) && !/^ca$|-key$/i.test(text);
}

function parseName(text: string): string {
  if (isFileName(text)) return text;
  throw new InvalidArgumentError("Give letters, digits and _.- but not ca or a name ending -key.");
}

function addWords(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(",").map((word) => word.trim())];
}

function parseLife(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= 1_000 && ms <= VALID_DAYS_MAX * DAY_MS) return ms;
  throw new InvalidArgumentError(`Give a lifetime from 1s to ${VALID_DAYS_MAX}d.`);
}
