/** The checkers of all groups of a world, and what they tell each other of who takes part. */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../src/common/base/brands.ts";
import type { ServerEntry } from "../../../src/directory/machine/root/types.ts";
import {
  type Configuration,
  isJoint,
  isMember,
  membersOf,
} from "../../../src/directory/raft/configuration.ts";
import { replicaOf, serverOf } from "../../../src/directory/replica/host.ts";
import type { RaftBounds } from "../../../src/directory/server/groups/groups.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { RemovedChecker } from "../checkers/raft/p09-removed.ts";
import type { Covered } from "../runner/coverage.ts";
import { GroupHistory } from "./group-history.ts";
import { GroupProperties, type Properties } from "./group-properties.ts";
import type { Oracle } from "./oracle.ts";
import { RootOracle } from "./root-oracle.ts";
import type { DurableLog } from "../servers/store-model.ts";

export interface ClusterPropertiesOptions {
  readonly shardOracle: Oracle<never, never, never>;
  /** What each group is born with. */
  readonly born: Configuration;
  readonly diskOf: (server: ServerId, group: GroupId) => DurableLog;
  readonly ownersAreBound: boolean;
  readonly raftBounds: RaftBounds;
  /** Whether what the one server sends does not reach the other. */
  readonly isCut: (from: ServerId, to: ServerId) => boolean;
  /** Whether its store was lost, or put back. */
  readonly isFallen: (server: ServerId) => boolean;
  readonly count: (what: Covered) => void;
}

export class ClusterProperties implements Properties {
  readonly root: Properties["root"];
  readonly shard: Properties["shard"];
  readonly rootOracle: RootOracle;
  /** Of all groups. */
  readonly histories: readonly GroupHistory[];
  readonly #options: ClusterPropertiesOptions;
  readonly #removed = new RemovedChecker();

  constructor(options: ClusterPropertiesOptions) {
    this.#options = options;
    this.rootOracle = new RootOracle((server) => {
      options.count("serversRemoved");
      this.#removed.onRemoved(server);
    });
    const histories = [ROOT_GROUP, SHARD].map((group) => new GroupHistory(group, options.born));
    this.histories = histories;
    const [root, shard] = histories as [GroupHistory, GroupHistory];
    this.root = this.#of(root, this.rootOracle as unknown as Oracle<never, never, never>);
    this.shard = this.#of(shard, options.shardOracle);
  }

  /** What the root says of a server. */
  recordOf(server: ServerId): ServerEntry | undefined {
    return this.rootOracle.root.state.servers.get(server);
  }

  /** Whether some group has it, by its committed configuration. */
  isMember(server: ServerId): boolean {
    return this.histories.some(({ configuration }) => isMember(configuration, replicaOf(server)));
  }

  #of(history: GroupHistory, oracle: Oracle<never, never, never>): Properties["root"] {
    const { diskOf, ownersAreBound, raftBounds } = this.#options;
    return new GroupProperties({
      history,
      oracle,
      diskOf: (replica) => diskOf(serverOf(replica), history.group),
      ownersAreBound,
      raftBounds,
      onConfiguration: (before, after) => {
        this.#removed.onConfiguration(history.group, after);
        this.#count(before, after);
      },
    });
  }

  /** A change, and what it has met. */
  #count(before: Configuration, after: Configuration): void {
    const { count, isCut, isFallen } = this.#options;
    count("membersChanged");
    const members = membersOf(before).map(serverOf);
    if (members.some((from) => members.some((to) => isCut(from, to)))) count("changesAcrossCuts");
    const isGone = (server: ServerId): boolean => !isMember(after, replicaOf(server));
    if (members.some((one) => isFallen(one) && isGone(one))) count("fallenMembersRemoved");
    if (isJoint(after)) count("jointEntered");
    if (isJoint(before)) count("jointLeft");
    if (after.voters.some((voter) => before.learners.includes(voter))) count("learnersPromoted");
  }
}
