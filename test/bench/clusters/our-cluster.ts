/**
 * The subject: three real servers, and the public client library for everything that is not the
 * load itself.
 */

import { type GroupId, ROOT_GROUP } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import {
  ensureServerCertificate,
  initFolder,
  pathsOf,
} from "../../../src/cli/verbs/certs/folder.ts";
import { Client } from "../../../src/library/client/client.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import type { ClusterStatus, GroupStatus } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster, type ServerAddresses } from "../../kit/processes/cluster.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { SUBJECT } from "./subject.ts";

/** The metadata shard in which all ranges of the benchmark are. */
export const SHARD: GroupId = (ROOT_GROUP + 1) as GroupId;

const SERVERS = 3;
const READY_TIMEOUT_MS = 60_000;
const STATUS_TIMEOUT_MS = 1_000;
/** Setting up with large requests on a busy machine takes longer than a call usually may. */
const DEADLINE_MS = 30_000;

export interface Server extends ServerAddresses {
  readonly pid: number;
}

export class OurCluster {
  readonly client: Client;
  /** An admin's files, if the servers require TLS. */
  readonly tls: TlsOptions | undefined;
  readonly #real: RealCluster;
  readonly #cleanups: Cleanups;

  private constructor(real: RealCluster, cleanups: Cleanups, tls: TlsOptions | undefined) {
    this.tls = tls;
    this.#real = real;
    this.#cleanups = cleanups;
    this.client = this.newClient("bench-admin");
  }

  /** `nodeOptions` are flags for Node in the server processes. */
  static async start(
    cleanups: Cleanups,
    nodeOptions: readonly string[] = [],
    { withTls = false, shards = 1, binary = SUBJECT.binary } = {},
  ): Promise<OurCluster> {
    const tlsOf = withTls ? await issueCertificates(cleanups) : undefined;
    const NODE_OPTIONS = [process.env["NODE_OPTIONS"] ?? "", ...nodeOptions].join(" ");
    const real = await RealCluster.prepare(
      SERVERS,
      ({ id }) => ({ shards, tls: tlsOf?.(`server-${id}`) }),
      { binaryOf: () => binary, envOf: () => ({ NODE_OPTIONS }), tls: tlsOf?.("admin") },
    );
    cleanups.add(() => real.stop());
    await real.startServers();
    await real.waitReady();
    const cluster = new OurCluster(real, cleanups, tlsOf?.("admin"));
    if (shards > 1) await cluster.client.keyspaces.enableShards({});
    // Otherwise the servers would spread the two leaderships in the middle of a round.
    const [root, shard] = [await cluster.leader(ROOT_GROUP), await cluster.leader()];
    if (shards === 1 && root.id === shard.id) await cluster.moveLeader(shard);
    return cluster;
  }

  get servers(): readonly Server[] {
    return this.#real.servers.map((server) => ({ ...server, pid: this.#real.pid(server.id) }));
  }

  get endpoints(): string[] {
    return this.#real.endpoints;
  }

  get pids(): readonly number[] {
    return this.servers.map(({ pid }) => pid);
  }

  newClient(clientId: string): Client {
    const client = new Client({
      endpoints: this.endpoints,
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
  async leader(group: GroupId = SHARD): Promise<Server> {
    return eventually(`group ${group} has a leader`, READY_TIMEOUT_MS, async () => {
      const leading = (await this.#statuses(group)).filter(({ status }) => isLeading(status));
      return leading.toSorted((a, b) => b.status.term - a.status.term)[0]?.server;
    });
  }

  /** A server that leads no group. */
  async follower(): Promise<Server> {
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
  async metrics({ id, http }: Server): Promise<(name: string, label: string) => number> {
    const answer = this.tls ? this.#real.get(id, "/metrics") : fetch(`http://${http}/metrics`);
    const lines = (await there(await answer).text()).split("\n");
    return (name, label) =>
      lines
        .filter((line) => line.startsWith(`${name}{`) && line.includes(label))
        .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
  }

  /** Has another server lead the shard; resolves when that one is ready. */
  async moveLeader(leader: Server): Promise<void> {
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
    await this.#real.kill(id);
    await this.#real.startServer(id);
    await this.#real.waitReady([id]);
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
  async committedEntries(server: Server): Promise<ReadonlyMap<GroupId, number>> {
    const status = await statusOf(server, this.tls);
    if (status === undefined) throw new Error(`server ${server.id} does not answer`);
    return new Map(status.groups.map(({ group, commitIndex }) => [group, commitIndex]));
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.#real.stop();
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

/** Returns the files of a holder, by its name. */
export async function issueCertificates(cleanups: Cleanups): Promise<(name: string) => TlsOptions> {
  const folder = temporaryFolder("certificates", cleanups);
  await initFolder(folder);
  for (let id = 1; id <= SERVERS; id++) await ensureServerCertificate(folder, id);
  return (name) => ({ ca: pathsOf(folder, "ca").cert, ...pathsOf(folder, name) });
}

interface GroupView {
  readonly server: Server;
  readonly status: GroupStatus;
}

function isLeading({ role }: GroupStatus): boolean {
  return role === "leader";
}

/** What one server says of itself, now and over a connection of its own. */
async function statusOf(
  server: Server,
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
