/** A virtual cluster with several shards, and the operator's calls on it. */

import type { GroupId, Revision, ServerId } from "../../../src/base/brands.ts";
import { utf8ToBytes } from "../../../src/base/bytes.ts";
import type { RootState } from "../../../src/machine/root/state.ts";
import type { RequestId } from "../../../src/wire/api.ts";
import type { ApiServices } from "../../../src/wire/api-services.ts";
import { there } from "../../there.ts";
import { ROOT, VirtualCluster } from "../../sim/virtual-cluster.ts";

export const WAIT = { timeoutMs: 10_000 } as const;
export const LINEARIZABLE = { kind: "linearizable" } as const;

export function requestId(clientId: string, seen = 0): RequestId {
  return { clientId, sequence: 1, seenRevision: seen as Revision, acknowledgedBelow: 0 };
}

export class Sharded extends VirtualCluster {
  /** The newest that any server has. */
  get root(): RootState {
    const states = this.runningIds.map((id) => this.core(id).groups.rootState);
    return there(states.toSorted((a, b) => b.revision - a.revision)[0]);
  }

  at(id: number = there(this.runningIds[0])): ApiServices {
    return this.core(id as ServerId).services;
  }

  /** The running servers that have a replica. */
  holders(group: number): ServerId[] {
    return this.runningIds
      .toSorted((a, b) => a - b)
      .filter((id) => {
        const shard = this.core(id).groups.shards.get(group as GroupId);
        return shard !== undefined && shard.isPlaceholder !== true;
      });
  }

  /** With four ranges, which start at "", "g", "m" and "t". */
  async create(name: string, shard = 1, at?: number): Promise<void> {
    await this.leader(ROOT);
    await this.answer(this.at(at).keyspaces.enableShards({}, WAIT));
    const request = {
      requestId: requestId(name, this.root.revision),
      name,
      shard: shard as GroupId,
      kind: "range",
      hashFunction: undefined,
      leaseMode: "exclusive",
      dataKind: "none",
      leaseDurationMs: 3_000,
      renewIntervalMs: 1_000,
      splitKeys: ["g", "m", "t"].map(utf8ToBytes),
    } as const;
    await this.answer(this.at(at).keyspaces.createKeyspace(request, WAIT));
  }

  async beginSplit(keyspace: string, key: string, at?: number): Promise<GroupId> {
    const request = { keyspace, key: utf8ToBytes(key), enable: true };
    return (await this.answer(this.at(at).keyspaces.splitShard(request, WAIT))).group;
  }

  async split(keyspace: string, key: string, at?: number): Promise<GroupId> {
    const group = await this.beginSplit(keyspace, key, at);
    await this.until(() => this.root.split === undefined);
    return group;
  }

  move(
    group: number,
    serverIds: readonly number[],
  ): ReturnType<ApiServices["keyspaces"]["moveShard"]> {
    const request = { group: group as GroupId, serverIds: serverIds as ServerId[] };
    return this.result(this.at().keyspaces.moveShard(request, WAIT));
  }

  /** Until no shard has moved for a second. */
  async settled(): Promise<void> {
    let busyAtMs = this.clock.nowMs();
    await this.until(() => {
      const placements = this.root.shardPlacements.toValues();
      if (placements.length === 0 || placements.some((one) => one.isMoving))
        busyAtMs = this.clock.nowMs();
      return this.clock.nowMs() - busyAtMs > 1_000;
    }, 60_000);
  }

  rangeCount(id: ServerId, group: GroupId): number | undefined {
    return this.core(id).groups.shards.get(group)?.state.rangesById.size;
  }

  restartAll(): void {
    const ids = this.runningIds;
    for (const id of ids) this.crash(id);
    for (const id of ids) this.restart(id);
  }
}
