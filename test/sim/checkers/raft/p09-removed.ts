/**
 * Property 9, of removals: a server that the root has removed is in no group, and is never put into
 * one again. (That a replica which knows that it is past is silent is checked at every step:
 * test/sim/invariants/raft.ts; that ids are never given out again: property 8, and the root's
 * invariants.)
 */

import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import { type Configuration, membersOf } from "../../../../src/directory/raft/configuration.ts";
import { serverOf } from "../../../../src/directory/replica/host.ts";
import { must } from "../../properties/must.ts";

export class RemovedChecker {
  readonly #removed = new Set<ServerId>();
  readonly #members = new Map<GroupId, readonly ServerId[]>();

  /** The root has committed that a server is no part of the cluster any more. */
  onRemoved(server: ServerId): void {
    this.#removed.add(server);
    for (const [group, members] of this.#members) {
      must(!members.includes(server), 9, `server ${server} is removed, and is in group ${group}`);
    }
  }

  /** A group has committed who takes part. */
  onConfiguration(group: GroupId, configuration: Configuration): void {
    const members = membersOf(configuration).map(serverOf);
    this.#members.set(group, members);
    const removed = members.find((member) => this.#removed.has(member));
    must(removed === undefined, 9, `server ${removed} is removed, and comes into group ${group}`);
  }
}
