// A virtual cluster that loses its quorum, and is recovered.
import type { NewStore } from "../../../src/directory/backup/data-dir.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import type { RecoveryPlan } from "../../../src/common/wire/api.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { CALL, diskOf, untilServed } from "./support.ts";

export const RECOVERY = {
  apply: true,
  generation: undefined,
  ownersStopped: true,
  acceptDataLoss: false,
  waitForNodes: [],
};

export class Disaster {
  readonly stores: NewStore[] = [];
  readonly placed: VirtualNodes;

  constructor(count: number) {
    const replaceStore = async (store: NewStore): Promise<void> => void this.stores.push(store);
    const backupPortsOf = () => ({ wallNowMs: () => 0, replaceStore, onDiverged() {} });
    this.placed = new VirtualNodes({ count, backupPortsOf });
  }

  /** Starts node a and keyspace kv. Returns the servers that lead nothing. */
  async begin(): Promise<ServerId[]> {
    const { cluster } = this.placed;
    await this.placed.join("a");
    await this.placed.create();
    await this.placed.until({ a: 12 });
    const leaders = [await cluster.leader(ROOT), await cluster.leader(SHARD)];
    return cluster.ids.filter((id) => !leaders.includes(id));
  }

  loseAllBut(...survivors: ServerId[]): void {
    const { cluster } = this.placed;
    for (const id of cluster.ids) if (!survivors.includes(id)) cluster.crash(id);
    for (const id of survivors)
      for (const group of [ROOT, ...cluster.core(id).groups.shards.keys()])
        cluster.unstall(id, group);
  }

  ask(id: ServerId, apply = true): Promise<RecoveryPlan> {
    const { cluster } = this.placed;
    return cluster.answer(cluster.core(id).services.cluster.recover({ ...RECOVERY, apply }, CALL));
  }

  async recover(id: ServerId): Promise<RecoveryPlan> {
    const { cluster } = this.placed;
    const plan = await this.ask(id);
    this.loseAllBut();
    cluster.startFrom(id, await diskOf(there(this.stores[0]).image, id, [id]));
    await untilServed(this.placed, 12, 1);
    return plan;
  }

  async keyspaces(): Promise<string[]> {
    const { client } = this.placed;
    const { keyspaces } = await this.placed.run(client.keyspaces.listKeyspaces({}));
    return keyspaces.map(({ name, rangeCount }) => `${name}:${rangeCount}`);
  }
}
