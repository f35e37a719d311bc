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
import { sleep, Waker } from "../../client/wait.ts";
import type { EpochMemory } from "../epochs/epochs.ts";
import type { EventRange } from "../seat-events.ts";
import { namedKeyspaces, type ServedKeyspaces } from "../served-keyspaces.ts";
import {
  earlierLayout,
  type Granted,
  hasLayout,
  KeyspaceKinds,
  misfitOf,
  withLayouts,
} from "./keyspace-kinds.ts";
import type { LineageMemory, LineageRecord } from "./lineage-record.ts";
import {
  generationOfEpoch,
  highestEpochs,
  highestGeneration,
  type LineageStore,
  markedKeyspaces,
  otherClusterText,
} from "./own-data.ts";
import { NO_HISTORY, NodeHistory } from "./node-history.ts";
import { StoreSteps } from "./store-steps.ts";
import { maskPasswords } from "../../../common/base/text/passwords.ts";
import type { KeyEpoch, SeenEpochs } from "../../../common/wire/api.ts";
import { KEY_EPOCHS_MAX } from "../../../common/wire/limits.ts";

/** A cluster without a lineage is asked for one at these intervals, which double. */
const ASK_MS = { first: 1_000, most: 20_000 };
/**
 * Many ranges change hands at once, and one lookup and one step of the store speak for them all.
 * The step follows this pause, because its two syncs would hold up the requests of a hand-over.
 */
const SETTLE_MS = 100;

export interface LineageParts {
  readonly client: Client;
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly keyspaces?: ServedKeyspaces | undefined;
  readonly memory: LineageMemory;
  readonly epochs: EpochMemory;
  readonly store?: LineageStore | undefined;
}

