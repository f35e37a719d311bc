/**
 * The subject: three server processes by the product's own `cadastre dev`, found through its
 * cluster.json, and the public client library for everything that is not the load itself.
 */

import path from "node:path";
import { fileURLToPath } from "node:url";
import { type GroupId, ROOT_GROUP } from "../../../src/base/brands.ts";
import { Prng } from "../../../src/base/prng.ts";
import { initFolder, pathsOf } from "../../../src/cli/certs/folder.ts";
import {
  type ClusterFile,
  type ClusterServerEntry,
  readClusterFile,
} from "../../../src/cli/dev/cluster-file.ts";
import { requestRestart } from "../../../src/cli/dev/control.ts";
import { Client } from "../../../src/client/client.ts";
import { grpcChannel } from "../../../src/client/grpc/grpc-channel.ts";
import { systemClock, systemTimers } from "../../../src/server/transport/system.ts";
import type { TlsOptions } from "../../../src/tls/tls-files.ts";
import type { ClusterStatus, GroupStatus } from "../../../src/wire/api.ts";
import { there } from "../../there.ts";
import type { Cleanups } from "../cleanups.ts";
import { freeBasePort } from "../ports.ts";
import { eventually, startProcess, temporaryFolder } from "../processes.ts";

/** The metadata shard in which all ranges of the benchmark are. */
export const SHARD: GroupId = (ROOT_GROUP + 1) as GroupId;

const BINARY = fileURLToPath(new URL("../../../src/cli/cadastre.cjs", import.meta.url));
const SERVERS = 3;
/** Three ports a server, ten apart (`cadastre dev --help`). */
const PORT_OFFSETS = [0, 10, 20].flatMap((server) => [server, server + 1, server + 2]);
const READY_TIMEOUT_MS = 60_000;
const STATUS_TIMEOUT_MS = 1_000;
/** Setting up with large requests on a busy machine takes longer than a call usually may. */
const DEADLINE_MS = 30_000;

export class OurCluster {
  readonly client: Client;
  /** An admin's files, if the servers require TLS. */
  readonly tls: TlsOptions | undefined;
  readonly #folder: string;
  readonly #cleanups: Cleanups;
  readonly #stop: () => Promise<void>;

  private constructor(
    folder: string,
    cleanups: Cleanups,
    stop: () => Promise<void>,
    tls?: TlsOptions,
  ) {
    this.tls = tls;
    this.#folder = folder;
    this.#cleanups = cleanups;
    this.#stop = stop;
    this.client = this.newClient("bench-admin");
  }

  /** `nodeOptions` are flags for Node in the server processes. */
  static async start(
    cleanups: Cleanups,
    nodeOptions: readonly string[] = [],
    { withTls = false, shards = 1, binary = BINARY as string } = {},
  ): Promise<OurCluster> {
    const folder = temporaryFolder("cadastre", cleanups);
    const port = await freeBasePort(PORT_OFFSETS);
    const dev = ["dev", "--data-dir", folder, "--base-port", String(port)];
    if (shards > 1) dev.push("--shards", String(shards));
    let tls: TlsOptions | undefined;
    if (withTls) {
      const certificates = temporaryFolder("certificates", cleanups);
      await initFolder(certificates);
      dev.push("--tls", certificates);
      tls = { ca: pathsOf(certificates, "ca").cert, ...pathsOf(certificates, "admin") };
    }
    const launcher = startProcess({
      file: process.execPath,
      args: [binary, ...dev, "--servers", String(SERVERS)],
      cleanups,
      ipc: true,
      env: { NODE_OPTIONS: [process.env["NODE_OPTIONS"] ?? "", ...nodeOptions].join(" ") },
    });
    await eventually("the cluster is ready", READY_TIMEOUT_MS, () => {
      if (!launcher.isRunning()) throw new Error(`cadastre dev ended: ${launcher.lastWords()}`);
      return readClusterFile(folder);
    });
    const cluster = new OurCluster(folder, cleanups, launcher.stop, tls);
    // Otherwise the servers would spread the two leaderships in the middle of a round.
    const [root, shard] = [await cluster.leader(ROOT_GROUP), await cluster.leader()];
    if (shards === 1 && root.id === shard.id) await cluster.moveLeader(shard);
    return cluster;
  }

  /** As cluster.json has them now. */
  get servers(): readonly ClusterServerEntry[] {
    return this.#file.servers;
  }

  get pids(): readonly number[] {
    return this.servers.map(({ pid }) => pid);
  }

