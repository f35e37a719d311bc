/**
 * Many watches for the price of one: the relay follows every revision of the directory, or of
 * another relay, and serves watches of any filter from its copy (decision 0025). Laws 21 and 22
 * hold as at a server, and a token from either is good at the other.
 */

import type { MonotonicMs, Revision } from "../base/brands.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { failed, ok, type Result } from "../base/result.ts";
import type { Client } from "../client/client.ts";
import type { Clock, Timers } from "../client/ports.ts";
import { sleep, Waker } from "../client/wait.ts";
import { HISTORY, type HistoryBounds } from "../fanout/history.ts";
import { ReadSlices } from "../server/services/read-slices.ts";
import { Beats } from "../server/watch/beats.ts";
import type { Feed, FindFeed } from "../server/watch/feed.ts";
import { Drain } from "../server/watch/news.ts";
import { PROGRESS_MS, watchService } from "../server/watch/stream.ts";
import type { Refusal, WatchFrame } from "../wire/api.ts";
import type { DirectoryService } from "../wire/api-services.ts";
import { refusal } from "../wire/refusal.ts";
import { Mirror, type Mirrored } from "./mirror.ts";
import { relayedAnswer, relayedHeader } from "./upstream.ts";

/** Two marks of progress have failed to come. */
export const CUT_OFF_MS: number = 3 * PROGRESS_MS;
/** Enough for the watch upstream to be found silent, and to go on elsewhere. */
const START_TIMEOUT_MS = 4 * PROGRESS_MS;
const RETRY_MS = 200;

export interface RelayOptions {
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Ends the relay; its watchers are told to resume elsewhere. */
  readonly signal: AbortSignal;
  readonly history?: HistoryBounds;
}

export class Relay {
  readonly watch: DirectoryService["watch"];
  readonly #options: RelayOptions;
  readonly #beats: Beats;
  readonly #progress: Beats;
  readonly #keyspaceIds = new Map<string, number>();
  /** Watches that wait for a revision before they begin. */
  readonly #starting = new Set<Waker>();
  /** undefined: before the first snapshot. */
  #mirror: Mirror | undefined;
  #heardAtMs: MonotonicMs | undefined;

  constructor(options: RelayOptions) {
    const { clock, signal, timers } = options;
    this.#options = options;
    this.#beats = new Beats(clock, timers);
    this.#progress = new Beats(clock, timers);
    this.watch = watchService({
      findFeed: (keyspace, timeoutMs) => this.#findFeed(keyspace, timeoutMs),
      clock,
      timers,
      readSlices: new ReadSlices(timers),
      startTimeoutMs: START_TIMEOUT_MS,
      cutOffMs: CUT_OFF_MS,
      drain: new Drain(signal),
    });
  }

  /** Whether it has the map, and hears of its changes. */
  get isCurrent(): boolean {
    return this.#options.clock.nowMs() - (this.#heardAtMs ?? -Infinity) < CUT_OFF_MS;
  }

