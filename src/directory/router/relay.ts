/**
 * Many watches for the price of one: the relay follows every revision of one shard, or of
 * another relay, and serves watches of any filter from its copy (decision 0025). Laws 21 and 22
 * hold as at a server, and a token from either is good at the other.
 */

import {
  FIRST_SHARD,
  type GroupId,
  type MonotonicMs,
  type Revision,
} from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { sleep, Waker } from "../../library/client/wait.ts";
import { hasOutgrown, readDepartures } from "../../library/client/departed-nodes.ts";
import { asCoordinationError } from "../../library/client/errors.ts";
import { HISTORY, type HistoryBounds } from "../fanout/history.ts";
import { ReadSlices } from "../server/groups/read-slices.ts";
import { Beats } from "../server/groups/beats.ts";
import type { Feed, FindFeed } from "../server/features/watch/feed.ts";
import { Drain } from "../server/features/watch/news.ts";
import { PROGRESS_MS, watchService } from "../server/features/watch/stream.ts";
import type { Refusal, WatchFrame, Header } from "../../common/wire/api.ts";
import type { DirectoryService } from "../../common/wire/api-services.ts";
import { refusal } from "../../common/wire/refusal.ts";
import { KeyspaceList, type Probe } from "./keyspace-list.ts";
import { Mirror, type Mirrored } from "./mirror.ts";
import { Rivals } from "./rivals.ts";
import {
  notHeard,
  OWN_CALL,
  relayedAnswer,
  relayedHeader,
  RETRY_MS,
  type Upstream,
} from "./upstream.ts";
import { WHOLE_SPAN } from "../../common/base/span.ts";
import { filterFingerprint } from "../fanout/filter.ts";
import { encodeToken } from "../fanout/tokens.ts";

/** Two marks of progress have failed to come. */
export const CUT_OFF_MS: number = 3 * PROGRESS_MS;
/** Enough for the watch upstream to be found silent, and to go on elsewhere. */
const START_TIMEOUT_MS = 4 * PROGRESS_MS;
/** A watch that is stuck goes unnoticed for so long, and a moment more. */
export const CONFIRM_MS = 500;
const DEPARTURES_MS = 60_000;
/** How long what is on its way is waited for. A healthy watch needs a few round trips. */
export const MOMENT_MS = 250;
const KEYSPACES_MS = 1_000;

/** All that was acknowledged by a moment lies at or below a revision, and the mirror has that. */
export interface Confirmed {
  readonly atMs: number;
  readonly revision: Revision;
}

export interface RelayOptions extends Upstream {
  readonly history?: HistoryBounds;
  /** Absent: it follows the first shard, and keeps its own list of keyspaces current. */
  readonly shard?: { readonly group: GroupId; readonly keyspaces: KeyspaceList };
  /** For a split's new shard: what its parent's relay had of it. The watch resumes from there. */
  readonly inherited?: Mirror | undefined;
  readonly onSplit?: (inherited: Mirror) => void;
  /** The relays whose copies serve the watches of other shards. */
  readonly relayOf?: (group: GroupId) => Relay | undefined;
}

export class Relay {
  readonly watch: DirectoryService["watch"];
  readonly group: GroupId;
  readonly keyspaces: KeyspaceList;
  readonly #options: RelayOptions;
  readonly #rivals: Rivals;
  readonly #beats: Beats;
  readonly #progress: Beats;
  /** Those that wait for the mirror, each with the revision that it needs. */
  readonly #waiting = new Map<Waker, Revision>();
  #checkedNodeCount = 0;
  /** undefined: before the first snapshot. */
  #mirror: Mirror | undefined;
  #heardAtMs = -Infinity;
  /** What the directory had has not come in time: frames may keep coming, and all be old. */
  #isLagging = false;
  #confirmed: Confirmed = { atMs: -Infinity, revision: 0 as Revision };

