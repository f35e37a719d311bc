/**
 * The operator of a simulated group: changes its members at random, at whoever believes to lead,
 * and knows which of them are lost for good.
 */

import type { ReplicaId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import {
  type Configuration,
  isMember,
  isVoter,
  membersOf,
  type MembershipChange,
} from "../../../src/directory/raft/configuration.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import type { RaftNetwork, SimReplica } from "./raft-network.ts";

/** Members at one time, and replicas that ever are. */
const MEMBERS_MAX = 6;
const REPLICAS_MAX = 14;

const NO_CHANGE: MembershipChange = { add: [], promote: [], remove: [] };

export class RaftOperator {
  readonly #network: RaftNetwork;
  readonly #prng: Prng;
  #nextProposalId = 1_000_000;

  constructor(network: RaftNetwork, prng: Prng) {
    this.#network = network;
    this.#prng = prng;
  }

  /** Asks a replica for some change, mostly for the configuration that it has. */
  changeAtRandom(replica: SimReplica): void {
    const { running } = replica;
    if (running === undefined) return;
    const { configuration } = running.core.configuration;
    const change = this.#draw(configuration);
    if (change === undefined || this.#promotesLost(configuration, change)) return;
    const isStale = this.#prng.chance(0.05);
    this.ask(replica, change, configuration.changeCount - (isStale ? 1 : 0));
  }

  ask(replica: SimReplica, change: MembershipChange, asOf: number): void {
    const proposalId = this.#nextProposalId++;
    this.#network.give(replica, { kind: "changeMembership", proposalId, asOf, change });
  }

  /** A replica that no member of the configuration was ever called like; made if need be. */
  spareFor({ lastReplicaId }: Configuration): ReplicaId | undefined {
    const { replicas } = this.#network;
    const spare = replicas.find(({ id, isLost }) => id > lastReplicaId && !isLost);
    if (spare !== undefined) return spare.id;
    const id = ((replicas.at(-1)?.id ?? 0) + 1) as ReplicaId;
    if (id > REPLICAS_MAX) return undefined;
    this.#network.join(id);
    return id;
  }

  /** Whether the group can go on without these, whichever of its configurations holds. */
  canLose(lost: readonly SimReplica[]): boolean {
    const gone = new Set(lost.map(({ id }) => id));
    for (const { id, isLost } of this.#network.replicas) if (isLost) gone.add(id);
    return this.#network.configurations().every((one) => isQuorum(one, (id) => !gone.has(id)));
  }

  #draw(configuration: Configuration): MembershipChange | undefined {
    const { voters, learners } = configuration;
    const members = membersOf(configuration);
    switch (this.#prng.pick(["add", "promote", "promote", "remove", "replace"] as const)) {
      case "add": {
        const spare = members.length < MEMBERS_MAX ? this.spareFor(configuration) : undefined;
        return spare === undefined ? undefined : { ...NO_CHANGE, add: [spare] };
      }
      case "promote": {
        if (learners.length === 0) return undefined;
        return { ...NO_CHANGE, promote: [this.#prng.pick(learners)] };
      }
      case "remove": {
        const gone = this.#prng.pick(members);
        return this.#isSafe(configuration, gone) ? { ...NO_CHANGE, remove: [gone] } : undefined;
      }
      case "replace": {
        if (learners.length === 0) return undefined;
        const gone = this.#prng.pick(voters);
        return { ...NO_CHANGE, promote: [this.#prng.pick(learners)], remove: [gone] };
      }
    }
  }

  /** A leader cannot know that a learner has just been lost, so the operator has to. */
  #promotesLost(configuration: Configuration, { promote, remove }: MembershipChange): boolean {
    const isThere = (id: ReplicaId): boolean => this.#network.find(id)?.isLost !== true;
    const voters = [...configuration.voters, ...promote].filter((id) => !remove.includes(id));
    return (
      !promote.every(isThere) && !isQuorum({ ...configuration, voters, outgoing: [] }, isThere)
    );
  }

  /** The group is not left without voters, nor with a majority of those that are lost. */
  #isSafe(configuration: Configuration, gone: ReplicaId): boolean {
    if (!isVoter(configuration, gone)) return isMember(configuration, gone);
    const voters = configuration.voters.filter((voter) => voter !== gone);
    if (voters.length === 0) return false;
    const lost = this.#network.replicas.filter(({ isLost }) => isLost).map(({ id }) => id);
    return isQuorum({ ...configuration, voters, outgoing: [] }, (id) => !lost.includes(id));
  }
}
