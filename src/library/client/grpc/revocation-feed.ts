/**
 * A copy of the servers' revocation list, for a process that checks certificates itself (decision
 * 0086). It asks with the digests of the lists that it has, so entries travel only after a change.
 * While no server answers, the last list stays in force.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import type { RevocationSource } from "../../../common/tls/revoked-peer.ts";
import { type Revocable, revokingEntries } from "../../../common/tls/revocations.ts";
import { KNOWN_DIGESTS_MAX } from "../../../common/wire/limits.ts";
import type { RevocationsAnswer } from "../../../common/wire/api.ts";
import { CoordinationError } from "../errors.ts";
import type { Clock, Timers } from "../ports.ts";
import type { ClientCluster } from "../requests.ts";

export const ASK_EVERY_MS = 2_000;
/**
 * Servers get a new file one after the other, and a kubelet may take over a minute to update a
 * Secret. For so long, a server that lacks an entry cannot undo what another has revoked.
 */
export const OTHER_LIST_MS = 120_000;
/** A caller with a saved map must reach its nodes even if the cluster is unavailable. */
const FIRST_WAIT_MS = 1_000;

export interface RevocationFeedOptions {
  readonly ask: ClientCluster["getRevocations"];
  readonly clock: Clock;
  readonly timers: Pick<Timers, "after">;
  /** Called once if a server refuses the call before any has given its list. */
  readonly onRefused: (fields: Readonly<Record<string, string>>) => void;
}

interface Heard {
  readonly entries: ReadonlySet<string>;
  /** The server that gave it last. A router names none, which is 0. */
  readonly serverId: ServerId;
  readonly atMs: number;
}

export class RevocationFeed implements RevocationSource {
  readonly #options: RevocationFeedOptions;
  readonly #closed = new AbortController();
  /** By digest, with the most recently heard last. */
  readonly #lists = new Map<string, Heard>();
  readonly #listeners = new Set<() => void>();
  readonly #known: Promise<void>;
  #setKnown: () => void = () => {};
  #isKnown = false;
  #wasRefused = false;
  #firstWait: Promise<void> | undefined;
  #latest: RevocationsAnswer | undefined;
  #cancelTimer: (() => void) | undefined;

  /** Nothing is asked before the first call of `whenKnown` or `whenTried`. */
  constructor(options: RevocationFeedOptions) {
    this.#options = options;
    this.#known = new Promise((resolve) => (this.#setKnown = resolve));
  }

  get isKnown(): boolean {
    return this.#isKnown;
  }

  /** The last answer with all its entries, for a router to pass on. */
  get latest(): RevocationsAnswer | undefined {
    return this.#latest;
  }

  get isWithheld(): boolean {
    return this.#wasRefused && !this.#isKnown;
  }

  whenKnown(): Promise<void> {
    void this.whenTried();
    return this.#known;
  }

  whenTried(): Promise<void> {
    return (this.#firstWait ??= new Promise((resolve) => {
      const cancel = this.#options.timers.after(FIRST_WAIT_MS, resolve);
      void this.#ask().then(cancel).then(resolve);
    }));
  }

  includes(credential: Revocable): boolean {
    for (const { entries } of this.#lists.values()) {
      if (entries.size > 0 && revokingEntries(credential).some((one) => entries.has(one))) {
        return true;
      }
    }
    return false;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  close(): void {
    this.#closed.abort();
    this.#cancelTimer?.();
  }

  async #ask(): Promise<void> {
    const { ask, timers } = this.#options;
    const { signal } = this.#closed;
    try {
      const knownDigests = [...this.#lists.keys()];
      this.#take(await ask({ knownDigests }, { signal, deadlineMs: 2 * ASK_EVERY_MS }));
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      if (error.reason === "INVALID" || error.reason === "INTERNAL") this.#noteRefusal(error);
    }
    if (!signal.aborted) this.#cancelTimer = timers.after(ASK_EVERY_MS, () => void this.#ask());
  }

  #take(answer: RevocationsAnswer): void {
    const { digest, header } = answer;
    const [known, atMs] = [this.#lists.get(digest), this.#options.clock.nowMs()];
    const entries = known?.entries ?? new Set(answer.entries);
    this.#lists.delete(digest);
    for (const [other, heard] of this.#lists) {
      const isReplaced = heard.serverId === header.serverId && heard.serverId !== 0;
      const isOld = atMs - heard.atMs > OTHER_LIST_MS || this.#lists.size >= KNOWN_DIGESTS_MAX;
      if (isReplaced || isOld) this.#lists.delete(other);
    }
    this.#lists.set(digest, { entries, serverId: header.serverId, atMs });
    const all = this.#latest?.digest === digest ? this.#latest.entries : [...entries];
    this.#latest = { ...answer, entries: all };
    this.#isKnown = true;
    this.#setKnown();
    if (known === undefined) for (const listener of this.#listeners) listener();
  }

  #noteRefusal({ message }: Error): void {
    if (this.#isKnown || this.#wasRefused) return;
    this.#wasRefused = true;
    this.#options.onRefused({
      problem: message,
      effect: "this process refuses certificates until it has the list",
      remedy: "check that the servers and routers run this release or the one before it",
    });
  }
}
