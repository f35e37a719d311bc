/**
 * The status reads in the background by which a client learns the addresses of servers. No call
 * waits for them.
 */

import type { CallDependencies, CallOptions } from "./calls/call.ts";
import { CoordinationError } from "./errors.ts";

const BACKGROUND_STATUS_MS = 2_000;
/** How often an unknown leader's address is asked for. */
const STATUS_INTERVAL_MS = 10_000;
/** How often it is asked who is there while the known servers are of no use. */
const SEARCH_INTERVAL_MS = 1_000;
/** Servers that were crowded a moment ago are more likely slow than gone. */
const PATIENCES_PER_SEARCH = 5;

type Context = Pick<CallDependencies, "clock" | "closed" | "seen" | "servers">;
/** It notes the servers that the status lists. */
type GetStatus = (limits: CallOptions) => Promise<unknown>;

export class ServerSearch {
  readonly #with: Context;
  readonly #readStatus: GetStatus;
  #lastStatusMs = Number.NEGATIVE_INFINITY;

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
  askAll(): void {
    const { servers } = this.#with;
    if (!this.#takeTurn(SEARCH_INTERVAL_MS + PATIENCES_PER_SEARCH * servers.patience.ms)) return;
    for (const address of servers.addresses) void this.#ask(address);
  }

  async #ask(address: string): Promise<void> {
    const { closed, seen, servers } = this.#with;
    const { cluster } = servers.channel(address).services;
    const answer = await cluster.getStatus({}, { timeoutMs: BACKGROUND_STATUS_MS });
    if (!answer.ok || closed.aborted) return;
    const { abstention, header } = answer.value;
    const claim = { presentState: false, isCurrent: false };
    if (seen.judge(header, seen.floors(), claim) !== "accepted") return;
    // One that hears no leader may have been removed without knowing it.
    const isCurrent = abstention === undefined && header.leaderServerId !== undefined;
    servers.noteServers(answer.value.servers, { isCurrent });
  }

  #takeTurn(intervalMs: number): boolean {
    const { clock, closed } = this.#with;
    const nowMs = clock.nowMs();
    if (closed.aborted || nowMs - this.#lastStatusMs < intervalMs) return false;
    this.#lastStatusMs = nowMs;
    return true;
  }
}
