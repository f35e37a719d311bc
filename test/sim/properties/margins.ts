/**
 * What the cluster can lose and still go on, whichever of its groups' configurations comes to be:
 * the committed ones, those that some leader has made, and those that were asked for. Each has a
 * quorum then, and any two of different groups a voter in common: who has no part in the root
 * cannot judge whom a shard may take in.
 */

import type { GroupId, ReplicaId, ServerId } from "../../../src/common/base/brands.ts";
import { changed, type Configuration, isJoint } from "../../../src/directory/raft/configuration.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import { replicaOf, serverOf } from "../../../src/directory/replica/host.ts";
import type { ChangeMembersRequest } from "../../../src/common/wire/api.ts";
import type { GroupHistory } from "./group-history.ts";

interface Asked {
  readonly group: GroupId;
  readonly configuration: Configuration;
}

export class Margins {
  readonly #histories: readonly GroupHistory[];
  #asked: Asked[] = [];

  constructor(histories: readonly GroupHistory[]) {
    this.#histories = histories;
  }

  canLose(lost: ReadonlySet<ServerId>): boolean {
    return this.#histories.every((history) =>
      this.#possible(history).every((one) => this.#canServe(history.group, one, lost)),
    );
  }

  /**
   * Whether the cluster goes on without the lost ones if this change is made. If so it may be asked
   * for: whatever is lost from now on, it may come to be.
   */
  allows(request: ChangeMembersRequest, lost: ReadonlySet<ServerId>): boolean {
    const { group, asOf } = request;
    const history = this.#histories.find((one) => one.group === group);
    const bases = history?.possibleConfigurations ?? [];
    const change = {
      add: request.addServerIds.map(replicaOf),
      promote: request.promoteServerIds.map(replicaOf),
      remove: request.removeServerIds.map(replicaOf),
    };
    // Made for any other one, it is refused.
    const results = bases
      .filter((base) => base.changeCount === asOf && !isJoint(base))
      .flatMap((base) => {
        const next = changed(base, change);
        return next.ok ? [next.value] : [];
      });
    if (!results.every((next) => this.#canServe(group, next, lost))) return false;
    for (const configuration of results) this.#asked.push({ group, configuration });
    return true;
  }

  #canServe(group: GroupId, configuration: Configuration, lost: ReadonlySet<ServerId>): boolean {
    const isLeft = (voter: ReplicaId): boolean => !lost.has(serverOf(voter));
    if (!isQuorum(configuration, isLeft)) return false;
    const left = configuration.voters.filter(isLeft);
    return this.#histories
      .filter((other) => other.group !== group)
      .flatMap((other) => this.#possible(other))
      .every(({ voters }) => left.some((voter) => voters.includes(voter)));
  }

  #possible(history: GroupHistory): readonly Configuration[] {
    const { group, configuration: committed } = history;
    this.#asked = this.#asked.filter(
      (one) => one.group !== group || one.configuration.changeCount > committed.changeCount,
    );
    const asked = this.#asked.filter((one) => one.group === group);
    return [...history.possibleConfigurations, ...asked.map(({ configuration }) => configuration)];
  }
}
