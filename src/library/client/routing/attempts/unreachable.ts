/**
 * Reports of owners that this cache cannot reach (law 39, decision 0142). They are best effort: no
 * request waits for one. While anything is in doubt, the cache makes one report in each round, and
 * otherwise none. A proxy also tries the owners that others have reported, so that the cluster can
 * tell which side is cut off.
 */

import { LINKS_MAX } from "../../../../common/wire/limits.ts";
import type { Link, Suspect } from "../../../../common/wire/api.ts";
import { LINK_REPORT_MS } from "../../../../common/wire/rpcs/cluster/problems.ts";
import { CoordinationError } from "../../errors.ts";
import { Waker } from "../../wait.ts";
import type { Knowledge } from "../knowledge.ts";
import type { Target } from "../map/targets.ts";

const WHY_CHARS_MAX = 256;
/** A timer may fire a little before the clock says so. */
const TIMER_SLACK_MS = 10;

/** "unclear": a program has answered, which may be the node's own or another one. */
export type Probed = "reached" | "unclear" | { readonly why: string };
/** It never rejects. */
export type Probe = (node: Suspect) => Promise<Probed>;

export interface ProxyFacts {
  /** A gateway has none. */
  readonly nodeId: string | undefined;
  /** Whether it could take the callers of another proxy. */
  isReady(): boolean;
}

export interface Failure {
  readonly address: string;
  /** undefined: a request has had no answer, which a slow handler would explain too. */
  readonly why?: string | undefined;
}

interface Doubt extends Failure {
  /** The doubt ends when the node is heard after this time. */
  readonly sinceMs: number;
  readonly notedAtMs: number;
}

export class UnreachableOwners {
  /** Set by a transport that can tell a silent link from a slow handler. */
  probe: Probe | undefined;
  /** Tells an operator where this cache runs. */
  process = "";
  proxy: ProxyFacts | undefined;
  /** The cluster has said that another proxy should get this one's callers. */
  isCutOff = false;
  readonly #known: Knowledge;
  readonly #doubts = new Map<Target, Doubt>();
  readonly #waker = new Waker();
  #suspects: readonly Suspect[] = [];
  #isRunning = false;

  constructor(known: Knowledge) {
    this.#known = known;
  }

  note(target: Target, failure: Failure): void {
    const { isChecked, world } = this.#known;
    if (!isChecked || target.nodeId === this.proxy?.nodeId) return;
    if (failure.why === undefined && this.probe === undefined) return;
    const nowMs = world.clock.nowMs();
    const known = this.#doubts.get(target);
    const sinceMs = known && this.#stands(target, known) ? known.sinceMs : nowMs;
    this.#doubts.set(target, { ...failure, sinceMs, notedAtMs: nowMs });
    this.#start();
  }

  /**
   * The directory does not answer either, so this client may be the one that is cut off. A report
   * would arrive on its return and blame a healthy node, so the wait for one begins again.
   */
  excuse(target: Target): void {
    this.#doubts.delete(target);
  }

  /** The cluster asks a proxy whether it reaches these owners. */
  ask(suspects: readonly Suspect[]): void {
    if (suspects.length === 0) return;
    if (this.#isRunning && this.#suspects.length === 0) this.#waker.wake();
    this.#suspects = suspects;
    this.#start();
  }

  #start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    const { clock, closed, timers } = this.#known.world;
    const firstMs = this.#patienceMs + TIMER_SLACK_MS;
    if (this.#suspects.length === 0) await this.#waker.pause(timers, firstMs, closed);
    while (!closed.aborted && this.#hasWork()) {
      const nextMs = clock.nowMs() + LINK_REPORT_MS;
      await this.#round();
      if (!this.#hasWork()) break;
      await this.#waker.pause(timers, Math.max(0, nextMs - clock.nowMs()), closed);
    }
    this.#isRunning = false;
  }

  #hasWork(): boolean {
    for (const [target, doubt] of this.#doubts) {
      if (!this.#stands(target, doubt)) this.#doubts.delete(target);
    }
    return this.#doubts.size + this.#suspects.length > 0;
  }

  /** A request that is waiting renews its doubt, and otherwise the next one does. */
  #stands({ addresses, heardAtMs }: Target, { address, notedAtMs, sinceMs }: Doubt): boolean {
    const isRecent = this.#known.world.clock.nowMs() - notedAtMs <= 2 * LINK_REPORT_MS;
    return isRecent && heardAtMs < sinceMs && addresses.includes(address);
  }

  /** The first report waits for a lease, in which a node that has died loses its ranges anyway. */
  get #patienceMs(): number {
    return Math.min(this.#known.terms.leaseDurationMs, LINK_REPORT_MS);
  }

  async #round(): Promise<void> {
    const { clock } = this.#known.world;
    const nowMs = clock.nowMs();
    const wasAsked = this.#suspects.length > 0;
    const asked = new Map<string, Suspect & Partial<Doubt>>();
    for (const one of this.#suspects) asked.set(one.nodeId, one);
    for (const [{ nodeId }, doubt] of this.#doubts) {
      if (nowMs - doubt.sinceMs >= this.#patienceMs) asked.set(nodeId, { nodeId, ...doubt });
    }
    asked.delete(this.proxy?.nodeId ?? "");
    const tries = [...asked.values()].slice(0, LINKS_MAX).map((one) => this.#try(one, nowMs));
    const tried = (await Promise.all(tries)).filter((link) => link !== undefined);
    const links = this.proxy ? tried : tried.filter(({ why }) => why !== undefined);
    if (!wasAsked && links.every(({ why }) => why === undefined)) return;
    try {
      await this.#report(links);
    } catch (error) {
      this.isCutOff = false;
      // A report that is rejected as such would be rejected in every round.
      if (error instanceof CoordinationError && error.reason === "INVALID") this.#suspects = [];
    }
  }

  /** undefined: nothing can be said of the link. */
  async #try(asked: Suspect & Partial<Doubt>, nowMs: number): Promise<Link | undefined> {
    const { address, nodeId, notedAtMs = -Infinity, sinceMs = nowMs, why } = asked;
    const hasLasted = notedAtMs - sinceMs >= this.#patienceMs / 2;
    const isKnown = why !== undefined && hasLasted && nowMs - notedAtMs <= LINK_REPORT_MS;
    const probed = isKnown ? { why } : await this.probe?.({ nodeId, address });
    if (typeof probed === "object") return { nodeId, address, why: printable(probed.why) };
    const { heardAtMs = -Infinity } = this.#known.map.targets.find(nodeId) ?? {};
    const isReached = probed === "reached" || nowMs - heardAtMs < this.#patienceMs;
    return isReached ? { nodeId, address } : undefined;
  }

  /** A follower's answer names the leader, so the second call reaches it. */
  async #report(links: readonly Link[]): Promise<void> {
    const { client, clientId, closed: signal } = this.#known.world;
    const report = {
      keyspace: this.#known.options.keyspace,
      senderId: clientId,
      process: this.process,
      nodeId: this.proxy?.nodeId,
      isProxy: this.proxy !== undefined,
      isReady: this.proxy?.isReady() === true,
      links,
    };
    let answer = await client.directory.reportLinks(report, { signal });
    if (!answer.isLeader) answer = await client.directory.reportLinks(report, { signal });
    this.isCutOff = answer.isCutOff;
    this.#suspects = answer.suspects;
  }
}

/** On the wire, an empty text means that the owner was reached. */
function printable(why: string): string {
  return why.replace(/[^ -~]+/g, " ").slice(0, WHY_CHARS_MAX) || "the connection failed";
}
