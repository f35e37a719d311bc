/**
 * Who changes the members of a simulated cluster, with the CLI's own steps: servers are added,
 * promoted, replaced and removed, the leader too, and stores that are lost give their place to
 * others. It asks for nonsense as well, which must be refused.
 */

import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import {
  addServer,
  promoteServer,
  removeServer,
  replaceServer,
} from "../../../src/cli/verbs/cluster/change-cluster.ts";
import type { GroupView } from "../../../src/cli/verbs/cluster/cluster-view.ts";
import { OperatedCluster } from "../../../src/cli/verbs/cluster/operated-cluster.ts";
import { CliError } from "../../../src/cli/messages/failure.ts";
import type { ClusterService } from "../../../src/common/wire/api-services.ts";
import type { ClusterProperties } from "../properties/cluster-properties.ts";
import type { Margins } from "../properties/margins.ts";
import type { SimServers } from "../servers/servers.ts";
import { replicaIn, type SimServer } from "../servers/sim-server.ts";
import { askForOtherStore, nonsense } from "./nonsense.ts";
import { operatingChannels } from "./operating.ts";
import { type ActorWorld, Party } from "./party.ts";

/** Servers that ever are, and that take part at one time. */
const SERVERS_MAX = 9;
const PRESENT_MAX = 5;
const CALL_MS = 3_000;
/** Elections take as long, two of them if need be. */
const ATTEMPTS_MAX = 100;
const ATTEMPT_MS = 50;

export interface MembersOperatorOptions {
  readonly servers: SimServers;
  readonly margins: Margins;
  readonly properties: ClusterProperties;
}

/** What is done with the members at random, and how often. */
const ACTS = [
  "add",
  "add",
  "promote",
  "remove",
  "removeLeader",
  "replace",
  "replace",
  "transfer",
  "nonsense",
  "nonsense",
  "nonsense",
] as const;

export class MembersOperator extends Party {
  /** Those that can't be counted on any more: their stores have fallen, or they stay broken. */
  readonly #out = new Set<ServerId>();
  readonly #options: MembersOperatorOptions;
  readonly #operating: ReturnType<typeof operatingChannels>;

