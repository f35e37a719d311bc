/**
 * A storage node's side of law 49. It asks a cluster whether the node's data belongs there, records
 * the lineage before the first local data, and remembers the epochs by which the node can later
 * prove that the cluster has gone back in time.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import { isTrialCluster } from "../../../common/base/trial-cluster.ts";
import type * as api from "../../../common/wire/api.ts";
import type { Client } from "../../client/client.ts";
import { asCoordinationError, CoordinationError } from "../../client/errors.ts";
import type { Timers } from "../../client/ports.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import { sleep, Waker } from "../../client/wait.ts";
import type { EpochMemory, RememberedEpoch } from "../epochs/epochs.ts";
import type { EventRange } from "../seat-events.ts";
import type { LineageMemory, LineageRecord } from "./lineage-record.ts";
import {
  generationOfEpoch,
  highestEpochs,
  highestGeneration,
  type LineageStore,
  markedKeyspaces,
  otherClusterText,
} from "./own-data.ts";
import { withEpochs } from "./seen-epochs.ts";

/** A cluster without a lineage is asked for one at these intervals, which double. */
const ASK_MS = { first: 1_000, most: 20_000 };
/** Many ranges leave a node at once, and one lookup speaks for them all. */
const LOOKUP_PAUSE_MS = 100;

/** Twice as many as a cluster can have, so the rest are of deleted keyspaces. */
const KINDS_MAX = 2_000;

export interface LineageParts {
  readonly client: Client;
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly memory: LineageMemory;
  readonly epochs: EpochMemory;
  readonly store?: LineageStore | undefined;
}

type Granted = Pick<EventRange, "epoch" | "epochFloor" | "keyspace">;

export class NodeLineage {
  readonly #with: LineageParts;
  #record: LineageRecord;
  /** The write that has made `#record` durable, or will. */
  #written: Promise<void> = Promise.resolve();
  #storeLineage: string | undefined;
  #storeStep: number;
  #isStoreOwn = true;
  /** undefined: the cluster has none yet. */
  #clusterLineage: string | undefined;
  /** Whether the cluster has accounted for the data that the node had before this process. */
  #isVouchedFor = false;
  /** What a cluster has refused. The data cannot change while the node waits. */
  #refusedEpochs: readonly api.KeyEpoch[] | undefined;
  /** One in which the node is known to have local data. */
  #localKeyspace: string | undefined;
  /** By keyspace name: whether it has local data, as of an epoch floor. */
  readonly #kinds = new Map<string, { readonly epochFloor: number; readonly isLocal: boolean }>();
  /** The unproven keyspaces that the cluster could not account for, since it had no such data. */
  #unjudged: readonly string[] = [];
  /** By shard and keyspace: the range that left the node last. */
  readonly #left = new Map<string, EventRange>();
  readonly #learnt: api.KeyEpoch[] = [];
  readonly #news = new Waker();
  readonly #doubts = new Waker();

