/**
 * What an operator wants of the members once faults have ended: whoever works and takes part
 * anywhere votes everywhere, a new server does, too, in many runs, and who is lost, or was sent
 * away by halves, is removed altogether. It is asked for with the CLI's commands, until it is so.
 */

import type { ServerId } from "../../src/common/base/brands.ts";
import { addServer, removeServer } from "../../src/cli/verbs/cluster/change-cluster.ts";
import { isJoint, isPast, isVoter, membersOf } from "../../src/directory/raft/configuration.ts";
import { replicaOf, serverOf } from "../../src/directory/replica/host.ts";
import { UNSAFE } from "./actors/operating.ts";
import type { Healed } from "./properties/healing.ts";
import type { SimServer } from "./servers/sim-server.ts";
import type { SimWorld } from "./world.ts";

const COMMAND_MS = 5_000;
const AGAIN_MS = 100;
const NEWCOMER = 0.5;
/** That one of the servers which work leaves as well, if enough are left. */
const LEAVER = 0.3;

interface Step {
  readonly verb: "add" | "remove";
  readonly server: SimServer;
}

export class LastWish {
  readonly #world: SimWorld;
  readonly #working: Set<ServerId>;
  readonly #newcomer: SimServer | undefined;
  readonly #leaver: ServerId | undefined;
  /** Not to be had: too few servers would be left that work. */
  readonly #dropped = new Set<ServerId>();
  /** When nothing of it is open any more. */
  isFulfilled = false;

  constructor(world: SimWorld, { working }: Healed) {
    this.#world = world;
    this.#working = new Set(working.map(({ id }) => id));
    const { members, prng } = world;
    if (prng.chance(NEWCOMER)) this.#newcomer = members.spare();
    if (this.#newcomer !== undefined) this.#working.add(this.#newcomer.id);
    const staying = this.#members.filter((id) => this.#working.has(id) && !this.#isBanished(id));
    if (staying.length > 3 && prng.chance(LEAVER)) this.#leaver = prng.pick(staying);
  }

  async fulfil(): Promise<void> {
    const { members, trace } = this.#world;
    while (!this.#isThere()) {
      const step = this.#next();
      if (step !== undefined) {
        trace.say(`the last wish: ${step.verb} ${step.server.id}`);
        await members.attempt(() => this.#take(step));
      }
      await members.clock.passing(AGAIN_MS);
    }
    this.isFulfilled = true;
  }

  /** What is missing, for people. */
  get open(): string {
    const step = this.#next();
    return step === undefined ? "a joint configuration is left" : `${step.verb} ${step.server.id}`;
  }

  #isThere(): boolean {
    const isSettled = this.#configurations.every((one) => !isJoint(one));
    return isSettled && this.#next() === undefined;
  }

  #next(): Step | undefined {
    const { servers } = this.#world;
    const wanted = [...this.#members, ...(this.#newcomer ? [this.#newcomer.id] : [])];
    const added = wanted.find((id) => this.#isWanted(id) && !this.#votesEverywhere(id));
    if (added !== undefined) return { verb: "add", server: servers.get(added) };
    const removed = servers.ids.find((id) => this.#isToGo(id));
    if (removed !== undefined) return { verb: "remove", server: servers.get(removed) };
    return undefined;
  }

  async #take({ verb, server }: Step): Promise<void> {
    const { members, trace } = this.#world;
    const cluster = members.cluster(COMMAND_MS);
    const onStep = (text: string): void => trace.say(text);
    const options = { dryRun: false, onlyGroup: undefined, onStep };
    try {
      if (verb === "add") await addServer(cluster, server.address, { ...options, asVoter: true });
      else await removeServer(cluster, server.id, options);
    } catch (error) {
      if (error instanceof Error && error.message.includes(UNSAFE)) this.#dropped.add(server.id);
      throw error;
    }
  }

  #isWanted(id: ServerId): boolean {
    if (id === this.#leaver || this.#dropped.has(id)) return false;
    return this.#working.has(id) && !this.#isBanished(id);
  }

  #isToGo(id: ServerId): boolean {
    const { servers, properties } = this.#world;
    const record = properties.recordOf(id);
    if (record === undefined || record.isRemoved || this.#dropped.has(id)) return false;
    const isLost = servers.get(id).hitBy !== undefined && this.#members.includes(id);
    return id === this.#leaver || isLost || this.#isBanished(id);
  }

  /** Some group, or the root, has sent it away, which is for good. */
  #isBanished(id: ServerId): boolean {
    if (this.#world.properties.recordOf(id)?.isLeaving === true) return true;
    return this.#configurations.some((one) => isPast(one, replicaOf(id)));
  }

  #votesEverywhere(id: ServerId): boolean {
    return this.#configurations.every((one) => isVoter(one, replicaOf(id)));
  }

  get #configurations() {
    return this.#world.properties.histories.map(({ configuration }) => configuration);
  }

  /** Of any group. */
  get #members(): readonly ServerId[] {
    return [...new Set(this.#configurations.flatMap((one) => membersOf(one).map(serverOf)))];
  }
}