export class NodeLineage {
  /** undefined: the node has no store with a mover. */
  readonly storeSteps: StoreSteps | undefined;
  readonly history: NodeHistory;
  readonly #with: LineageParts;
  #record: LineageRecord;
  /** The write that has made `#record` durable, or will. */
  #written: Promise<void> = Promise.resolve();
  #hasFailedNote = false;
  #storeLineage: string | undefined;
  /** undefined: the cluster has none yet. */
  #clusterLineage: string | undefined;
  /** Whether the cluster has accounted for the data that the node had before this process. */
  #isVouchedFor = false;
  /** What a cluster has refused. The data cannot change while the node waits. */
  #refusedEpochs: readonly api.KeyEpoch[] | undefined;
  /** One in which the node is known to have local data. */
  #localKeyspace: string | undefined;
  readonly #kinds: KeyspaceKinds;
  /** Those of the node's keyspaces that had local data when it last showed its epochs. */
  #localNames: ReadonlySet<string> = new Set();
  /** By keyspace name: a stored grant whose layout is not recorded yet. */
  readonly #granted = new Map<string, Granted>();
  /** By shard and keyspace: the range that left the node last. */
  readonly #left = new Map<string, EventRange>();
  /** The write of the latest epochs, unless the store's step has followed it. */
  #learnt: Promise<void> | undefined;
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
    this.history = new NodeHistory(
      parts.client,
      () => this.#record,
      (change) => this.#note(change),
    );
    this.#kinds = new KeyspaceKinds(parts.client);
    this.#storeLineage = store?.lineage;
    const noted = this.#record.storeStep ?? 0;
    const note = (storeStep: number): Promise<void> => this.#note({ storeStep });
    this.storeSteps = store && new StoreSteps(store, noted, note);
  }

  /** Of the cluster that has answered last; undefined: it has none yet. */
  get clusterLineage(): string | undefined {
    return this.#clusterLineage;
  }

  /** What the node states when it asks for a session. */
  get sessionFields(): Pick<api.OpenSessionRequest, "generations" | "lineage" | "seen"> {
    const { generations, lineage, seen } = this.#record;
    return {
      ...(lineage && { lineage }),
      ...(seen && { seen }),
      ...(generations && { generations }),
    };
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
    this.#clusterLineage = answer.lineage;
    const isDivided = own.length > 1 && answer.isAdopted !== true;
    if (!answer.isAdmitted || isDivided) {
      this.#refusedEpochs ??= isPlain ? await this.#localEpochs(true, signal) : shown;
      return isPlain ? this.check(signal) : this.otherClusterText;
    }
    this.#isVouchedFor = true;
    if (this.storeSteps !== undefined) this.storeSteps.logged = answer.storePosition;
    const isAdopted = answer.isAdopted === true;
    await this.#noteUnjudged(own.length > 0, isAdopted);
    // This cluster has made those keyspaces after the node's marks, so its map proves nothing.
    this.#localKeyspace = shown.find((one) => !this.#unjudged.includes(one.keyspace))?.keyspace;
    const lineage = answer.lineage ?? own[0];
    if (lineage === undefined || (own.length === 0 && !this.#localKeyspace)) return undefined;
    if (isAdopted) {
      await this.#write({ layouts: undefined, ...NO_HISTORY });
      await this.#with.store?.record(lineage);
      this.#storeLineage = lineage;
    }
    if (lineage !== this.#record.lineage) await this.#write({ lineage, unproven: [] });
    return undefined;
  }

  /** The list outlasts the process, because the cluster's epochs may pass the marks meanwhile. */
  async #noteUnjudged(hasLineage: boolean, isAdopted: boolean): Promise<void> {
    const { unjudged, unproven } = this.#record;
    const lineage = this.#clusterLineage;
    const isSame = lineage !== undefined && unjudged?.lineage === lineage && !isAdopted;
    const kept = isSame ? this.#unjudged : [];
    const unknown = hasLineage ? [] : unproven.filter((one) => !this.#localNames.has(one));
    const names = [...new Set([...kept, ...unknown])];
    const next = names.length === 0 ? undefined : { ...(lineage && { lineage }), names };
    if (JSON.stringify(next) !== JSON.stringify(unjudged)) await this.#write({ unjudged: next });
  }

  get #unjudged(): readonly string[] {
    return this.#record.unjudged?.names ?? [];
  }

  /** Without a lineage, only marks from before the record can be of local data. */
  async #localEpochs(
    hasLineage: boolean,
    signal: AbortSignal | undefined,
  ): Promise<readonly api.KeyEpoch[]> {
    const served = namedKeyspaces(this.#with.keyspaces);
    const own = [...served, ...markedKeyspaces(this.#with.epochs), ...this.#record.unproven];
    this.#localNames = await this.#kinds.readLocal(served.length > 0 ? own : [], signal);
    const { unproven } = this.#record;
    const counts = (name: string): boolean =>
      this.#localNames.has(name) && (hasLineage || unproven.includes(name));
    return this.#refusedEpochs ?? highestEpochs(this.#with.epochs, this.#with.store, counts);
  }

  onSessionOpened({ lineage }: api.OpenSessionAnswer): void {
    this.#clusterLineage = lineage;
    if (lineage === undefined || this.history.lacksId) this.#doubts.wake();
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
    const each = [...new Map(granted.map((one) => [one.keyspace, one])).values()];
    const kinds = await this.#kinds.read(each, signal);
    const objections = new Map<string, string>();
    for (const grant of each) {
      const kind = kinds.get(grant.keyspace);
      const misfit = misfitOf(earlierLayout(this.#record.layouts ?? [], grant), kind);
      if (misfit !== undefined) objections.set(grant.keyspace, misfit);
      else if (kind?.isLocal === false) continue;
      else if (this.#hasForeignMarks(grant)) objections.set(grant.keyspace, this.otherClusterText);
      else await this.beforeLocalData(grant.keyspace);
    }
    return objections;
  }

  /** Whether {@link prepare} may have anything to do. */
  needsPreparing(granted: readonly Granted[]): boolean {
    const { layouts = [] } = this.#record;
    return this.mayNeedRecord || granted.some((one) => earlierLayout(layouts, one));
  }

  /** Whether {@link beforeLocalData} may have anything to do. */
  get mayNeedRecord(): boolean {
    const { lineage } = this.#record;
    const isStoreBehind = this.#with.store !== undefined && this.#storeLineage !== lineage;
    return lineage === undefined || isStoreBehind || this.#unjudged.length > 0;
  }

  /** Resolves when the node may store local data of the keyspace. Rejects if the disk fails. */
  async beforeLocalData(keyspace: string): Promise<void> {
    this.#localKeyspace = keyspace;
    const { unjudged, unproven } = this.#record;
    if (unjudged?.names.includes(keyspace)) {
      const names = unjudged.names.filter((name) => name !== keyspace);
      void this.#write({ unjudged: { ...unjudged, names } }).catch(() => {});
    }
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

  /**
   * The node has begun to store the epochs of these ranges. If that was in this turn, a data
   * directory makes both records durable with one sync.
   */
  onStoring(group: GroupId, ranges: readonly (Granted & Pick<EventRange, "span">)[]): void {
    const latest = new Map<string, KeyEpoch>();
    for (const range of ranges) {
      const { epoch, keyspace, span } = range;
      if (epoch <= (latest.get(keyspace)?.epoch ?? 0)) continue;
      latest.set(keyspace, { keyspace, key: span.startKey, epoch, group });
      if (this.#record.lineage !== undefined) this.#granted.set(keyspace, range);
    }
    this.#learn([...latest.values()]);
    this.#news.wake();
  }

  /** The node keeps a copy of a range. After a rebuild, that may be the only one. */
  onCopying(range: Granted): void {
    const { layouts = [], lineage } = this.#record;
    if (lineage === undefined || hasLayout(layouts, range)) return;
    this.#granted.set(range.keyspace, range);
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

  /** Runs until the node stops. Rejects if its lineage cannot be recorded. */
  async run(timers: Timers, stopped: AbortSignal): Promise<void> {
    await Promise.all([this.#recordEpochs(timers, stopped), this.#awaitLineage(timers, stopped)]);
  }

  async #recordEpochs(timers: Timers, stopped: AbortSignal): Promise<void> {
    while (!stopped.aborted) {
      await this.#news.pause(timers, undefined, stopped);
      this.#learn(await this.#lookUpSuccessors(stopped));
      const granted = [...this.#granted.values()];
      this.#granted.clear();
      if (granted.length > 0 && this.#source) void this.#recordLayouts(granted, stopped);
      await sleep(timers, SETTLE_MS, stopped);
      const learnt = this.#learnt;
      if (learnt === undefined) continue;
      this.#learnt = undefined;
      await learnt;
      if (this.#record.lineage !== undefined) void this.storeSteps?.advance(stopped);
    }
    await this.#learnt;
  }

  async #lookUpSuccessors(signal: AbortSignal): Promise<readonly KeyEpoch[]> {
    const epochs: KeyEpoch[] = [];
    for (const [name, { keyspace, span }] of Array.from(this.#left)) {
      this.#left.delete(name);
      const key = span.startKey;
      const found = await this.#with.client.directory
        .lookup({ keyspace, key, isPosition: true }, { signal })
        .catch(asCoordinationError);
      if (found instanceof CoordinationError) continue;
      const { epoch, group } = found.route.descriptor;
      epochs.push({ keyspace, key, epoch, group });
    }
    return epochs;
  }

  #learn(epochs: readonly KeyEpoch[]): void {
    const source = this.#source;
    if (source === undefined) return;
    const seen = withEpochs(this.#record.seen, source, epochs);
    if (seen !== this.#record.seen) this.#learnt = this.#note({ seen });
  }

  /** The cluster that grants the epochs. undefined: they must not be recorded. */
  get #source(): Omit<SeenEpochs, "epochs"> | undefined {
    const { clusterId } = this.#with.client;
    const lineage = this.#clusterLineage;
    if (clusterId === undefined || lineage === undefined) return undefined;
    return isTrialCluster(clusterId) ? undefined : { clusterId, lineage };
  }

  /** No grant waits for this, because the root may be down. The next grant tries again. */
  async #recordLayouts(granted: readonly Granted[], stopped: AbortSignal): Promise<void> {
    const news = granted.filter((one) => !hasLayout(this.#record.layouts ?? [], one));
    const kinds = await this.#kinds.read(news, stopped).catch(asCoordinationError);
    if (kinds instanceof CoordinationError) return;
    const { layouts: known = [] } = this.#record;
    const layouts = withLayouts(known, kinds.values());
    if (layouts !== known && !stopped.aborted) await this.#note({ layouts });
  }

  /** A new cluster has no lineage yet, and a restored one gets it from this very question. */
  async #awaitLineage(timers: Timers, stopped: AbortSignal): Promise<void> {
    for (let pauseMs = ASK_MS.first; !stopped.aborted;) {
      if (this.#clusterLineage !== undefined && !this.history.lacksId) {
        await this.#doubts.pause(timers, undefined, stopped);
        pauseMs = ASK_MS.first;
      }
      await sleep(timers, pauseMs, stopped);
      pauseMs = Math.min(2 * pauseMs, ASK_MS.most);
      const answer = await this.#ask(this.#record.lineage, [], stopped).catch(asCoordinationError);
      if (answer instanceof CoordinationError || !answer.isAdmitted) continue;
      this.#clusterLineage = answer.lineage;
      await this.history.learn(answer);
      if (this.#localKeyspace !== undefined) await this.beforeLocalData(this.#localKeyspace);
    }
  }

  #ask(
    lineage: string | undefined,
    shown: readonly api.KeyEpoch[],
    signal: AbortSignal | undefined,
  ): Promise<api.CheckLineageAnswer> {
    const { client, dataUuid, epochs, nodeId } = this.#with;
    const generation = highestGeneration(epochs, shown);
    const request = { nodeId, dataUuid, lineage, epochs: shown, generation };
    return client.ownership.checkLineage(request, { signal });
  }

  /** Marks from before lineages, in a keyspace that this cluster has only made since the check. */
  #hasForeignMarks({ epoch, epochFloor, keyspace }: Granted): boolean {
    if (!this.#unjudged.includes(keyspace)) return false;
    const mark = this.#with.epochs.highWater(keyspace, WHOLE_SPAN);
    return mark > (epochFloor ?? 0) && generationOfEpoch(mark) >= generationOfEpoch(epoch);
  }

  /** Writes the record again if its last write has failed, which has been warned of. */
  retryNote(): void {
    if (!this.#hasFailedNote) return;
    this.#hasFailedNote = false;
    this.#with.memory.write(this.#record).catch(() => void (this.#hasFailedNote = true));
  }

  /** A failure here does not stop the node, which must be able to drain on a full disk. */
  async #note(change: Partial<LineageRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change };
    this.#hasFailedNote = false;
    await this.#with.memory.write(this.#record).catch((error: unknown) => {
      this.#hasFailedNote = true;
      const problem = `${this.#with.memory.place} cannot be written (${String(error)}); repair it`;
      const { warningLog } = this.#with.client;
      if (warningLog === undefined) process.emitWarning(maskPasswords(problem));
      else warningLog.write("warn", "data directory fails", { problem });
    });
  }

  #write(change: Partial<LineageRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change };
    this.#written = this.#with.memory.write(this.#record);
    return this.#written;
  }
}

// The latest epoch that a node has learnt in each keyspace and shard. Whatever a cluster loses by
// going back in time, it loses the latest things too, so these few epochs stand for all the others.

/** Returns `seen` itself if nothing changes. What another cluster has said is dropped. */
export function withEpochs(
  seen: SeenEpochs | undefined,
  { clusterId, lineage }: Omit<SeenEpochs, "epochs">,
  learnt: readonly KeyEpoch[],
): SeenEpochs | undefined {
  const isSame = seen?.clusterId === clusterId && seen.lineage === lineage;
  const latest = new Map((isSame ? seen.epochs : []).map((one) => [nameOf(one), one]));
  let hasChanged = false;
  for (const one of learnt) {
    if (one.epoch <= (latest.get(nameOf(one))?.epoch ?? 0)) continue;
    latest.delete(nameOf(one));
    latest.set(nameOf(one), one);
    hasChanged = true;
  }
  if (!hasChanged) return seen;
  return { clusterId, lineage, epochs: [...latest.values()].slice(-KEY_EPOCHS_MAX) };
}

function nameOf({ group, keyspace }: KeyEpoch): string {
  return `${group} ${keyspace}`;
}
