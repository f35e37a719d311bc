/**
 * What a node remembers for servers that may lose it (law 57): the generations in which it has had
 * a session, the purges that it has carried out, its partners (decision 0159), and the marks of
 * imports (decision 0160).
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { isTrialCluster } from "../../../common/base/trial-cluster.ts";
import type * as api from "../../../common/wire/api.ts";
import { GENERATIONS_KEPT, ITEMS_MAX, PARTNER_CHECK_MS } from "../../../common/wire/limits.ts";
import type { ImportMark, RememberedPurge } from "../../../common/wire/rpcs/cluster/backups.ts";
import { knowsOtherRestore } from "../../../common/wire/rpcs/cluster/lineage.ts";
import { localError } from "../../client/errors.ts";
import { type Issuer, noteGenerationId } from "./generation-ids.ts";
import type { LineageRecord } from "./lineage-record.ts";

type ClusterFacts = Pick<api.OpenSessionAnswer, "generationId" | "header" | "lineage">;

/** What a node that another cluster adopts must forget. */
export const NO_HISTORY: Partial<LineageRecord> = {
  generations: undefined,
  purges: undefined,
  partnerIds: undefined,
  importMarks: undefined,
};

/** The partners to list in a check-in, and what takes the ids that its answer has as removed. */
export interface PartnerCheck {
  readonly partnerIds: readonly string[];
  readonly forget: (removedIds: readonly string[]) => void;
}

export class NodeHistory {
  readonly #client: Issuer;
  readonly #record: () => LineageRecord;
  readonly #note: (change: Partial<LineageRecord>) => Promise<void>;
  /** That of the node's sessions. */
  #generation = 0;
  #lacksId = false;
  #written: Promise<void> = Promise.resolve();
  #partnersWritten: Promise<void> = Promise.resolve();
  #importsWritten: Promise<void> = Promise.resolve();
  /** How often the node has begun to share a copy. */
  #sharedCount = 0;
  #partnerCheckAtMs = -Infinity;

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

  /** What goes with the node's last report to a restored cluster. */
  get lastReport(): Pick<LineageRecord, "importMarks" | "partnerIds"> {
    const { importMarks, partnerIds } = this.#record();
    return { importMarks, partnerIds };
  }

  get importingKeyspaces(): readonly string[] {
    const { importMarks = [] } = this.#record();
    return importMarks.filter(({ isImporting }) => isImporting).map(({ keyspace }) => keyspace);
  }

  /** Resolves when the node may share copies with these nodes. */
  notePartners(nodeIds: readonly string[]): Promise<void> {
    this.#sharedCount++;
    const { partnerIds: known = [] } = this.#record();
    if (nodeIds.some((id) => !known.includes(id))) {
      const partnerIds = [...new Set([...known, ...nodeIds])].slice(-ITEMS_MAX);
      this.#partnersWritten = this.#note({ partnerIds });
    }
    return this.#partnersWritten;
  }

  /** undefined: no check is due. */
  beginPartnerCheck(nowMs: number): PartnerCheck | undefined {
    const { partnerIds = [] } = this.#record();
    if (partnerIds.length === 0 || nowMs < this.#partnerCheckAtMs) return undefined;
    this.#partnerCheckAtMs = nowMs + PARTNER_CHECK_MS;
    const sharedCount = this.#sharedCount;
    const forget = (removedIds: readonly string[]): void => {
      // A new node may have taken a removed id since, and have become a partner.
      if (this.#sharedCount !== sharedCount) return;
      const { partnerIds: known = [] } = this.#record();
      void this.#note({ partnerIds: known.filter((id) => !removedIds.includes(id)) });
    };
    return { partnerIds, forget };
  }

  /** As with purges, only a node with a lineage remembers. It ignores an unknown import's end. */
  noteImportMarks(told: readonly ImportMark[]): void {
    const { importMarks: known = [], lineage } = this.#record();
    const news = told.filter(({ isImporting, keyspace, revision }) => {
      const own = known.find((one) => one.keyspace === keyspace);
      return own === undefined ? isImporting : revision > own.revision;
    });
    if (lineage === undefined || news.length === 0) return;
    const kept = known.filter(({ keyspace }) => !news.some((one) => one.keyspace === keyspace));
    this.#importsWritten = this.#note({ importMarks: [...kept, ...news].slice(-ITEMS_MAX) });
  }

  /** Resolves when the marks that the node has been told so far are durable. */
  whenImportsNoted(): Promise<void> {
    return this.#importsWritten;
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