  newClient(clientId: string): Client {
    const client = new Client({
      endpoints: this.servers.map(({ grpc }) => grpc),
      channels: (address) => grpcChannel(address, { tls: this.tls }),
      clock: systemClock,
      timers: systemTimers,
      prng: Prng.fromSeed(Math.floor(Math.random() * 2 ** 48)),
      clientId,
      defaultDeadlineMs: DEADLINE_MS,
    });
    this.#cleanups.add(() => client.close());
    return client;
  }

  /** The server that leads the group, by its own word; with two, the one of the later term. */
  async leader(group: GroupId = SHARD): Promise<ClusterServerEntry> {
    return eventually(`group ${group} has a leader`, READY_TIMEOUT_MS, async () => {
      const leading = (await this.#statuses(group)).filter(({ status }) => isLeading(status));
      return leading.toSorted((a, b) => b.status.term - a.status.term)[0]?.server;
    });
  }

  /** A server that leads no group. */
  async follower(): Promise<ClusterServerEntry> {
    const leaders = new Set([(await this.leader(ROOT_GROUP)).id, (await this.leader()).id]);
    return there(this.servers.find(({ id }) => !leaders.has(id)));
  }

  /** The sum of the groups' terms, which grows by one with each election. */
  async terms(): Promise<number> {
    let sum = 0;
    for (const group of [ROOT_GROUP, SHARD]) {
      await this.leader(group);
      sum += Math.max(...(await this.#statuses(group)).map(({ status }) => status.term));
    }
    return sum;
  }

  /** Scrapes a server. The answer sums the series of a metric that have the given label. */
  async metrics({ http }: ClusterServerEntry): Promise<(name: string, label: string) => number> {
    const lines = (await (await fetch(`http://${http}/metrics`)).text()).split("\n");
    return (name, label) =>
      lines
        .filter((line) => line.startsWith(`${name}{`) && line.includes(label))
        .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
  }

  /** Has another server lead the shard; resolves when that one is ready. */
  async moveLeader(leader: ClusterServerEntry): Promise<void> {
    const channel = grpcChannel(leader.grpc, { tls: this.tls });
    try {
      const request = { group: SHARD, toServerId: undefined };
      const context = { timeoutMs: READY_TIMEOUT_MS };
      const answer = await channel.services.cluster.transferLeader(request, context);
      if (!answer.ok) throw new Error(`leadership stays: ${answer.error.message}`);
    } finally {
      channel.close();
    }
  }

  /** Starts a server again that has ended, and waits until it has what the leader has. */
  async restart(id: number): Promise<void> {
    await requestRestart(this.#file, id);
    await this.waitCaughtUp();
  }

  /** Every server answers, and has applied what the leader had committed when asked first. */
  async waitCaughtUp(group: GroupId = SHARD): Promise<void> {
    const leader = await this.leader(group);
    const all = await this.#statuses(group);
    const goal = all.find(({ server }) => server.id === leader.id)?.status.commitIndex ?? 0;
    await eventually("all servers have caught up", READY_TIMEOUT_MS, async () => {
      const statuses = await this.#statuses(group);
      const caughtUp = statuses.filter(({ status }) => status.appliedIndex >= goal);
      return caughtUp.length === SERVERS ? true : undefined;
    });
  }

  /** Entries that this server has committed so far, of each group. */
  async committedEntries(server: ClusterServerEntry): Promise<ReadonlyMap<GroupId, number>> {
    const status = await statusOf(server, this.tls);
    if (status === undefined) throw new Error(`server ${server.id} does not answer`);
    return new Map(status.groups.map(({ group, commitIndex }) => [group, commitIndex]));
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.#stop();
  }

  get #file(): ClusterFile {
    const file = readClusterFile(this.#folder);
    if (file === undefined) throw new Error(`${path.join(this.#folder, "cluster.json")} is gone`);
    return file;
  }

  async #statuses(id: GroupId): Promise<readonly GroupView[]> {
    const heard = await Promise.all(
      this.servers.map(async (server) => {
        const status = await statusOf(server, this.tls);
        const found = status?.groups.find(({ group }) => group === id);
        return found === undefined ? undefined : { server, status: found };
      }),
    );
    return heard.filter((one) => one !== undefined);
  }
}

interface GroupView {
  readonly server: ClusterServerEntry;
  readonly status: GroupStatus;
}

function isLeading({ role }: GroupStatus): boolean {
  return role === "leader";
}

/** What one server says of itself, now and over a connection of its own. */
async function statusOf(
  server: ClusterServerEntry,
  tls: TlsOptions | undefined,
): Promise<ClusterStatus | undefined> {
  const channel = grpcChannel(server.grpc, { tls });
  try {
    const context = { timeoutMs: STATUS_TIMEOUT_MS };
    const answer = await channel.services.cluster.getStatus({}, context);
    return answer.ok ? answer.value : undefined;
  } finally {
    channel.close();
  }
}