  constructor(options: RelayOptions) {
    const { clock, signal, timers } = options;
    this.#options = options;
    this.group = options.shard?.group ?? FIRST_SHARD;
    this.keyspaces = options.shard?.keyspaces ?? new KeyspaceList(options);
    this.#mirror = options.inherited;
    if (options.inherited) this.#heardAtMs = clock.nowMs();
    this.#rivals = new Rivals({
      ...options,
      resumeToken: options.inherited && tokenAt(options.inherited.header),
      group: this.group,
      silenceMs: CUT_OFF_MS,
      prepare: (frame, ended) => this.#learnKeyspaces(frame, ended),
      take: (frame, heardAtMs) => this.#take(frame, heardAtMs),
    });
    this.#beats = new Beats(clock, timers);
    this.#progress = new Beats(clock, timers);
    this.watch = watchService({
      findFeed: (keyspace, _, group) => this.#findFeed(keyspace, group),
      shardsInUse: () => this.keyspaces.shards,
      clock,
      timers,
      readSlices: new ReadSlices(timers),
      startTimeoutMs: START_TIMEOUT_MS,
      cutOffMs: () => CUT_OFF_MS,
      drain: new Drain(signal),
    });
  }

  /** Whether it has the map, and hears of its changes in time. */
  get isCurrent(): boolean {
    return this.#options.clock.nowMs() - this.#currentAtMs < CUT_OFF_MS;
  }

  /** Not by its staleness: a directory that is too busy to confirm it must not lose its routers. */
  get #currentAtMs(): MonotonicMs {
    return (this.#isLagging ? -Infinity : this.#heardAtMs) as MonotonicMs;
  }

  /** undefined: before the first snapshot. */
  get mirror(): Mirror | undefined {
    return this.#mirror;
  }

  get confirmed(): Confirmed {
    return this.#confirmed;
  }

  /** The mirror has all that was acknowledged so long ago; Infinity: that was never confirmed. */
  get stalenessMs(): number {
    return this.#options.clock.nowMs() - this.#confirmed.atMs;
  }

  has(revision: Revision): boolean {
    return this.#mirror !== undefined && this.#mirror.history.revision >= revision;
  }

  /** Waits until the mirror has a revision; false: it has not after so long. */
  async reach(revision: Revision, timeoutMs: number): Promise<boolean> {
    if (this.has(revision)) return true;
    const { signal, timers } = this.#options;
    const waker = new Waker();
    this.#waiting.set(waker, revision);
    await waker.pause(timers, Math.max(0, timeoutMs), signal);
    this.#waiting.delete(waker);
    return this.has(revision);
  }

  /** Until the signal. Throws a CoordinationError when the directory has become another one. */
  async run(): Promise<void> {
    await Promise.all([
      this.#rivals.run(),
      this.#options.shard ? undefined : this.#repeat(KEYSPACES_MS, () => this.keyspaces.refresh()),
      this.#repeat(CONFIRM_MS, () => this.#confirm()),
      this.#repeat(DEPARTURES_MS, () => this.#dropDeparted()),
    ]);
  }

  async #dropDeparted(): Promise<void> {
    const { client, signal } = this.#options;
    const addresses = this.#mirror?.addresses;
    if (addresses === undefined || !hasOutgrown(addresses.size, this.#checkedNodeCount)) return;
    const hasLeft = await readDepartures(client.directory, signal).catch(asCoordinationError);
    if (typeof hasLeft !== "function") return;
    addresses.drop(hasLeft);
    this.#checkedNodeCount = addresses.size;
  }

  async #repeat(pauseMs: number, step: () => Promise<unknown>): Promise<void> {
    const { signal, timers } = this.#options;
    while (!signal.aborted) {
      await step();
      await sleep(timers, pauseMs, signal);
    }
  }

  /** By a linearizable read: a frame does not say how long it was on its way (decision 0027). */
  async #confirm(): Promise<void> {
    const { client, clock, signal } = this.#options;
    const atMs = clock.nowMs();
    const { group, keyspaces } = this;
    if (keyspaces.anyReady(group) === undefined && (await keyspaces.refresh())) return;
    const probe = keyspaces.anyReady(group);
    // Without a keyspace there is nothing to have missed.
    let revision = 0 as Revision;
    if (probe !== undefined) {
      const call = client.directory.listRanges({ ...probe, pageSize: 1 }, { ...OWN_CALL, signal });
      const answer = await relayedAnswer(call);
      if (!answer.ok || answer.value.header.group !== group) return;
      revision = answer.value.header.revision;
    }
    // The next read does not wait for this: the lag of the watch would count twice.
    void this.reach(revision, START_TIMEOUT_MS).then((has) => {
      this.#isLagging = !has;
      if (has && atMs > this.#confirmed.atMs) this.#confirmed = { atMs, revision };
    });
    // One that is no longer current may need a snapshot, and must not begin that again and again.
    void this.reach(revision, MOMENT_MS).then((has) => {
      if (has) this.#rivals.noteTimely();
      else if (this.isCurrent) this.#rivals.noteLate();
    });
  }

  /** A name may be reused, so the id of a new keyspace comes from a list that is newer than it. */
  async #learnKeyspaces(frame: WatchFrame, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.#knowsKeyspaces(frame)) {
      if ((await this.keyspaces.refresh()) === undefined) return;
      if (!this.#knowsKeyspaces(frame)) await sleep(this.#options.timers, RETRY_MS, signal);
    }
  }

  #take(frame: WatchFrame, heardAtMs: number): boolean {
    this.#mirror ??= new Mirror(frame.header, this.keyspaces.ids, this.#options.history ?? HISTORY);
    const before = this.#mirror.history.revision;
    for (const child of this.#mirror.apply(frame)) this.#options.onSplit?.(child);
    this.#heardAtMs = heardAtMs;
    for (const [waker, revision] of this.#waiting) if (this.has(revision)) waker.wake();
    if (frame.kind !== "progress" || (frame.addresses ?? frame.handedOn)) this.#beats.tell();
    this.#progress.tell();
    return this.#mirror.history.revision > before;
  }

  #knowsKeyspaces(frame: WatchFrame): boolean {
    if (frame.kind === "progress") return true;
    if (frame.kind === "changes") {
      const changes = frame.revisions.flatMap((revision) => revision.changes);
      return changes.every(({ cause }) => cause !== "keyspaceCreated");
    }
    // Another epoch floor under the same name shows that it is another keyspace.
    return frame.ranges.every(({ descriptor: { keyspace }, epochFloor }) => {
      const source = this.#mirror?.keyspace(keyspace);
      const known = source?.ranges.floorValue(source.held.span.startKey)?.record;
      return this.keyspaces.ids.has(keyspace) && known?.told.epochFloor === epochFloor;
    });
  }

  async #findFeed(keyspace: string | undefined, named?: GroupId): ReturnType<FindFeed<Mirrored>> {
    const { ids, shards } = this.keyspaces;
    if (shards.length === 1 && !this.isCurrent) return failed(notHeard());
    const listed = keyspace === undefined ? undefined : await this.keyspaces.find(keyspace);
    if (listed?.ok === false) return listed;
    const refused = ids.size === 0 ? await this.keyspaces.refresh() : undefined;
    if (refused !== undefined) return failed(refused);
    const group = named ?? listed?.value.group ?? this.group;
    const relay = group === this.group ? this : this.#options.relayOf?.(group);
    if (relay?.mirror === undefined || !relay.isCurrent) return failed(notHeard());
    const unlisted = shards.includes(group) ? undefined : relay.mirror.origin;
    const feed = relay.#feedOf(relay.mirror, this.keyspaces.anyReady(group, keyspace) ?? unlisted);
    return ok({ feed, keyspaceId: listed?.value.keyspaceId });
  }

  /** Without a probe the group has no keyspace, and there is nothing to have missed. */
  #feedOf(mirror: Mirror, probe: Probe | undefined): Feed<Mirrored> {
    return {
      group: mirror.header.group,
      history: mirror.history,
      addresses: mirror.addresses,
      currentAtMs: () => this.#currentAtMs,
      onNews: (run) => this.#beats.listen(run),
      horizon: () => this.#beats.horizon(mirror.history.revision),
      onProgress: (run) => this.#progress.listen(run),
      reach: async (goal, timeoutMs) => {
        const endMs = this.#options.clock.nowMs() + timeoutMs;
        if (goal !== "present") return this.#waitFor(mirror, goal, endMs);
        if (probe === undefined) return undefined;
        const present = await this.#presentRevision(probe, timeoutMs);
        if (present.ok) return this.#waitFor(mirror, present.value, endMs);
        if (present.error.reason !== "NOT_FOUND") return present.error;
        // It was deleted a moment ago. The next attempt goes by a list that says so.
        await this.keyspaces.refresh();
        return notHeard();
      },
      isDeleted: (keyspaceId) => !mirror.has(keyspaceId),
      handedOn: () => mirror.handedOn,
      originRevision: () => mirror.origin?.revision,
      records: (filter) => mirror.records(filter),
      header: (revision) => ({ ...relayedHeader(mirror.header), revision }),
      toRangeRecord: ({ told }) => told,
    };
  }

  /** By a linearizable look-up: those of watches that begin together go as one (decision 0021). */
  async #presentRevision(
    { keyspace, span }: Probe,
    deadlineMs: number,
  ): Promise<Result<Revision, Refusal>> {
    const { client, signal } = this.#options;
    const call = client.directory.lookup(
      { keyspace, key: span.startKey, isPosition: true },
      { deadlineMs, signal },
    );
    const answer = await relayedAnswer(call);
    if (!answer.ok) return answer;
    // The keyspace may have been deleted, and created again in another shard.
    const { group, revision } = answer.value.header;
    return group === this.group ? ok(revision) : failed(notHeard());
  }

  async #waitFor({ history }: Mirror, goal: Revision, endMs: number): Promise<Refusal | undefined> {
    if (await this.reach(goal, endMs - this.#options.clock.nowMs())) return undefined;
    const revision = String(history.revision);
    const message = `this router is at revision ${revision}, not the one requested; try another`;
    return refusal("TRANSIENT", message, { metadata: { revision }, retryAfterMs: RETRY_MS });
  }
}

/** Of a watch of the whole shard. */
function tokenAt({ clusterId, generation, group, revision }: Header): Bytes {
  const filter = { keyspaceId: undefined, span: WHOLE_SPAN, nodeId: undefined };
  const positions = [{ group, revision }];
  return encodeToken({
    clusterId,
    generation,
    filterFingerprint: filterFingerprint(filter),
    positions,
  });
}
