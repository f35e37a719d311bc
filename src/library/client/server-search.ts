/**
 * The status reads in the background by which a client follows the cluster's membership (decision
 * 0106). No call waits for them.
 *
 * Every answer carries a digest of the servers' addresses, so a client that gets answers reads the
 * status only when the digest changes. An idle client, or one of a router, polls one server.
 */

import { MEMBERSHIP_POLL_MS } from "../../common/base/time/request-timing.ts";
import type { Header } from "../../common/wire/api.ts";
import type { CallDependencies, CallOptions } from "./calls/call.ts";
import { CoordinationError } from "./errors.ts";
import type { Timers } from "./ports.ts";

const BACKGROUND_STATUS_MS = 2_000;
/** How often an unknown leader's address is asked for. */
const STATUS_INTERVAL_MS = 10_000;
/** How often it is asked who is there while the known servers are of no use, at first. */
const SEARCH_INTERVAL_MS = 1_000;
/** The interval grows up to this, so that slow servers are not kept busy with searches. */
const SEARCH_INTERVAL_MS_MAX = 10_000;
/** After so long without a search, the next one belongs to another outage. */
const FORGET_MS = 30_000;
/** Polls are up to this much early, so that the clients of a fleet do not keep step. */
const JITTER_MS = 750;
/** A router denies the status to all. A server may grant it later, when the caller gets a role. */
const DENIED_INTERVAL_MS = 300_000;

type Context = Omit<CallDependencies, "defaultDeadlineMs">;
/** It notes the servers that the status lists. */
type GetStatus = (limits: CallOptions) => Promise<unknown>;
/** "lost": no member of this cluster has answered. */
type Reply = "current" | "leaderless" | "denied" | "lost";

export class ServerSearch {
  readonly #with: Context;
  readonly #readStatus: GetStatus;
  #lastStatusMs = Number.NEGATIVE_INFINITY;
  /** The address to poll. undefined: the last poll found no current list, so all are asked. */
  #source: string | undefined;
  /** When an answer last showed that the known list is the cluster's. */
  #confirmedAtMs = -Infinity;
  #state: "unused" | "waiting" | "hurrying" | "polling" | "resting" = "unused";
  #plannedAtMs = -Infinity;
  #searchIntervalMs = SEARCH_INTERVAL_MS;
  #searchedAtMs = -Infinity;
  #cancelPoll: (() => void) | undefined;

  constructor(context: Context, readStatus: GetStatus) {
    this.#with = context;
    this.#readStatus = readStatus;
  }

