/**
 * Seven servers in which one shard is dead, or the leader of another is frozen (law 41).
 *
 * Shard 1, the default of many calls, is on servers 4 to 6. It has keyspace "lost", and "wide"
 * below "m". Shard 2 has "kv" and "map", shard 3 has the rest of "wide", and both are on 1 to 3.
 */

import {
  GENERATION_LIMIT,
  type GroupId,
  type ServerId,
} from "../../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import type { ServerChannel } from "../../../../../src/library/client/channel.ts";
import type { Client } from "../../../../../src/library/client/client.ts";
import type { Descriptor } from "../../../../../src/common/wire/api.ts";
import { backupOf, restore } from "../../../backup/support.ts";
import { clientOf, VirtualClients } from "../../../../kit/virtual/clients.ts";
import { ROOT, VirtualCluster, WAIT } from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";

export const HEALTHY = 2 as GroupId;
export const NAMES_DEAD_SHARD = /(shard|group) 1\b/i;
const NO_REPLICA = 7 as ServerId;

export interface Fault {
  readonly name: string;
  readonly isDead: boolean;
  /** The server that takes every call. */
  readonly entry: number;
  /** The time that a call may take. With a frozen leader, it is the default deadline. */
  readonly limitMs: number;
  /** The cluster is restored into this generation before anything is created. */
  readonly generation?: number;
}

export const DEAD: Fault = { name: "a dead shard", isDead: true, entry: NO_REPLICA, limitMs: 100 };
export const FAULTS: readonly Fault[] = [
  DEAD,
  {
    ...DEAD,
    name: "a dead shard, at its last server, in a late generation",
    entry: 4,
    generation: GENERATION_LIMIT - 2,
  },
  { name: "a frozen holder", isDead: false, entry: NO_REPLICA, limitMs: 5_000 },
];

export class Outage {
  readonly cluster = new VirtualCluster({ count: 7, shards: 2, tracksLinks: true });
  readonly placed = new VirtualNodes(this.cluster);
  readonly clients = new VirtualClients(this.cluster);
  readonly fault: Fault;
  #seed = 0;

  constructor(fault: Fault) {
    this.fault = fault;
  }

  /** `prepare` runs while everything still works. */
  static async start(fault: Fault, prepare?: (one: Outage) => Promise<unknown>): Promise<Outage> {
    const outage = new Outage(fault);
    const { cluster, placed } = outage;
    const { generation } = fault;
    if (generation !== undefined) {
      await cluster.settled();
      await restore(cluster, await backupOf(cluster), { generation, ownersStopped: true });
    }
    for (const name of ["lost", "wide"]) await cluster.create(name, 1);
    await cluster.create("map", HEALTHY);
    await placed.create({ leaseMs: 10_000 });
    await cluster.settled();
    const child = await cluster.split("wide", "m");
    for (const group of [1, 2, child]) {
      const serverIds = (group === 1 ? [4, 5, 6] : [1, 2, 3]) as ServerId[];
      await cluster.settled();
      const move = { group: group as GroupId, serverIds };
      await cluster.answer(cluster.at().keyspaces.moveShard(move, WAIT));
    }
    await cluster.settled();
    const admin = cluster.at(await cluster.leader(ROOT)).cluster;
    await cluster.answer(admin.transferLeader({ group: ROOT, toServerId: NO_REPLICA }, WAIT));
    for (const id of ["a", "b"]) await placed.join(id);
    await placed.until({ a: 6, b: 6 }, 120_000);
    await prepare?.(outage);
    if (fault.isDead) for (const id of [5, 6]) cluster.crash(id as ServerId);
    await placed.pass(4_000);
    return outage;
  }

  /** A client that reaches only the entry server, as one behind a load balancer may. */
  client(): Client {
    const address = `server-${this.fault.entry}:1`;
    const channels = (): ServerChannel => this.clients.channel(address);
    return clientOf(this.cluster.clock, [address], channels, { seed: ++this.#seed });
  }

  async range(keyspace: string, key: string): Promise<Descriptor> {
    const call = this.placed.client.directory.lookup({
      keyspace,
      key: utf8ToBytes(key),
      isPosition: true,
    });
    return (await this.placed.run(call)).route.descriptor;
  }

  /** The holder freezes anew for each call, so that no server has learnt to avoid it. */
  async timed<T>(
    call: () => Promise<T> & { loaded?: Promise<unknown> },
  ): Promise<{ value: T; tookMs: number }> {
    const { cluster } = this;
    const frozen = this.fault.isDead ? undefined : await cluster.leader(HEALTHY);
    if (frozen !== undefined) cluster.freeze(frozen);
    const startMs = cluster.clock.nowMs();
    const running = call();
    // Some verbs load modules before they connect. Virtual time must not run on meanwhile.
    await Promise.race([running.loaded, running]);
    const value = await cluster.result(running);
    const tookMs = cluster.clock.nowMs() - startMs;
    if (frozen !== undefined) cluster.thaw(frozen);
    await cluster.clock.advance(frozen !== undefined && tookMs > 100 ? 1_500 : 100);
    return { value, tookMs };
  }
}
