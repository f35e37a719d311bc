/**
 * One operation on a key, over as many attempts as its deadline allows. What follows a failure is
 * the contract's table (signals.ts). It cannot go in circles: before each further attempt it has
 * waited, or learnt a newer route, or spent one of its hops.
 */

import type { Epoch, Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import { positionOf } from "../../../common/keys/position.ts";
import type { Descriptor, Refusal } from "../../../common/wire/api.ts";
import { type Reason, reasonRow } from "../../../common/wire/errors.ts";
import { KEY_BYTES_MAX } from "../../../common/wire/limits.ts";
import { CallerSecret } from "../calls/caller-secret.ts";
import { localRefusal } from "../errors.ts";
import { DELAYS, Retry } from "../retry.ts";
import { floorOf, isNewer, type NextStep, nextStep, type Signal } from "../signals.ts";
import { Waker } from "../wait.ts";
import { ageOf, forgetUncertain, mayHaveRun, noteUncertain } from "./attempts/age.ts";
import { NO_PROOF, nowhereToSend, UNSTARTED } from "./attempts/attempt.ts";
import type { Denials } from "./attempts/denials.ts";
import { Exchange } from "./attempts/exchange.ts";
import type { UnreachableOwners } from "./attempts/unreachable.ts";
import { isSameRoute, type Question, type Rechecks, WATCH_LAG_MS } from "./rechecks.ts";
import type { Knowledge } from "./knowledge.ts";
import type { CachedRoute } from "./map/packed-route.ts";
import type { Target } from "./map/targets.ts";
import type { Refresher } from "./refresher.ts";
import { type Advice, RouteError } from "./route-error.ts";
import type { OperationId, RouteAttempt, Routed, RouteOptions, Send } from "./types.ts";
import type { TurnQuota } from "./turn-quota.ts";
import type { Upkeep } from "./upkeep.ts";

/** A node whose queue is longer than an attempt would answer nobody, and repeats keep it so. */
const SILENT_FACTOR = 3;
const HOPS_MAX = 3;
const LOOK_MS = 100;
/** For the directory, before the cached route is tried again: it may be all there is. */
const REFRESH_WAIT_MS = 1_000;
const NOTHING_TRIED: Refusal = localRefusal("TRANSIENT", "no route was tried yet");
const MISROUTES: ReadonlySet<Reason> = new Set([
  "NOT_OWNER",
  "STALE_EPOCH",
  "LOST_AUTHORITY",
  "WRONG_NODE",
]);

/** What the operations of a cache share. */
export interface Routing {
  readonly known: Knowledge;
  readonly refresher: Refresher;
  readonly rechecks: Rechecks;
  readonly denials: Denials;
  readonly unreachable: UnreachableOwners;
  readonly upkeep: Upkeep;
  readonly quota: TurnQuota;
  misroutes: number;
}

export interface Task<Value> extends RouteOptions {
  readonly key: Bytes;
  readonly send: Send<Value>;
  readonly operationId: OperationId;
  readonly isFirstTry: boolean;
  readonly signal: AbortSignal;
  readonly maxStalenessMs: number;
  readonly ownerTakesTurn: boolean;
}

export class Operation<Value> {
  readonly #with: Routing;
  readonly #known: Knowledge;
  readonly #task: Task<Value>;
  readonly #deadlineMs: number;
  readonly #endMs: number;
  readonly #retry: Retry;
  readonly #failures: RouteAttempt[] = [];
  readonly #wasChecked: boolean;
  #position: Bytes;
  /** What the map said when the present attempt began. */
  #cached: CachedRoute | undefined;
  /** A redirect that is being followed. The map gets it only if it leads to an answer. */
  #hint: Descriptor | undefined;
  #hops = 0;
  #mayHaveRun = false;
  /** The cluster has given us its secret since a node has asked for a proof. */
  #hasFreshSecret = false;
  #last: Refusal | undefined;
  #recheck: Question["recheck"] | undefined;

  constructor(routing: Routing, task: Task<Value>) {
    const { clock, defaultDeadlineMs } = routing.known.world;
    this.#with = routing;
    this.#known = routing.known;
    this.#task = task;
    this.#wasChecked = routing.known.isChecked;
    this.#position = task.key;
    this.#deadlineMs = task.deadlineMs ?? defaultDeadlineMs;
    this.#endMs = clock.nowMs() + this.#deadlineMs;
    this.#retry = new Retry(DELAYS.directory, this.#known.world);
  }

  /** Throws a RouteError. */
  async run(): Promise<Routed<Value>> {
    let replicas: Target[] | undefined;
    for (;;) {
      const turn = this.#with.quota.take();
      if (turn !== undefined) await turn;
      const route = this.#nextRoute();
      if (route === undefined) {
        await this.#lookUp();
        continue;
      }
      replicas ??= this.#task.maxStalenessMs > 0 ? this.#replicasOf(route) : [];
      const replica = replicas.pop();
      const { targets } = this.#known.map;
      const target = replica ?? (route.nodeId === undefined ? undefined : targets.of(route.nodeId));
      const answer = await this.#attempt(route, target, replica ? this.#task.maxStalenessMs : 0);
      if (answer.ok) return this.#succeed(answer.value, route, target?.nodeId ?? "");
      // Whatever a range replica says, the owner is there to say it better.
      if (replica === undefined) await this.#follow(answer.error, route, target);
    }
  }

  /** Throws when the operation is over. undefined: nothing is known of the key. */
  #nextRoute(): CachedRoute | undefined {
    if (this.#task.signal.aborted) throw this.#error("it was cancelled");
    if (!(this.#restMs >= 1)) throw this.#timedOut();
    const { map, terms } = this.#known;
    // Anew each time: a saved map may turn out to be of a keyspace with another function.
    const { isPosition, key } = this.#task;
    this.#position = isPosition === true ? key : positionOf(terms.hashFunction, key);
    if (this.#position.length > KEY_BYTES_MAX) {
      const message = `a key has at most ${KEY_BYTES_MAX} bytes, not ${this.#position.length}`;
      throw this.#refused(localRefusal("INVALID", message, { field: "key" }));
    }
    const cached = map.find(this.#position);
    if (!isSameRoute(cached, this.#cached)) {
      this.#hint = undefined;
      this.#retry.reset();
    }
    this.#cached = cached;
    const hint = this.#hint;
    if (hint?.owner === undefined) return cached;
    const { address, addresses, nodeId } = map.targets.of(hint.owner.nodeId);
    return { epoch: hint.epoch, nodeId, address, addresses, descriptor: hint };
  }

  async #lookUp(): Promise<void> {
    const startMs = this.#nowMs;
    let refusal: Refusal | undefined;
    const asked = this.#with.refresher.refresh(this.#position).then((said) => (refusal = said));
    await this.#pause(Infinity, asked);
    if (refusal === undefined) return;
    this.#note(refusal, { nodeId: undefined, address: "", epoch: 0 as Epoch }, startMs);
    if (reasonRow(refusal.reason).retry === "never") throw this.#refused(refusal);
    await this.#pause(this.#retry.nextMs());
  }

  #replicasOf(route: CachedRoute): Target[] {
    const { isPartial, targets } = readOrder(this.#known, route, this.#task.ownerTakesTurn);
    if (isPartial && !this.#known.isWatched(this.#position)) void this.#with.upkeep.listNodes();
    return targets;
  }

  /** With `maxStalenessMs` above 0, even the owner is asked as a replica, and left like one. */
  async #attempt(
    route: CachedRoute,
    target: Target | undefined,
    maxStalenessMs: number,
  ): Promise<Result<Value, Signal>> {
    const { attemptMs, operationId, send, signal } = this.#task;
    const { clusterId, leaseDurationMs } = this.#known.terms;
    const { epoch } = route;
    const sentMs = this.#nowMs;
    if (target?.address === undefined) {
      const refusal = nowhereToSend(route);
      this.#note(refusal, { nodeId: undefined, address: "", epoch }, sentMs);
      return failed({ refusal, isAnswered: true });
    }
    const { address, nodeId } = target;
    const isOwner = maxStalenessMs === 0;
    // Other reads keep away from a silent replica while this one tries it.
    if (target.silence) target.silence.lastMs = sentMs;
    const factor = isOwner && target.silence ? SILENT_FACTOR : 1;
    const position = this.#position;
    const hint = this.#hint;
    const isFirst = ageOf(operationId) === 0;
    const answer = await new Exchange({
      known: this.#known,
      target,
      to: { address, nodeId, clusterId, epoch, position, operationId, maxStalenessMs },
      send,
      signal,
      endMs: this.#endMs,
      attemptMs: attemptMs && factor * attemptMs,
      isSuperseded: () => (this.#hasNews || hint !== this.#hint) && !this.#isCached(route),
      isDismissal: (said) => {
        // The time that the handler has taken so far is no time of failure.
        const used = { key: position, descriptor: route.descriptor, failingMs: 0, leaseDurationMs };
        return nextStep(said, used).kind !== "sameNode";
      },
      onSilence: () => this.#askIfSilent(route, target),
      onFailure: ({ refusal }, { sentMs: atMs, to }) =>
        this.#note(refusal, { nodeId, address: to.address, epoch }, atMs),
      onUnheard: ({ to }, said) => {
        const { refresher, unreachable } = this.#with;
        const failure = { address: to.address, why: said?.refusal.message };
        if (refresher.outageAt(position) !== undefined) unreachable.excuse(target);
        else if (isOwner) unreachable.note(target, failure);
      },
    }).result;
    if (answer.ok) return answer;
    this.#last = answer.error.refusal;
    if (isFirst && UNSTARTED in this.#last.metadata) {
      forgetUncertain(operationId);
      this.#mayHaveRun = false;
    }
    return answer;
  }

  /** When its time has come; nobody waits for it. A hint yields to the directory's answer. */
  #askIfSilent(route: CachedRoute, { nodeId, silence }: Target): void {
    if (silence === undefined || nodeId !== route.nodeId) return;
    if (this.#hasNews && !this.#isCached(route)) return;
    const { rechecks } = this.#with;
    const recheck = rechecks.about(route.descriptor);
    const question = { position: this.#position, route, recheck, silence, floor: 0 as Revision };
    if (rechecks.waitMs(question) >= 1) return;
    const hint = this.#hint;
    void rechecks.ask(question).then((isAnswered) => {
      if (isAnswered && this.#hint === hint) this.#hint = undefined;
    });
  }

  #succeed(value: Value, route: CachedRoute, nodeId: string): Routed<Value> {
    const hint = this.#hint;
    const cached = hint && this.#known.map.find(this.#position);
    if (hint && cached && isNewer(hint, cached.descriptor)) this.#known.map.keepHint(hint);
    if (this.#recheck !== undefined) this.#with.rechecks.cancel(this.#recheck);
    return { value, nodeId, route, failures: this.#failures };
  }

  /** Throws, or does what is prescribed; afterwards the next attempt may be made. */
  async #follow(signal: Signal, route: CachedRoute, target: Target | undefined): Promise<void> {
    const { isAnswered, refusal } = signal;
    const { descriptor } = route;
    const position = this.#position;
    const recheck = this.#with.rechecks.about(descriptor);
    this.#recheck = recheck;
    recheck.sinceMs = Math.min(recheck.sinceMs, this.#nowMs);
    const { leaseDurationMs } = this.#known.terms;
    const failingMs = this.#nowMs - recheck.sinceMs;
    const used = { key: position, descriptor, failingMs, leaseDurationMs };
    const step = this.#feasible(nextStep(signal, used));
    if (!isAnswered && refusal.reason === "DENIED" && target !== undefined) {
      return this.#checkDenial(refusal, route, target);
    }
    if (refusal.metadata["cause"] === NO_PROOF) return this.#renewSecret(refusal);
    if (step.kind === "giveUp") throw this.#refused(refusal);
    if (step.kind === "follow") {
      this.#hops++;
      this.#hint = step.descriptor;
      return;
    }
    // Patience with silence is the node's and no range's: one that answers others is only slow.
    const silence = isAnswered ? undefined : target?.silence;
    const pauseMs = this.#retry.nextMs(refusal.retryAfterMs);
    if (isAnswered ? step.kind === "sameNode" : silence === undefined) return this.#pause(pauseMs);
    const lagMs = this.#known.isWatched(position) ? WATCH_LAG_MS : 0;
    const firstWaitMs = step.kind === "refresh" ? lagMs : Math.max(lagMs, pauseMs);
    if (isAnswered) recheck.askAtMs ??= this.#nowMs + firstWaitMs;
    const floor = floorOf(refusal, used);
    await this.#refresh({ position, route, recheck, silence, floor }, pauseMs);
  }

  /** Throws unless the owner turns out to be gone. The request is not sent again meanwhile. */
  async #checkDenial(refusal: Refusal, route: CachedRoute, target: Target): Promise<void> {
    let isFinal = true;
    const check = this.#with.denials.isFinal(target, route.descriptor);
    const checked = check.then((verdict) => (isFinal = verdict));
    await this.#pause(Infinity, checked);
    if (this.#hasNews || this.#task.signal.aborted) return;
    if (isFinal) throw this.#refused(refusal);
    this.#hint = undefined;
    await this.#pause(REFRESH_WAIT_MS, this.#with.refresher.refresh(this.#position));
    await this.#pause(this.#retry.nextMs());
  }

  /** Throws if a fresh secret has not helped. After a restore, the route is outdated as well. */
  async #renewSecret(refusal: Refusal): Promise<void> {
    if (this.#hasFreshSecret) throw this.#refused(refusal);
    let isFresh = false;
    const asked = CallerSecret.of(this.#known.world).afterDenial();
    await this.#pause(
      Infinity,
      asked.then((isAnswered) => (isFresh = isAnswered)),
    );
    this.#hasFreshSecret = isFresh;
    await this.#pause(REFRESH_WAIT_MS, this.#with.refresher.refresh(this.#position));
    await this.#pause(this.#retry.nextMs());
  }

  #feasible(step: NextStep): NextStep {
    // An epoch that the directory has not told may be none, which is not the request's fault.
    const hint = this.#hint ?? this.#known.map.findHint(this.#position);
    const isHearsayRefused =
      (hint !== undefined || !this.#wasChecked) && this.#last?.field === "epoch";
    if (step.kind === "giveUp") return isHearsayRefused ? { kind: "refresh" } : step;
    if (step.kind !== "follow") return step;
    const target = this.#known.map.targets.find(step.descriptor.owner?.nodeId ?? "");
    const isLocated = target?.told?.owner.incarnation === step.descriptor.owner?.incarnation;
    return isLocated && this.#hops < (this.#task.hopsMax ?? HOPS_MAX) ? step : { kind: "refresh" };
  }

  /** Asks the directory if its time comes within the pause. Without news, the pause is kept. */
  async #refresh(question: Question, pauseMs: number): Promise<void> {
    const { rechecks } = this.#with;
    const untilMs = this.#nowMs + pauseMs;
    // Another operation's lookup can make the question due sooner, so the time is read anew.
    for (;;) {
      if (this.#hasNews || this.#task.signal.aborted) return;
      const waitMs = Math.min(rechecks.waitMs(question), untilMs - this.#nowMs, this.#restMs);
      if (waitMs < 1) break;
      await this.#pause(Math.min(waitMs, LOOK_MS));
    }
    const isDue = rechecks.waitMs(question) < 1;
    const isLeftToWatch = rechecks.isLeftToWatch(question);
    if (isLeftToWatch) this.#known.map.dropHint(question.route.descriptor);
    if (isDue) await this.#pause(REFRESH_WAIT_MS, rechecks.ask(question));
    if (isDue || isLeftToWatch) this.#hint = undefined;
    const restMs = Math.min(untilMs - this.#nowMs, this.#restMs);
    // A silent owner's lease may end at any moment, so the next question does not wait for a pause.
    const mayAskAgain = isDue && question.silence !== undefined && rechecks.waitMs(question) >= 1;
    await (mayAskAgain && restMs >= 1 ? this.#refresh(question, restMs) : this.#pause(restMs));
  }

  /** Ends early with the operation, with a new route, and with `until`. */
  async #pause(ms: number, until?: Promise<unknown>): Promise<void> {
    const pauseMs = Math.ceil(Math.min(ms, this.#restMs));
    if (pauseMs <= 0 || this.#hasNews) return;
    const waker = new Waker();
    const forget = this.#known.listen(() => {
      if (this.#hasNews) waker.wake();
    });
    void until?.then(() => waker.wake());
    await waker.pause(this.#known.world.timers, pauseMs, this.#task.signal);
    forget();
  }

  #isCached(route: CachedRoute | undefined): boolean {
    return isSameRoute(this.#known.map.find(this.#position), route);
  }

  get #hasNews(): boolean {
    return !this.#isCached(this.#cached);
  }

  get #nowMs(): number {
    return this.#known.world.clock.nowMs();
  }

  get #restMs(): number {
    return this.#endMs - this.#nowMs;
  }

  #note(
    refusal: Refusal,
    mapping: Pick<RouteAttempt, "nodeId" | "address" | "epoch">,
    sentMs: number,
  ): void {
    const { message, reason } = refusal;
    const failure = { ...mapping, reason, message, elapsedMs: this.#nowMs - sentMs };
    this.#failures.push(failure);
    if (mayHaveRun(failure)) {
      this.#mayHaveRun = true;
      noteUncertain(this.#task.operationId, this.#known.world.clock, sentMs);
    }
    this.#last = refusal;
    if (MISROUTES.has(reason)) this.#with.misroutes++;
  }

  #refused(refusal: Refusal): RouteError {
    this.#last = refusal;
    return this.#error("it was refused", this.#mayBeDone ? "check" : "fail");
  }

  /** The last attempt may have gone to a node, while the cause is that no route can be repaired. */
  #timedOut(): RouteError {
    const outage = this.#with.refresher.outageAt(this.#position);
    if (outage !== undefined) {
      const last = this.#last ?? NOTHING_TRIED;
      const cause = outage === last.message ? "" : ` (${outage})`;
      const message = `${last.message}; the directory is unavailable${cause}`;
      this.#last = { ...last, message, metadata: { ...last.metadata, directory: "unavailable" } };
    }
    return this.#error(`no owner served it within ${this.#deadlineMs} ms`);
  }

  #error(what: string, advice: Advice = this.#mayBeDone ? "repeat" : "retry"): RouteError {
    const last = this.#last ?? NOTHING_TRIED;
    const { operationId } = this.#task;
    return new RouteError({ what, last, advice, attempts: this.#failures, operationId });
  }

  get #mayBeDone(): boolean {
    return !this.#task.isFirstTry || this.#mayHaveRun;
  }
}

// The order in which a read that may be stale tries a range's copies.

interface ReadOrder {
  /** The last one is tried first. After all of them, the read goes to the owner as any other. */
  readonly targets: Target[];
  /** A replica was left out, because it is silent or its address is unknown. */
  readonly isPartial: boolean;
}

/**
 * In-sync replicas come first, in a random order. An owner that takes its turn goes first as often
 * as each of them, so that all copies share a hot key.
 */
function readOrder(
  { map, terms, world }: Knowledge,
  route: CachedRoute,
  ownerTakesTurn: boolean,
): ReadOrder {
  const nowMs = world.clock.nowMs();
  const isReachable = ({ address, silence }: Target): boolean =>
    address !== undefined && nowMs - (silence?.lastMs ?? -Infinity) > terms.leaseDurationMs;
  const replicas = route.descriptor.replicas
    .filter(({ nodeId }) => nodeId !== route.nodeId)
    .map(({ inSync, nodeId }) => {
      const rank = Number(inSync) + world.prng.nextFraction();
      return { inSync, rank, target: map.targets.of(nodeId) };
    });
  const reachable = replicas
    .filter(({ target }) => isReachable(target))
    .sort((a, b) => a.rank - b.rank);
  const targets = reachable.map(({ target }) => target);
  const first = reachable.at(-1);
  if (ownerTakesTurn && first?.inSync === true && route.nodeId !== undefined) {
    const owner = map.targets.of(route.nodeId);
    if (isReachable(owner) && 1 + world.prng.nextFraction() > first.rank) targets.push(owner);
  }
  return { targets, isPartial: reachable.length < replicas.length };
}
