/**
 * How long clients stay with a storage node that is killed or frozen, and how much of that is held
 * against the product. Pure: all times are given, in ms of one clock.
 */

import { GRACE_MS } from "../../../src/common/base/time/lease-timing.ts";
import type { Injected } from "../faults/disturbance.ts";
import type { Violation } from "../checks/violation.ts";

/** An election that a fault has set off may be seen so long after its end: two timeouts. */
const AFTERMATH_MS = 2_400;
/** The watch's timer is due every 50 ms. Up to this gap, the harness counts as running. */
const TICK_GAP_MS = 100;
/** A heartbeat and its response cross the harness once each, so this can depose a leader. */
const ELECTION_STALL_MS = 500;

export type Hit = Pick<Injected, "servers" | "ways">;

/** What a server says of its replica of the shard. */
export interface Standing {
  readonly serverId: number;
  readonly term: number;
  readonly isLeader: boolean;
}

/** By a clock that stands still while the shard is excused. */
export interface SteadyTime {
  readonly nowMs: number;
  /** Of the last leader that a fault has brought in. */
  readonly graceEndMs: number;
}

/**
 * The time in which leases must run out. It stands still while the shard has no leader with a
 * majority (law 7), and the next leader gives grace (law 11). Both need an injected fault of
 * servers for their cause: a stall, an election or a transfer without one excuses nothing.
 *
 * The harness carries all traffic between the servers, and runs the clients. While the machine does
 * not run it, every link is cut, which is a fault like the injected ones. Time that it spends on
 * the processor is never excused, because the client library may be what uses it.
 */
export class Steadiness {
  time: SteadyTime = { nowMs: 0, graceEndMs: -Infinity };
  /** For how long the machine has kept the harness from running. */
  starvedMs = 0;
  /** The faults at work. */
  readonly hits = new Set<Hit>();
  readonly #serverIds: readonly number[];
  #term = 0;
  #leaderId: number | undefined;
  /** The last leader was lost beside a fault. */
  #isVacancyExcused = false;
  #lookedAtMs: number;
  #tick = { atMs: Infinity, starvedMs: 0 };
  /** Of the last look that found a fault of servers. */
  #troubledAtMs = -Infinity;

  constructor(serverIds: readonly number[], startMs: number) {
    this.#serverIds = serverIds;
    this.#lookedAtMs = startMs;
  }

  hear({ isLeader, serverId, term }: Standing): void {
    if (term < this.#term) return;
    if (term > this.#term || (serverId === this.#leaderId && !isLeader)) {
      this.#leaderId = undefined;
      this.#isVacancyExcused ||=
        this.#isTroubled() || this.#lookedAtMs - this.#troubledAtMs < AFTERMATH_MS;
    }
    this.#term = term;
    if (!isLeader) return;
    this.#leaderId = serverId;
    if (this.#isVacancyExcused)
      this.time = { ...this.time, graceEndMs: this.time.nowMs + GRACE_MS };
    this.#isVacancyExcused = false;
  }

  /**
   * A server that has exited leads no more, although it cannot say so until it has started again.
   * An exit that no fault explains is a violation of its own (chaos-server.ts).
   */
  noteExit(serverId: number): void {
    if (serverId !== this.#leaderId) return;
    this.#leaderId = undefined;
    this.#isVacancyExcused = true;
  }

  /** The last look came from the watch's timer, so the harness's event loop has turned. */
  tick(): void {
    this.#tick = { atMs: this.#lookedAtMs, starvedMs: this.starvedMs };
  }

  /** What holds now is taken to have held since the last look, in which `cpuMs` were used. */
  look(nowMs: number, cpuMs = 0): void {
    const lateMs = nowMs - Math.max(this.#lookedAtMs, this.#tick.atMs + TICK_GAP_MS);
    const starvedMs = Math.max(0, lateMs - cpuMs);
    this.starvedMs += starvedMs;
    const isStalled = TICK_GAP_MS + this.starvedMs - this.#tick.starvedMs >= ELECTION_STALL_MS;
    const isExcused = this.#leaderId === undefined ? this.#isVacancyExcused : !this.#hasMajority();
    const passedMs = isExcused ? 0 : nowMs - this.#lookedAtMs - starvedMs;
    this.time = { ...this.time, nowMs: this.time.nowMs + passedMs };
    this.#lookedAtMs = nowMs;
    if (isStalled || this.#isTroubled()) this.#troubledAtMs = nowMs;
  }

  #isTroubled(): boolean {
    return [...this.hits].some(({ servers, ways }) => servers ?? ways);
  }

  #hasMajority(): boolean {
    const leader = this.#leaderId;
    const hits = [...this.hits];
    const lost = hits.flatMap(({ servers = [], ways = [] }) => [
      ...servers,
      ...ways.filter(({ from }) => from === leader).map(({ to }) => to),
      ...ways.filter(({ to }) => to === leader).map(({ from }) => from),
    ]);
    const sound = this.#serverIds.filter((id) => !lost.includes(id));
    const isSound = leader !== undefined && sound.includes(leader);
    return isSound && sound.length > this.#serverIds.length / 2;
  }
}

/** A client calls a dead node, or waits for its answer and knows no better. */
export interface DeadCall {
  readonly clientId: string;
  /** The same for the attempts of one operation. */
  readonly key: string;
  readonly nodeId: string;
  readonly diedAtMs: number;
  readonly time: SteadyTime;
  /** The names of the faults of servers and routers that are at work. */
  readonly beside: readonly string[];
}

export interface PinsReport {
  /** How often a client has turned to a dead node. */
  readonly pins: number;
  readonly longestPinMs: number;
  /** The longest that went on beside a fault of a server or router, by its name. */
  readonly longestPinMsBeside: Readonly<Record<string, number>>;
}

/**
 * Each lasts from a client's first call for a key. What a grace adds to the lease that runs from
 * then is not counted; it adds a second lease at most (law 11).
 */
export class Pins {
  readonly #leaseMs: number;
  readonly #pins = new Map<string, { readonly firstMs: number; lastedMs: number }>();
  readonly #beside: Record<string, number> = {};

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  note({ beside, clientId, diedAtMs, key, nodeId, time }: DeadCall): void {
    const name = `${clientId} to ${nodeId}, dead since ${Math.round(diedAtMs)}, for ${key}`;
    const pin = this.#pins.get(name) ?? { firstMs: time.nowMs, lastedMs: 0 };
    const addedMs = Math.max(0, time.graceEndMs - pin.firstMs - this.#leaseMs);
    const lastedMs = Math.ceil(time.nowMs - pin.firstMs - Math.min(addedMs, this.#leaseMs));
    pin.lastedMs = Math.max(pin.lastedMs, lastedMs);
    this.#pins.set(name, pin);
    for (const fault of beside) this.#beside[fault] = Math.max(this.#beside[fault] ?? 0, lastedMs);
  }

  report(boundMs: number): PinsReport & { readonly violations: readonly Violation[] } {
    const violations: Violation[] = [];
    let longestPinMs = 0;
    for (const [name, { lastedMs }] of this.#pins) {
      longestPinMs = Math.max(longestPinMs, lastedMs);
      const what = `pinned for ${lastedMs} ms: ${name}`;
      if (lastedMs > boundMs) violations.push({ check: "recovery", what });
    }
    return { pins: this.#pins.size, longestPinMs, longestPinMsBeside: this.#beside, violations };
  }
}
