/**
 * The shards of one server, which come and go while it runs, and the parts that each has.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { ClusterGroups, ShardGroup } from "./cluster-groups.ts";

export class ShardSet {
  replacedCount = 0;
  readonly #shards = new Map<GroupId, ShardGroup>();
  readonly #listeners: ((group: GroupId, shard: ShardGroup | undefined) => void)[] = [];

  get all(): ReadonlyMap<GroupId, ShardGroup> {
    return this.#shards;
  }

  /** Adds, replaces or removes a shard. */
  put(group: GroupId, shard: ShardGroup | undefined): void {
    if (this.#shards.has(group)) this.replacedCount++;
    this.#shards.get(group)?.wake();
    putInOrder(this.#shards, group, shard);
    for (const listener of this.#listeners) listener(group, shard);
  }

  readonly perShard: ClusterGroups["perShard"] = (make, end) => {
    const parts = new Map([...this.#shards].map(([group, shard]) => [group, make(shard)]));
    this.#listeners.push((group, shard) => {
      const before = parts.get(group);
      if (before !== undefined) end?.(before);
      putInOrder(parts, group, shard && make(shard));
    });
    return parts;
  };
}

function putInOrder<T>(map: Map<GroupId, T>, group: GroupId, value: T | undefined): void {
  const later = map.has(group) ? [] : [...map].filter(([other]) => other > group);
  for (const [other] of later) map.delete(other);
  if (value === undefined) map.delete(group);
  else map.set(group, value);
  for (const entry of later) map.set(...entry);
}
