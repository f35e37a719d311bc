/**
 * A node's regular call to one metadata shard. It announces the node's transfer address, the health
 * and room of its store, and the nodes that it cannot reach. It brings back data to delete, nodes
 * to probe, and requests to list what the node holds.
 */

import type { Epoch, GroupId } from "../../common/base/brands.ts";
import { COPIES_PROTOCOL } from "../../common/base/cluster-version.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import { Waker } from "../client/wait.ts";
import type {
  AwaitedCopies,
  CheckInAnswer,
  CheckInRequest,
  Deletion,
  DeletionRef,
  ReportHoldingsRequest,
} from "../../common/wire/api.ts";
import { deleteData, type DeletionParts } from "./deletion.ts";
import { type Holding, isComplete, isOutdated } from "./holdings/holding.ts";
import type { OwnerContext } from "./owner/context.ts";
import { checkCopy } from "./owner/data-check.ts";
import type { ReplicationParticipant } from "./owner/participant.ts";
import { WHY_CHARS_MAX } from "./owner/reports.ts";
import type { ReplicatedRange } from "./owner/replicated-range.ts";
import { ignoreRefusal, type Peer } from "./ports.ts";
import type { Room } from "./replica/room.ts";
import type { StoreAcceptance } from "./store/acceptance.ts";
import { damageIn } from "./store/damage.ts";
import { keptCopies } from "./store/kept-copies.ts";
import { StoreError } from "./store/watched-store.ts";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";

/** What one check-in may list. */
const EMPTY_RANGES_MAX = 1_000;
const IMPORTS_MAX = 1_000;

/** A check-in takes no more. */
const LISTED_MAX = 64;

const CHECK_IN_MS = 1_000;
const FINDINGS_MAX = 100;
const OUTDATED_MAX = 64;

type Finding = NonNullable<ReportHoldingsRequest["findings"]>[number];

export interface CheckInParts extends DeletionParts, OwnerContext {
  readonly owned: ReplicationParticipant;
  /** Data that the node's store has lost for good. The shard treats it as an error of the store. */
  readonly loss: () => string | undefined;
  readonly acceptance: StoreAcceptance;
  /** undefined: the store does not state its free space. */
  readonly room: Room | undefined;
  readonly refreshKeyspaces: () => void;
  readonly onGeneration: (generation: number) => void;
}

export class CheckIns {
  readonly #with: CheckInParts;
  readonly #group: GroupId;
  readonly #waker = new Waker();
  /**
   * Deletions and checks run in the background, so that a long one does not look like a dead node.
   */
  readonly #deleting = new Set<string>();
  readonly #deleted: DeletionRef[] = [];
  readonly #awaited = new AwaitedCopiesCensus();
  /** The copies from an older image that the shard has not heard of yet. */
  readonly #outdated: Holding[];
  #isChecking = false;
  #last: CheckInAnswer | undefined;
  #probes: readonly Peer[] = [];
  /** The ranges that the last call reported as empty. While there are none, none are looked for. */
  #emptyIds = new Set<string>();

  constructor(parts: CheckInParts, group: GroupId) {
    this.#with = parts;
    this.#group = group;
    this.#outdated = parts.holdings.all().filter(isOutdated);
  }

  get isAnnounced(): boolean {
    return this.#last !== undefined;
  }

  /** There is news for the shard. */
  wake(): void {
    this.#waker.wake();
  }

