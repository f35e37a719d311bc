/**
 * What a node remembers for servers that may lose it (law 57): the generations in which it has had
 * a session, and the purges that it has carried out.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { isTrialCluster } from "../../../common/base/trial-cluster.ts";
import type * as api from "../../../common/wire/api.ts";
import { GENERATIONS_KEPT, ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { RememberedPurge } from "../../../common/wire/rpcs/cluster/backups.ts";
import { knowsOtherRestore } from "../../../common/wire/rpcs/cluster/lineage.ts";
import { localError } from "../../client/errors.ts";
import { type Issuer, noteGenerationId } from "./generation-ids.ts";
import type { LineageRecord } from "./lineage-record.ts";

type ClusterFacts = Pick<api.OpenSessionAnswer, "generationId" | "header" | "lineage">;

export class NodeHistory {
  readonly #client: Issuer;
  readonly #record: () => LineageRecord;
  readonly #note: (change: Partial<LineageRecord>) => Promise<void>;
  /** That of the node's sessions. */
  #generation = 0;
  #lacksId = false;
  #written: Promise<void> = Promise.resolve();

  constructor(
    client: Issuer,
    record: () => LineageRecord,
    note: (change: Partial<LineageRecord>) => Promise<void>,
  ) {
    this.#client = client;
    this.#record = record;
    this.#note = note;
  }

  /** The node is in a restored cluster that has yet to reach the version with ids. */
  get lacksId(): boolean {
    return this.#lacksId;
  }

  get purges(): readonly RememberedPurge[] | undefined {
    return this.#record().purges;
  }

  /** Throws UNTRUSTED for a session of another restore. */
  async enter(cluster: ClusterFacts): Promise<void> {
    const { generation } = cluster.header;
    if (this.#knowsOther(cluster)) {
      const message =
        `this node knows generation ${generation} from another restore, whose epochs the cluster ` +
        `would repeat; restore again with --generation ${generation + 1} or higher`;
      throw localError("UNTRUSTED", message);
    }
    this.#generation = generation;
    await this.learn(cluster);
  }

  /** Resolves when the id is recorded, if the answer has one for the node's generation. */
  async learn(cluster: ClusterFacts): Promise<void> {
    const { generationId, header, lineage } = cluster;
    const { generation } = header;
    if (generation !== this.#generation || this.#knowsOther(cluster)) return;
    this.#lacksId = generation > 0 && generationId === undefined;
    if (generationId === undefined) return;
    noteGenerationId(this.#client, generation, generationId);
    // A trial proves nothing about the generations of the real cluster.
    if (isTrialCluster(header.clusterId)) return;
    const { generations: known = [] } = this.#record();
    if (!known.some((one) => one.generationId === generationId && one.lineage === lineage)) {
      const others = known.filter((one) => one.generationId !== generationId);
      const own = { generation, generationId, ...(lineage && { lineage }) };
      this.#written = this.#note({ generations: [...others, own].slice(-GENERATIONS_KEPT) });
    }
    await this.#written;
  }

  /** Only a node with a lineage remembers, because any other may join an unrelated cluster. */
  async onPurge({ deletionId, keyspace, namespace = keyspace }: api.Deletion): Promise<void> {
    const { lineage, purges = [] } = this.#record();
    const upTo = deletionId as number as Epoch;
    const isKnown = purges.some((one) => one.keyspace === keyspace && one.upTo >= upTo);
    if (lineage === undefined || isKnown) return;
    const epochFloor = Number(namespace.slice(keyspace.length + 1)) as Epoch;
    const others = purges.filter((one) => one.keyspace !== keyspace);
    await this.#note({ purges: [...others, { keyspace, epochFloor, upTo }].slice(-ITEMS_MAX) });
  }

  #knowsOther({ generationId, header: { generation }, lineage }: ClusterFacts): boolean {
    const { generations = [] } = this.#record();
    return knowsOtherRestore(generations, { generation, generationId, lineage });
  }
}
