// The folder of a development cluster: its marker, the data directories and the configuration
// files of its servers. Only a folder with the marker, or an empty one, is ever written to, and
// only what this file knows is ever deleted.
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { stringify } from "yaml";
import { CliError } from "../../messages/failure.ts";
import { CLUSTER_FILE } from "./cluster-file.ts";
import { numberOf, parseJson, textOf } from "../../json-fields.ts";
import { LOCK_FILE } from "./lock.ts";
import { serverAddresses } from "./ports.ts";
import { createPrivate, keepPrivate } from "../../../common/disk/private-directory.ts";
import { replaceFilesSync } from "../../../common/disk/replaceable.ts";
import {
  decodeServerList,
  SERVER_LIST_FILE,
} from "../../../directory/server/process/server-list-file.ts";

const MARKER_FILE = "dev-cluster.json";
const FORMAT = 1;
const OWN_NAMES = /^(s[1-9]\d?|s[1-9]\d?\.yaml)$/;
export const DEFAULT_BASE_PORT = 7400;
const DEFAULT_SERVERS = 3;
const CLUSTER_NAME = "dev";

export interface Marker {
  readonly format: number;
  readonly clusterId: string;
  readonly name: string;
  readonly basePort: number;
  readonly servers: number;
  /** Absent: one. */
  readonly shards?: number;
}

export type ServerTls = Readonly<Record<"ca" | "cert" | "key", string>>;

/** Makes the folder if it is new, and refuses one that belongs to something else. */
export function claimFolder(folder: string): void {
  try {
    createPrivate(folder);
  } catch (error) {
    throw new CliError({
      message: `cannot create the folder ${folder}: ${codeOf(error)}`,
      remedy: "give another one with --data-dir",
      cause: error,
    });
  }
  const names = readdirSync(folder);
  // A first start that was cut short may have left the marker's draft.
  const isUnused = names.every((name) => name === LOCK_FILE || name.startsWith(`${MARKER_FILE}.`));
  if (names.includes(MARKER_FILE) || isUnused) return keepPrivate(folder);
  throw new CliError({
    message: `${folder} is not the folder of a development cluster, and it is not empty`,
    remedy: "give another one with --data-dir",
  });
}

/** Deletes the data of the cluster, nothing else. The caller holds the lock. */
export function emptyFolder(folder: string): void {
  for (const name of readdirSync(folder)) {
    const isOwn = OWN_NAMES.test(name) || name === CLUSTER_FILE || name === MARKER_FILE;
    if (isOwn) rmSync(path.join(folder, name), { recursive: true, force: true });
  }
}

/** What the folder's cluster is, after the wishes were held against what is there already. */
export function settleMarker(
  folder: string,
  wishes: {
    readonly basePort: number | undefined;
    readonly servers: number | undefined;
    readonly shards?: number | undefined;
    readonly clusterId?: string | undefined;
  },
): Marker {
  const kept = readMarker(folder);
  if (kept !== undefined && wishes.servers !== undefined && wishes.servers !== kept.servers) {
    throw new CliError({
      message: `${folder} holds a cluster of ${kept.servers} servers, not ${wishes.servers}`,
      remedy: "omit --servers, or add --fresh to delete its data and start over",
    });
  }
  const shards = kept === undefined ? (wishes.shards ?? 1) : (kept.shards ?? 1);
  if (shards !== (wishes.shards ?? shards)) {
    throw new CliError({
      message: `${folder} holds a cluster with --shards ${shards}, not ${wishes.shards}`,
      remedy: "omit --shards, or add --fresh to delete its data and start over",
    });
  }
  const marker = {
    format: FORMAT,
    clusterId: kept?.clusterId ?? wishes.clusterId ?? randomBytes(16).toString("hex"),
    name: kept?.name ?? CLUSTER_NAME,
    basePort: wishes.basePort ?? kept?.basePort ?? DEFAULT_BASE_PORT,
    servers: wishes.servers ?? kept?.servers ?? DEFAULT_SERVERS,
    ...(shards > 1 && { shards }),
  };
  checkStoredPort(folder, marker.basePort);
  const text = `${JSON.stringify(marker, undefined, 2)}\n`;
  replaceFilesSync([{ file: path.join(folder, MARKER_FILE), text }]);
  return marker;
}

export function readMarker(folder: string): Marker | undefined {
  const file = path.join(folder, MARKER_FILE);
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    throw new CliError({ message: `cannot read ${file}: ${codeOf(error)}`, cause: error });
  }
  const marker = markerOf(parseJson(text));
  if (marker !== undefined) return marker;
  throw new CliError({
    message: `${file} is not valid`,
    remedy:
      "use the release that wrote it or another --data-dir, or add --fresh to delete the data",
  });
}

function markerOf(value: unknown): Marker | undefined {
  const clusterId = textOf(value, "clusterId");
  const name = textOf(value, "name");
  const basePort = numberOf(value, "basePort");
  const servers = numberOf(value, "servers");
  if (numberOf(value, "format") !== FORMAT || name === undefined) return undefined;
  if (clusterId === undefined || !/^[0-9a-f]{32}$/.test(clusterId)) return undefined;
  if (basePort === undefined || servers === undefined) return undefined;
  const shards = numberOf(value, "shards") ?? 1;
  return { format: FORMAT, clusterId, name, basePort, servers, ...(shards > 1 && { shards }) };
}

/** Writes the configuration file of each server; answers their names, in the order of ids. */
export function writeServerConfigs(
  folder: string,
  marker: Marker,
  format: "json" | "pretty",
  tls: readonly ServerTls[] = [],
  allowedHosts: readonly string[] = [],
): readonly string[] {
  const servers = serverAddresses(marker);
  return servers.map((server) => {
    const { id, grpc, peer, http } = server;
    const dataDir = literal(path.join(folder, `s${id}`));
    const files = tls[id - 1];
    const text = stringify({
      server: { id, dataDir },
      listen: { grpc, peer, http },
      cluster: { name: marker.name, id: marker.clusterId, servers },
      http: { allowedHosts },
      shards: marker.shards,
      development: true,
      log: { level: "info", format },
      tls: files && { ca: literal(files.ca), cert: literal(files.cert), key: literal(files.key) },
    });
    const file = path.join(folder, `s${id}.yaml`);
    writeFileSync(file, `# Written anew at every start of \`cadastre dev\`.\n${text}`);
    return file;
  });
}

/** The server would expand a single dollar sign as a variable. */
function literal(file: string): string {
  return file.replaceAll("$", () => "$$");
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : String(error);
}

// Servers that have run keep each other's addresses, and change them only through their log. If all
// of them moved to other ports at once, they would never meet again.

/** Throws if the folder holds several servers that have run at another base port. */
function checkStoredPort(folder: string, basePort: number): void {
  const file = path.join(folder, "s1", SERVER_LIST_FILE);
  const { servers = [] } = (existsSync(file) && decodeServerList(readFileSync(file))) || {};
  const address = servers.find(({ serverId }) => serverId === 1)?.grpcAddress;
  const storedPort = Number(address?.split(":").at(-1) ?? basePort);
  if (servers.length < 2 || storedPort === basePort) return;
  throw new CliError({
    message: `${folder} holds a cluster at base port ${storedPort}, not ${basePort}`,
    remedy: `use --base-port ${storedPort}, or another --data-dir`,
  });
}