  constructor(world: ActorWorld, options: MembersOperatorOptions) {
    super(world, { name: "cluster-operator" });
    this.#options = options;
    this.#operating = operatingChannels({
      channels: world.channels.factory(this),
      allows: (request) => options.margins.allows(request, this.lost),
      isSilent: (address) => this.#isSilent(address),
      count: world.trace.count.bind(world.trace),
    });
  }

  /** They stay broken. */
  giveUp(servers: readonly SimServer[]): void {
    for (const { id } of servers) this.#out.add(id);
  }

  /** Those that the groups must do without. */
  get lost(): ReadonlySet<ServerId> {
    const fallen = this.#options.servers.all.filter(({ hitBy }) => hitBy !== undefined);
    return new Set([...this.#out, ...fallen.map(({ id }) => id)]);
  }

  /** One act of whatever comes to mind. */
  async act(): Promise<void> {
    // Before all have met, each is needed.
    if (!this.#options.servers.areFormed) return;
    const kind = this.prng.pick(ACTS);
    await this.attempt(() => this.#act(kind));
  }

  /** An operator's command: what it says in the end, and that is that. */
  async attempt(act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      if (!(error instanceof CliError) && !(error instanceof CoordinationError)) throw error;
      this.world.trace.say(`${this.name}: ${error.message}`);
    }
  }

  /**
   * A leader is cut off that has begun to change the voters: as soon as another one leads, that one
   * is told to send it away.
   */
  async replaceLeader(leader: ServerId, group: GroupId): Promise<void> {
    const { servers, properties } = this.#options;
    const history = properties.histories.find((one) => one.group === group);
    const asOf = history?.configuration.changeCount ?? 0;
    const change = { group, addServerIds: [], promoteServerIds: [], removeServerIds: [leader] };
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      await this.clock.passing(ATTEMPT_MS);
      const next = servers.running.find(
        (server) => server.id !== leader && replicaIn(server, group)?.core.isLeaderReady === true,
      );
      if (next === undefined) continue;
      const context = { timeoutMs: CALL_MS };
      await this.service(next.address).changeMembers({ ...change, asOf, dryRun: false }, context);
      return;
    }
  }

  /** What comes to mind first when a store is lost; whoever is asked must refuse it. */
  async addAgain(server: SimServer): Promise<void> {
    const { servers, properties } = this.#options;
    for (const { address } of servers.running) {
      await askForOtherStore(this.service(address), server, properties);
    }
  }

  /** A run of the CLI. */
  cluster(timeoutMs: number): OperatedCluster {
    const { servers, properties } = this.#options;
    const endpoints = servers.all
      .filter(({ id }) => properties.recordOf(id)?.isRemoved !== true)
      .map(({ address }) => address);
    const { clock } = this;
    return new OperatedCluster(
      { client: this.client, endpoints, channels: this.#operating },
      { timeoutMs, nowMs: () => clock.nowMs(), sleep: (ms) => clock.passing(ms) },
    );
  }

  /** What one server is asked. */
  service(address: string): ClusterService {
    return this.#operating(address).services.cluster;
  }

  /** A server that no group has, and that may come into every one; made if there is none. */
  spare(): SimServer | undefined {
    const { servers, properties } = this.#options;
    const given = properties.histories.map(({ configuration }) => configuration.lastReplicaId);
    const largest = Math.max(...given);
    const isLeaving = (id: ServerId): boolean => properties.recordOf(id)?.isLeaving === true;
    const spare = servers.all.find(
      ({ id, hitBy, isOut }) =>
        id > largest && hitBy === undefined && !isOut && !isLeaving(id) && !this.#out.has(id),
    );
    if (spare !== undefined || servers.all.length >= SERVERS_MAX) return spare;
    this.world.trace.count("serversStarted");
    // Before the root lists any, they are those that the cluster was born with.
    const present = servers.all
      .filter(({ id, joins }) => properties.recordOf(id) !== undefined || joins === undefined)
      .map(({ id }) => id)
      .filter((id) => !isLeaving(id));
    const joins = this.prng.chance(0.5) ? present : [this.prng.pick(present)];
    return servers.add(joins);
  }

  async #act(kind: (typeof ACTS)[number]): Promise<void> {
    const { servers } = this.#options;
    const cluster = this.cluster(this.prng.pick([1_500, 4_000, 8_000]));
    const groups = await cluster.groups();
    const view = this.prng.pick(groups);
    const { voterServerIds: voters, learnerServerIds: learners } = view.membership;
    const options = { dryRun: false, onlyGroup: undefined, onStep: this.#onStep };
    const fallen = [...voters, ...learners].filter((id) => servers.get(id).hitBy !== undefined);
    switch (kind) {
      case "add": {
        if (voters.length + learners.length >= PRESENT_MAX) return;
        const spare = this.spare();
        if (spare === undefined) return;
        await addServer(cluster, spare.address, { ...options, asVoter: this.prng.chance(0.6) });
        return;
      }
      case "promote":
        if (learners.length > 0) await promoteServer(cluster, this.prng.pick(learners), options);
        return;
      case "remove": {
        if (voters.length <= 2) return;
        const gone = this.prng.pick(fallen.length > 0 ? fallen : [...voters, ...learners]);
        await removeServer(cluster, gone, options);
        return;
      }
      case "removeLeader":
        if (voters.length > 2) await this.#removeLeader(view);
        return;
      case "replace": {
        const spare = this.spare();
        if (spare === undefined) return;
        const gone = this.prng.pick(fallen.length > 0 ? fallen : voters);
        await replaceServer(cluster, gone, spare.address, options);
        this.world.trace.count("serversReplaced");
        return;
      }
      case "transfer": {
        const toServerId = this.prng.chance(0.5) ? undefined : this.prng.pick(voters);
        const request = { group: view.group, toServerId };
        await this.service(view.leaderAddress).transferLeader(request, { timeoutMs: CALL_MS });
        return;
      }
      case "nonsense":
        await nonsense(this, { ...this.#options, view, prng: this.prng, trace: this.world.trace });
    }
  }

  /** It steps down by itself, and nobody moves its office before (Raft §6). */
  async #removeLeader({
    group,
    leaderServerId,
    leaderAddress,
    membership,
  }: GroupView): Promise<void> {
    const request = {
      group,
      addServerIds: [],
      promoteServerIds: [],
      removeServerIds: [leaderServerId],
      asOf: membership.changeCount,
      dryRun: false,
    };
    await this.service(leaderAddress).changeMembers(request, { timeoutMs: CALL_MS });
  }

  readonly #onStep = (text: string): void => this.world.trace.say(`${this.name}: ${text}`);

  /** One that stays broken in another way answers, and may lead until it has something to do. */
  #isSilent(address: string): boolean {
    const server = this.#options.servers.all.find((one) => one.address === address);
    if (server === undefined || !(server.isOut || this.#out.has(server.id))) return false;
    return server.process === undefined || server.clock.isPaused;
  }
}