  /** Rarely: a leader's address saves a hop, nothing depends on it. */
  learnLeaderAddresses(): void {
    if (!this.#with.servers.missesLeaderAddress || !this.#takeTurn(STATUS_INTERVAL_MS)) return;
    this.#readStatus({ deadlineMs: BACKGROUND_STATUS_MS }).catch((error: unknown) => {
      if (!(error instanceof CoordinationError)) throw error;
    });
  }

  /**
   * Every known server is asked, not the first that answers: each that has left the cluster knows
   * only those of its own time, and the way to today's leads through the one that left last.
   */
  askAll(isRemoved: boolean): void {
    const { clock, servers } = this.#with;
    const nowMs = clock.nowMs();
    if (isRemoved || nowMs - this.#searchedAtMs > FORGET_MS) this.#searchIntervalMs = 0;
    // Servers that have just confirmed the list are slow or without a leader, and not gone.
    if (!isRemoved && nowMs - this.#confirmedAtMs < MEMBERSHIP_POLL_MS) return;
    const intervalMs = Math.max(SEARCH_INTERVAL_MS, this.#searchIntervalMs);
    if (!this.#takeTurn(intervalMs)) return;
    this.#searchIntervalMs = Math.min(SEARCH_INTERVAL_MS_MAX, 4 * intervalMs);
    this.#searchedAtMs = nowMs;
    for (const address of servers.members.searched) {
      // A silent one gets a probe from its channel, and must not get more (law 51).
      if (!servers.channel(address).isSilent) void this.#ask(address, { isPoll: false });
    }
  }

  /** The first answer of a server starts the polls. A router's, with server id 0, never does. */
  noteAnswer(address: string, { leaderServerId, serverId, serversDigest }: Header): void {
    const { clock, servers, timers } = this.#with;
    if (timers.inBackground === undefined || serverId === 0) return;
    if (this.#state === "unused") {
      this.#source = address;
      this.#plan("hurrying", SEARCH_INTERVAL_MS);
    }
    if (leaderServerId === undefined) return;
    this.#source = address;
    if (serversDigest === undefined) return;
    const isSame = serversDigest === servers.members.digest;
    this.#confirmedAtMs = isSame ? clock.nowMs() : -Infinity;
    if (this.#state !== "waiting") return;
    if (!isSame) this.#plan("hurrying", SEARCH_INTERVAL_MS);
    // Moving the timer now and then costs less than waking up to find that no poll is needed.
    else if (this.#confirmedAtMs - this.#plannedAtMs >= JITTER_MS)
      this.#plan("waiting", MEMBERSHIP_POLL_MS);
  }

  close(): void {
    this.#cancelPoll?.();
  }

  #plan(state: "waiting" | "hurrying" | "resting", delayMs: number): void {
    const { clock, closed, prng, timers } = this.#with;
    if (closed.aborted) return;
    this.#state = state;
    this.#plannedAtMs = clock.nowMs();
    this.#cancelPoll?.();
    const inMs = Math.max(1, delayMs - JITTER_MS + prng.nextInteger(0, JITTER_MS));
    this.#cancelPoll = ServerSearch.#pollLater(new WeakRef(this), timers, inMs);
  }

  /** The timer must not keep a client in memory that was dropped without `close`. */
  static #pollLater(
    weak: WeakRef<ServerSearch>,
    timers: Timers,
    inMs: number,
  ): (() => void) | undefined {
    return timers.inBackground?.(inMs, () => {
      const search = weak.deref();
      if (search !== undefined) void search.#poll();
    });
  }

  async #poll(): Promise<void> {
    const { clock, servers } = this.#with;
    const leftMs = this.#confirmedAtMs + MEMBERSHIP_POLL_MS - clock.nowMs();
    if (leftMs > JITTER_MS) return this.#plan("waiting", leftMs);
    // A late renewal will bring the digest, or fail and start a search. A poll would delay it.
    const wasConfirmed = this.#state === "waiting" && this.#confirmedAtMs > -Infinity;
    if (wasConfirmed && servers.isRenewing) return this.#plan("waiting", MEMBERSHIP_POLL_MS);
    this.#state = "polling";
    const source = servers.addresses.find((address) => address === this.#source);
    const asked = source === undefined ? servers.members.searched : [source];
    const replies = await Promise.all(asked.map((one) => this.#ask(one, { isPoll: true })));
    this.#source = asked[replies.indexOf("current")];
    if (replies.every((reply) => reply === "denied")) this.#plan("resting", DENIED_INTERVAL_MS);
    else if (source !== undefined && replies[0] === "lost")
      this.#plan("hurrying", SEARCH_INTERVAL_MS);
    else this.#plan("waiting", MEMBERSHIP_POLL_MS);
  }

  async #ask(address: string, { isPoll }: { readonly isPoll: boolean }): Promise<Reply> {
    const { closed, seen, servers } = this.#with;
    const channel = servers.channel(address);
    const answer = await (isPoll
      ? channel.pollStatus(BACKGROUND_STATUS_MS)
      : channel.services.cluster.getStatus({}, { timeoutMs: BACKGROUND_STATUS_MS }));
    if (closed.aborted) return "lost";
    if (!answer.ok) {
      const { reason } = answer.error;
      if (reason === "DENIED") return "denied";
      if (reason === "OVERLOADED") return "current";
      if (isPoll && servers.addresses.includes(address))
        servers.noteFailure(address, answer.error, true);
      return "lost";
    }
    const { abstention, header } = answer.value;
    if (!servers.members.recognizes(address, answer.value)) return "lost";
    const claim = { presentState: false, isCurrent: false };
    if (seen.judge(header, seen.floors(), claim) !== "accepted") return "lost";
    servers.patience.note(header.patienceMs);
    // One that hears no leader may have been removed without knowing it.
    const isCurrent = abstention === undefined && header.leaderServerId !== undefined;
    servers.noteServers(answer.value, { address, isCurrent, isPoll });
    if (isCurrent) return "current";
    return abstention === undefined ? "leaderless" : "lost";
  }

  #takeTurn(intervalMs: number): boolean {
    const { clock, closed } = this.#with;
    const nowMs = clock.nowMs();
    if (closed.aborted || nowMs - this.#lastStatusMs < intervalMs) return false;
    this.#lastStatusMs = nowMs;
    return true;
  }
}