  /** The range has begun, or its record has changed. */
  onRange(replicated: ReplicatedRange): void {
    const { rangeId } = replicated.descriptor;
    if (this.#emptyIds.has(rangeId) || this.#emptyIds.size >= EMPTY_RANGES_MAX) return;
    if (!wantsEmptyCopy(this.#with, replicated)) return;
    this.#emptyIds.add(rangeId);
    this.wake();
  }

  /** Resolves when the shard knows that this process has a mover. Throws a CoordinationError. */
  async announce(): Promise<void> {
    if (!this.isAnnounced) await this.call();
  }

  /** Runs until the node stops. */
  async run(): Promise<void> {
    const { stopped, timers } = this.#with;
    const retry = new Retry(DELAYS.directory, { timers }, stopped, this.#waker);
    while (!stopped.aborted) {
      const reported = [...this.#deleted];
      const answer = await this.call(reported).catch(ignoreRefusal);
      if (answer !== undefined) {
        for (const one of this.#deleted.splice(0, reported.length))
          this.#deleting.delete(nameOf(one));
        for (const deletion of answer.deletions) void this.#delete(deletion);
        if (answer.checkId !== 0 && !this.#isChecking) void this.#check(answer);
      }
      await (this.isAnnounced ? this.#waker.pause(timers, CHECK_IN_MS, stopped) : retry.wait());
    }
  }

  /** Resolves when the node would tell a restore of the import. Throws a CoordinationError. */
  async rememberImport(keyspace: string): Promise<void> {
    const history = this.#with.lineage?.history;
    if (history?.importingKeyspaces.includes(keyspace) === false) await this.call([], [keyspace]);
    await history?.whenImportsNoted();
  }

  /** One check-in, whose orders are left to `run`. Throws a CoordinationError. */
  async call(
    deleted: readonly DeletionRef[] = [],
    importing: readonly string[] = [],
  ): Promise<CheckInAnswer> {
    const { acceptance, endpoint, links, owner, refreshKeyspaces } = this.#with;
    const group = this.#group;
    const reached = links.probe(this.#probes);
    const troubles = [
      [acceptance.foreignError, "foreignStore"],
      [this.#with.storeError(), "other"],
      [this.#with.loss(), "lostData"],
      [links.slowness.why, "slowNode"],
    ] as const;
    const [trouble, storeFault] = troubles.find(([why]) => why !== undefined) ?? [];
    const health = {
      protocol: COPIES_PROTOCOL,
      storeError: trouble?.slice(0, WHY_CHARS_MAX),
      storeFault,
      unacceptedStoreId: acceptance.unacceptedStoreId,
      unreachable: links.unreachable(),
      reached,
      room: this.#with.room?.report(),
    };
    const empty = emptyRangeIds(
      this.#with,
      this.#emptyIds.size > 0 ? this.#with.owned.all() : [],
      group,
    );
    this.#emptyIds = new Set(empty);
    const { address } = endpoint;
    const awaitedCopies = this.#awaited.take(links.hasLost ? this.#with.owned.all() : [], group);
    const outdated = this.#outdated.slice(0, OUTDATED_MAX);
    const ranges = {
      emptyRangeIds: empty,
      awaitedCopies,
      outdatedCopies: outdated.map(toReported),
    };
    const request = { owner, group, address, deleted, ...health, ...ranges };
    const answer = await this.#sendWithHistory(request, importing);
    if (this.#outdated[0] === outdated[0]) this.#outdated.splice(0, outdated.length);
    if (outdated.length > 0) this.wake();
    if (answer.keyspacesRevision !== this.#last?.keyspacesRevision) refreshKeyspaces();
    this.#with.onGeneration(answer.header.generation);
    this.#last = answer;
    this.#probes = answer.probes ?? [];
    if (links.probe(this.#probes).join() !== reached.join()) this.wake();
    // A store that hangs must not hold up the check-ins, which report that.
    if (answer.isStoreAccepted === true) void acceptance.accept();
    return answer;
  }

  /** Keeps what the node remembers for a restore up to date. It does not wait for the disk. */
  async #sendWithHistory(
    request: CheckInRequest,
    importing: readonly string[],
  ): Promise<CheckInAnswer> {
    const { client, clock, lineage, stopped: signal } = this.#with;
    lineage?.retryNote();
    const check = lineage?.history.beginPartnerCheck(clock.nowMs());
    const names = [...(lineage?.history.importingKeyspaces ?? []), ...importing];
    const importingKeyspaces = names.length === 0 ? undefined : names.slice(-IMPORTS_MAX);
    const history = { partnerIds: check?.partnerIds, importingKeyspaces };
    const answer = await client.moves.checkIn({ ...request, ...history }, { signal });
    if (signal.aborted) return answer;
    if (answer.removedPartnerIds !== undefined) check?.forget(answer.removedPartnerIds);
    if (answer.importMarks !== undefined) lineage?.history.noteImportMarks(answer.importMarks);
    return answer;
  }

  async #delete(deletion: Deletion): Promise<void> {
    const { deletionId, rangeId } = deletion;
    // The data is in the node's own store, so the order has to wait for that.
    if (this.#with.acceptance.foreignError !== undefined) return;
    if (this.#deleting.has(nameOf(deletion))) return;
    this.#deleting.add(nameOf(deletion));
    const isDone = await deleteData(this.#with, deletion).catch((error: unknown) =>
      this.#warn(error),
    );
    if (isDone === true) this.#deleted.push({ rangeId, deletionId });
    else this.#deleting.delete(nameOf(deletion));
  }

  async #check({ checkId, checksData }: CheckInAnswer): Promise<void> {
    const { client, owner, stopped: signal } = this.#with;
    this.#isChecking = true;
    try {
      const kept = (await keptCopies(this.#with)).map((one): Finding => {
        return { kind: "keptCopy", nodeId: owner.nodeId, ...toReported(one) };
      });
      const findings = [
        ...(checksData === true ? await this.#checkData(checkId) : []),
        ...kept,
      ].slice(0, FINDINGS_MAX);
      // The copies on a store that is not accepted prove nothing, but the operator must see them.
      const { isOwn } = this.#with.acceptance;
      const counts = (one: Holding): boolean =>
        isComplete(one) || (!isOwn && one.role === "partial");
      const holdings = latest(this.#with.holdings.all(), counts)
        .filter(counts)
        .filter((one) => damageIn(this.#with, one)?.isLost !== true)
        .map(toReported);
      const report = { owner, group: this.#group, checkId, holdings, findings };
      await client.moves.reportHoldings(report, { signal }).catch(ignoreRefusal);
    } catch (error) {
      this.#warn(error);
    }
    this.#isChecking = false;
  }

  async #checkData(checkId: number): Promise<Finding[]> {
    const findings: Finding[] = [];
    for (const replicated of this.#with.owned.all()) {
      if (this.#last?.checkId !== checkId) break;
      if (replicated.members.group !== this.#group) continue;
      const { epoch, keyspace, rangeId, span } = replicated.descriptor;
      const checks = replicated.members.fellows.map(async (follower) => {
        const kind = await checkCopy(this.#with, replicated, follower);
        if (kind)
          findings.push({ kind, nodeId: follower.name.nodeId, keyspace, span, rangeId, epoch });
      });
      await Promise.all(checks);
    }
    return findings.toSorted(
      (a, b) => Number(b.kind === "dataDiffers") - Number(a.kind === "dataDiffers"),
    );
  }

  /** The probe of the store warns of the store's errors. */
  #warn(error: unknown): void {
    if (!(error instanceof StoreError)) this.#with.warn(error);
  }
}

/** Of keyspaces that have had the same name, only the one that was used last is reported. */
function latest(holdings: readonly Holding[], counts: (one: Holding) => boolean): Holding[] {
  const newest = new Map<string, Holding>();
  for (const one of holdings.filter(counts)) {
    if (one.epoch >= (newest.get(one.keyspace)?.epoch ?? 0)) newest.set(one.keyspace, one);
  }
  return holdings.filter(
    ({ keyspace, namespace }) => newest.get(keyspace)?.namespace === namespace,
  );
}

function toReported({ epoch, keyspace, span }: Holding): ReportHoldingsRequest["holdings"][number] {
  return { keyspace, span, epoch: epoch as Epoch };
}

function nameOf({ deletionId, rangeId }: DeletionRef): string {
  return `${rangeId}/${deletionId}`;
}

// The owned ranges whose requests wait for a member that does not answer, for `cadastre status`.

class AwaitedCopiesCensus {
  #lastNames: ReadonlySet<string> = new Set();

  /** Only a wait that the last call found too is listed, because most end within a moment. */
  take(owned: readonly ReplicatedRange[], group: GroupId): AwaitedCopies[] | undefined {
    const found = new Map<string, AwaitedCopies>();
    for (const replicated of owned) {
      const { keyspace } = replicated.descriptor;
      for (const nodeId of replicated.members.group === group ? awaitedIdsOf(replicated) : []) {
        const name = `${keyspace} ${nodeId}`;
        found.set(name, { keyspace, nodeId, rangeCount: (found.get(name)?.rangeCount ?? 0) + 1 });
      }
    }
    const lasting = [...found].flatMap(([name, one]) => (this.#lastNames.has(name) ? one : []));
    this.#lastNames = new Set(found.keys());
    return lasting.length === 0 ? undefined : lasting.slice(0, LISTED_MAX);
  }
}

/**
 * An owner that is not ready waits to compare its data. One that is ready waits for a member that
 * may lack a write, if the keyspace's minimum keeps that member listed.
 */
function awaitedIdsOf({ hasEnded, isReady, members, wroteAt }: ReplicatedRange): string[] {
  const awaited = members.fellows.filter(
    ({ acknowledged, link }) => link.isLost && (!isReady || acknowledged < wroteAt),
  );
  if (hasEnded || (isReady && awaited.length <= members.spareCount)) return [];
  return awaited.map(({ name }) => name.nodeId);
}

// The ranges that an owner reports as empty, so that the shard has their copies built all at once.

/**
 * Whether the range lacks a copy and was never written. A claim counts a range as unwritten only if
 * it has found the store empty, so imported and preloaded data is ruled out.
 */
function wantsEmptyCopy(
  { holdings, replicas }: OwnerContext,
  { isReady, members, range }: ReplicatedRange,
): boolean {
  if (members.fellows.length + 1 >= replicas(range.keyspace)) return false;
  // The planner learns from the failure of a single move, and tries another node.
  if (!isReady || members.hasGivenUpCopy) return false;
  const holding = holdings.at(range.namespace, range.span.startKey);
  return holding?.version?.epoch === 0 && holding.wroteAt === undefined;
}

/** The ids are sorted, so that their order is no change to log. */
function emptyRangeIds(
  context: OwnerContext,
  owned: Iterable<ReplicatedRange>,
  group: GroupId,
): string[] {
  const rangeIds: string[] = [];
  for (const replicated of owned) {
    if (replicated.members.group !== group || !wantsEmptyCopy(context, replicated)) continue;
    if (rangeIds.push(replicated.descriptor.rangeId) === EMPTY_RANGES_MAX) break;
  }
  return rangeIds.toSorted(compareStrings);
}