  /** Until the signal. Throws a CoordinationError when the directory has become another one. */
  async run(): Promise<void> {
    const { client, clock, history = HISTORY, signal, timers } = this.#options;
    const manner = { signal, silenceMs: CUT_OFF_MS };
    const input = { everyRevision: true, withAddresses: true, promptProgress: true };
    for await (const frame of client.watch(input, manner)) {
      const heardAtMs = clock.nowMs();
      while (!this.#knowsKeyspaces(frame)) {
        await this.#listKeyspaces(START_TIMEOUT_MS);
        if (!this.#knowsKeyspaces(frame)) await sleep(timers, RETRY_MS, signal);
        if (signal.aborted) return;
      }
      this.#mirror ??= new Mirror(frame.header, this.#keyspaceIds, history);
      this.#mirror.apply(frame);
      this.#heardAtMs = heardAtMs;
      for (const waker of this.#starting) waker.wake();
      if (frame.kind !== "progress" || frame.addresses !== undefined) this.#beats.tell();
      this.#progress.tell();
    }
  }

  #knowsKeyspaces(frame: WatchFrame): boolean {
    if (frame.kind === "progress") return true;
    const ranges =
      frame.kind === "snapshot"
        ? frame.ranges
        : frame.revisions.flatMap(({ changes }) => changes.flatMap(({ after }) => after ?? []));
    return ranges.every(({ descriptor }) => this.#keyspaceIds.has(descriptor.keyspace));
  }

  async #listKeyspaces(deadlineMs: number): Promise<Refusal | undefined> {
    const { client, signal } = this.#options;
    let pageToken = "";
    do {
      const call = client.keyspaces.listKeyspaces({ pageToken }, { deadlineMs, signal });
      const page = await relayedAnswer(call);
      if (!page.ok) return page.error;
      for (const one of page.value.keyspaces) this.#keyspaceIds.set(one.name, one.keyspaceId);
      pageToken = page.value.nextPageToken;
    } while (pageToken !== "");
    return undefined;
  }

  async #findFeed(keyspace: string | undefined, timeoutMs: number): ReturnType<FindFeed<Mirrored>> {
    const mirror = this.#mirror;
    if (mirror === undefined || !this.isCurrent) {
      const message = "this router does not hear the directory; try another";
      return failed(refusal("TRANSIENT", message, { retryAfterMs: RETRY_MS }));
    }
    const ids = this.#keyspaceIds;
    const mayBeNew = keyspace === undefined ? ids.size === 0 : !ids.has(keyspace);
    const refused = mayBeNew ? await this.#listKeyspaces(timeoutMs) : undefined;
    if (refused !== undefined) return failed(refused);
    const feed = this.#feedOf(mirror, keyspace ?? ids.keys().next().value);
    if (keyspace === undefined) return ok({ feed, keyspaceId: undefined });
    if (ids.has(keyspace)) return ok({ feed, keyspaceId: ids.get(keyspace) });
    const message = `there is no keyspace "${keyspace}"; create it first, or check the name`;
    return failed(refusal("NOT_FOUND", message, { metadata: { keyspace }, field: "keyspace" }));
  }

  /** `keyspace` is one of the group's; undefined: there is none, and nothing to have missed. */
  #feedOf(mirror: Mirror, keyspace: string | undefined): Feed<Mirrored> {
    return {
      group: mirror.header.group,
      history: mirror.history,
      addresses: mirror.addresses,
      currentAtMs: () => this.#heardAtMs,
      onNews: (run) => this.#beats.listen(run),
      onProgress: (run) => this.#progress.listen(run),
      reach: async (goal, timeoutMs) => {
        const endMs = this.#options.clock.nowMs() + timeoutMs;
        if (goal !== "present") return this.#waitFor(mirror, goal, endMs);
        if (keyspace === undefined) return undefined;
        const present = await this.#presentRevision(keyspace, timeoutMs);
        return present.ok ? this.#waitFor(mirror, present.value, endMs) : present.error;
      },
      records: (filter) => mirror.records(filter),
      header: (revision) => ({ ...relayedHeader(mirror.header), revision }),
      toRangeRecord: ({ told }) => told,
    };
  }

  /** By a linearizable look-up: those of watches that begin together go as one (decision 0021). */
  async #presentRevision(keyspace: string, deadlineMs: number): Promise<Result<Revision, Refusal>> {
    const { client, signal } = this.#options;
    const call = client.directory.lookup({ keyspace, key: EMPTY_BYTES }, { deadlineMs, signal });
    const answer = await relayedAnswer(call);
    return answer.ok ? ok(answer.value.header.revision) : answer;
  }

  async #waitFor({ history }: Mirror, goal: Revision, endMs: number): Promise<Refusal | undefined> {
    const { clock, signal, timers } = this.#options;
    const waker = new Waker();
    this.#starting.add(waker);
    while (history.revision < goal && endMs - clock.nowMs() >= 1 && !signal.aborted) {
      await waker.pause(timers, endMs - clock.nowMs(), signal);
    }
    this.#starting.delete(waker);
    if (history.revision >= goal) return undefined;
    const revision = String(history.revision);
    const message = `this router has revision ${revision}, not the one asked for; try another`;
    return refusal("TRANSIENT", message, { metadata: { revision }, retryAfterMs: RETRY_MS });
  }
}