  constructor(parts: LineageParts) {
    this.#with = parts;
    const { epochs, memory, store } = parts;
    this.#record = memory.stored ?? {
      lineage: undefined,
      unproven: markedKeyspaces(epochs),
      seen: undefined,
    };
    this.#storeLineage = store?.lineage;
    this.#storeStep = Math.max(store?.step ?? 0, this.#record.storeStep ?? 0);
  }

  /** Of the cluster that has answered last; undefined: it has none yet. */
  get clusterLineage(): string | undefined {
    return this.#clusterLineage;
  }

  /** The store was put back to an image from before the node's last grant or hand-over. */
  get isStoreOlder(): boolean {
    const { memory, store } = this.#with;
    return store !== undefined && store.step < (memory.stored?.storeStep ?? 0);
  }

  /** What the node states when it asks for a session. */
  get sessionFields(): Pick<api.OpenSessionRequest, "lineage" | "seen"> {
    const { lineage, seen } = this.#record;
    return { ...(lineage && { lineage }), ...(seen && { seen }) };
  }

  /** Why the node takes no part in a cluster of another lineage. */
  get otherClusterText(): string {
    const { memory, nodeId, store } = this.#with;
    return otherClusterText(nodeId, memory.place, store !== undefined);
  }

  /** Returns why the node must not register, if it must not. Throws if a call or disk fails. */
  async check(signal: AbortSignal | undefined): Promise<string | undefined> {
    const own = [...new Set([this.#record.lineage, this.#storeLineage])].filter(Boolean);
    // A node with a lineage shows its epochs only once it is refused, for an operator's adoption.
    const isPlain = own.length === 1 && this.#refusedEpochs === undefined;
    const shown = isPlain ? [] : await this.#localEpochs(own.length > 0, signal);
    // If the directory and the store disagree, the cluster is shown the one that it must refuse.
    const stated = own.find((one) => one !== this.#clusterLineage) ?? own[0];
    const answer = await this.#ask(stated, shown, signal);
    if (answer === undefined) return this.#checkOlderServers(own.length > 0, shown, signal);
    this.#clusterLineage = answer.lineage;
    const isDivided = own.length > 1 && answer.isAdopted !== true;
    if (!answer.isAdmitted || isDivided) {
      this.#refusedEpochs ??= isPlain ? await this.#localEpochs(true, signal) : shown;
      return isPlain ? this.check(signal) : this.otherClusterText;
    }
    this.#isVouchedFor = true;
    this.#localKeyspace = shown[0]?.keyspace;
    if (own.length === 0)
      this.#unjudged = this.#record.unproven.filter((one) => !this.#isLocal(one));
    const lineage = answer.lineage ?? own[0];
    if (lineage === undefined || own.length + shown.length === 0) return undefined;
    if (answer.isAdopted === true) {
      await this.#with.store?.record(lineage);
      this.#storeLineage = lineage;
    }
    if (lineage !== this.#record.lineage) await this.#write({ lineage, unproven: [] });
    return undefined;
  }

  /** Without a lineage, only marks from before the record can be of local data. */
  async #localEpochs(
    hasLineage: boolean,
    signal: AbortSignal | undefined,
  ): Promise<readonly api.KeyEpoch[]> {
    await this.#readKinds(undefined, signal);
    const { unproven } = this.#record;
    const counts = (name: string): boolean =>
      this.#isLocal(name) && (hasLineage || unproven.includes(name));
    return this.#refusedEpochs ?? highestEpochs(this.#with.epochs, this.#with.store, counts);
  }

  /** These servers know no lineages. Only a restore leads back to them from a cluster with one. */
  async #checkOlderServers(
    hasLineage: boolean,
    shown: readonly api.KeyEpoch[],
    signal: AbortSignal | undefined,
  ): Promise<string | undefined> {
    this.#isVouchedFor = hasLineage || shown.length === 0;
    if (!hasLineage) return undefined;
    const first = { pageSize: 1, skipCounts: true };
    const { header } = await this.#with.client.keyspaces.listKeyspaces(first, { signal });
    return header.generation === 0 ? this.otherClusterText : undefined;
  }

  #isLocal(keyspace: string): boolean {
    return this.#kinds.get(keyspace)?.isLocal === true;
  }

  /**
   * The node runs on a store that no operator has accepted. Whether that happens or the node's own
   * store comes back, neither may look old at the next start.
   */
  async onOtherStore(): Promise<void> {
    this.#isStoreOwn = false;
    if (this.#storeStep > 0) await this.#with.store?.recordStep(this.#storeStep);
  }

  onSessionOpened({ lineage }: api.OpenSessionAnswer): void {
    this.#clusterLineage = lineage;
    if (lineage === undefined) this.#doubts.wake();
  }

  /** False: the refusal is from another lineage, or from a shard that is behind the node's view. */
  isOwnRefusal({ metadata }: api.Refusal, asOf: number): boolean {
    const { lineage } = this.#record;
    if (lineage === undefined) return true;
    return (
      (metadata["lineage"] ?? lineage) === lineage && Number(metadata["revision"] ?? asOf) >= asOf
    );
  }

  /** Servers of an earlier generation never ask for a session, so they are told in another way. */
  onRefused({ metadata }: api.Refusal): void {
    if (metadata["cause"] === "superseded" && this.#record.lineage) this.#doubts.wake();
  }

  /**
   * Records the lineage if one of these grants brings local data. Returns why the node must not
   * take a keyspace's ranges, by its name. Throws if a call or the disk fails.
   */
  async prepare(
    granted: readonly Granted[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>> {
    const byName = new Map(granted.map((one) => [one.keyspace, one]));
    const stale = [...byName.values()].filter(
      ({ epochFloor = 0, keyspace }) => this.#kinds.get(keyspace)?.epochFloor !== epochFloor,
    );
    if (stale.length > 0) await this.#readKinds(stale, signal);
    const objections = new Map<string, string>();
    for (const grant of byName.values()) {
      if (this.#kinds.get(grant.keyspace)?.isLocal === false) continue;
      if (this.#hasForeignMarks(grant)) objections.set(grant.keyspace, this.otherClusterText);
      else await this.beforeLocalData(grant.keyspace);
    }
    return objections;
  }

  /** Whether {@link prepare} may have anything to do. */
  get mayNeedRecord(): boolean {
    const { lineage } = this.#record;
    const isStoreBehind = this.#with.store !== undefined && this.#storeLineage !== lineage;
    return lineage === undefined || isStoreBehind || this.#unjudged.length > 0;
  }

  /** Resolves when the node may store local data of the keyspace. Rejects if the disk fails. */
  async beforeLocalData(keyspace: string): Promise<void> {
    this.#localKeyspace = keyspace;
    const { unproven } = this.#record;
    if (this.#record.lineage === undefined) {
      const lineage = this.#isVouchedFor ? this.#clusterLineage : undefined;
      if (lineage !== undefined) void this.#write({ lineage, unproven: [] });
      else if (!unproven.includes(keyspace))
        void this.#write({ unproven: [...unproven, keyspace] });
    }
    await this.#written;
    const { lineage } = this.#record;
    if (lineage === undefined || lineage === this.#storeLineage) return;
    // A store that fails or hangs stores no data either, and must not keep the node from saying so.
    this.#storeLineage = lineage;
    this.#with.store?.record(lineage).catch(() => (this.#storeLineage = undefined));
  }

  /** The node has stored the epochs of these ranges. */
  onStored(group: GroupId, ranges: readonly RememberedEpoch[]): void {
    for (const { epoch, keyspace, span } of ranges)
      this.#learnt.push({ keyspace, key: span.startKey, epoch, group });
    this.#news.wake();
  }

  /**
   * A range has left. An old map would give it back to this node, whose copy is stale by then. So
   * the node learns its successor's epoch, and need not wait for that node to say so.
   */
  onEnded(range: EventRange): void {
    if (this.#record.lineage === undefined) return;
    this.#left.set(`${range.group} ${range.keyspace}`, range);
    this.#news.wake();
  }

  /** Runs until the node stops. Rejects if its directory fails. */
  async run(timers: Timers, stopped: AbortSignal): Promise<void> {
    await Promise.all([this.#recordEpochs(timers, stopped), this.#awaitLineage(timers, stopped)]);
  }

  async #recordEpochs(timers: Timers, stopped: AbortSignal): Promise<void> {
    const { client } = this.#with;
    for (let isLast = false; !isLast; await sleep(timers, LOOKUP_PAUSE_MS, stopped)) {
      await this.#news.pause(timers, undefined, stopped);
      isLast = stopped.aborted;
      for (const [name, { keyspace, span }] of Array.from(this.#left)) {
        this.#left.delete(name);
        const key = span.startKey;
        const found = await client.directory
          .lookup({ keyspace, key }, { signal: stopped })
          .catch(asCoordinationError);
        if (found instanceof CoordinationError) continue;
        const { epoch, group } = found.route.descriptor;
        this.#learnt.push({ keyspace, key, epoch, group });
      }
      const learnt = this.#learnt.splice(0);
      const { clusterId } = client;
      const lineage = this.#clusterLineage;
      if (clusterId === undefined || lineage === undefined || isTrialCluster(clusterId)) continue;
      const seen = withEpochs(this.#record.seen, { clusterId, lineage }, learnt);
      if (seen === this.#record.seen) continue;
      await this.#write({ seen });
      if (!isLast) void this.#stepStore(stopped);
    }
  }

  /** The store goes first, so a crash can only leave it ahead. A failure is noticed elsewhere. */
  async #stepStore(stopped: AbortSignal): Promise<void> {
    const { store } = this.#with;
    if (store === undefined || this.#record.lineage === undefined) return;
    const step = ++this.#storeStep;
    const storeStep = await store.recordStep(step).then(
      () => step,
      () => 0,
    );
    if (stopped.aborted || !this.#isStoreOwn || storeStep <= (this.#record.storeStep ?? 0)) return;
    await this.#write({ storeStep }).catch(() => {});
  }

  /** A cluster gets its lineage at version 7, or after a restore from this very question. */
  async #awaitLineage(timers: Timers, stopped: AbortSignal): Promise<void> {
    for (let pauseMs = ASK_MS.first; !stopped.aborted;) {
      if (this.#clusterLineage !== undefined) {
        await this.#doubts.pause(timers, undefined, stopped);
        pauseMs = ASK_MS.first;
      }
      await sleep(timers, pauseMs, stopped);
      pauseMs = Math.min(2 * pauseMs, ASK_MS.most);
      const answer = await this.#ask(this.#record.lineage, [], stopped).catch(asCoordinationError);
      if (answer instanceof CoordinationError || answer?.isAdmitted !== true) continue;
      this.#clusterLineage = answer.lineage;
      if (this.#localKeyspace !== undefined) await this.beforeLocalData(this.#localKeyspace);
    }
  }

  /** undefined: the servers are of a release that knows no lineages. */
  async #ask(
    lineage: string | undefined,
    shown: readonly api.KeyEpoch[],
    signal: AbortSignal | undefined,
  ): Promise<api.CheckLineageAnswer | undefined> {
    const { client, dataUuid, epochs, nodeId } = this.#with;
    const generation = highestGeneration(epochs, shown);
    const request = { nodeId, dataUuid, lineage, epochs: shown, generation };
    try {
      return await client.ownership.checkLineage(request, { signal });
    } catch (error) {
      if (asCoordinationError(error).reason === "INVALID") return undefined;
      throw error;
    }
  }

  /** Reads the keyspaces of these grants, or all. A name has one kind for each epoch floor. */
  async #readKinds(
    granted: readonly Granted[] | undefined,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const names = granted?.map(({ keyspace }) => keyspace);
    const records = await keyspacesByName(this.#with.client, { names, signal });
    if (granted === undefined || this.#kinds.size > KINDS_MAX) this.#kinds.clear();
    const floors = new Map(granted?.map(({ epochFloor, keyspace }) => [keyspace, epochFloor]));
    for (const name of names ?? records.keys()) {
      const isLocal = records.get(name)?.dataKind === "local";
      this.#kinds.set(name, { epochFloor: floors.get(name) ?? 0, isLocal });
    }
  }

  /** Marks from before lineages, in a keyspace that this cluster has only made since the check. */
  #hasForeignMarks({ epoch, epochFloor, keyspace }: Granted): boolean {
    if (!this.#unjudged.includes(keyspace)) return false;
    const mark = this.#with.epochs.highWater(keyspace, WHOLE_SPAN);
    if (mark > (epochFloor ?? 0) && generationOfEpoch(mark) >= generationOfEpoch(epoch))
      return true;
    this.#unjudged = this.#unjudged.filter((name) => name !== keyspace);
    return false;
  }

  #write(change: Partial<LineageRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change };
    this.#written = this.#with.memory.write(this.#record);
    return this.#written;
  }
}
