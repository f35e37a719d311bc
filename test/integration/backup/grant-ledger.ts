// Every grant that watches have shown, over all the clusters of a drill. A range's epoch must rise
// with each new owner, and never name two owners or two clusters.
import { REVISION_INDEX_LIMIT } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";

interface Seen {
  readonly epoch: number;
  /** Cluster, generation, node and incarnation. */
  readonly owner: string;
  isOwned: boolean;
  readonly inSyncCount: number;
}

export class GrantLedger {
  readonly violations: string[] = [];
  highestEpoch = 0;
  readonly #ranges = new Map<string, Seen>();

  /** Until the client is closed. A watch of an earlier generation fails, and is begun again. */
  follow(client: Client, keyspace: string): void {
    const watch = async (): Promise<void> => {
      for await (const frame of client.watch({ keyspace, everyRevision: true })) {
        const where = `${frame.header.clusterId}/${frame.header.generation}`;
        if (frame.kind === "snapshot") for (const range of frame.ranges) this.#note(where, range);
        if (frame.kind !== "changes") continue;
        for (const { after } of frame.revisions.flatMap(({ changes }) => changes)) {
          if (after !== undefined) this.#note(where, after);
        }
      }
    };
    watch().catch((error: unknown) => {
      if (String(error).includes("another generation")) this.follow(client, keyspace);
      else this.violations.push(`the watch failed: ${String(error)}`);
    });
  }

  get areReplicated(): boolean {
    return [...this.#ranges.values()].every(({ inSyncCount }) => inSyncCount > 1);
  }

  ownedIn(generation: number): number {
    return [...this.#ranges.values()].filter(
      ({ epoch, isOwned }) => isOwned && Math.floor(epoch / REVISION_INDEX_LIMIT) === generation,
    ).length;
  }

  #note(where: string, { descriptor }: RangeRecord): void {
    const { epoch, rangeId } = descriptor;
    const last = this.#ranges.get(rangeId);
    if (last !== undefined) last.isOwned = false;
    if (descriptor.owner === undefined) return;
    const owner = `${where} ${descriptor.owner.nodeId}@${descriptor.owner.incarnation}`;
    if (last !== undefined && epoch <= last.epoch && (epoch < last.epoch || owner !== last.owner)) {
      this.violations.push(
        `${rangeId}: ${owner} has ${epoch} after ${last.owner} had ${last.epoch}`,
      );
    }
    const inSyncCount = descriptor.replicas.filter(({ inSync }) => inSync).length;
    this.#ranges.set(rangeId, { epoch, owner, isOwned: true, inSyncCount });
    this.highestEpoch = Math.max(this.highestEpoch, epoch);
  }
}
