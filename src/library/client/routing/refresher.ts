/**
 * The one way from a cache to the directory's look-ups (law 23). One call is under way at a time,
 * under a deadline of its own and no caller's; it takes a token, and one key of each range that is
 * wanted. Its answer does for everybody whose key it covers and whose floor it meets (law 19).
 *
 * After some failures in a row the breaker is open: nobody waits and nothing is sent, until one
 * call may try again.
 *
 * Each shard of a split keyspace has its own calls and its own breaker, so that a dead one holds up
 * no other (law 41). All share the rate limit.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { type Bytes, bytesToHex, compareBytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { spanContains } from "../../../common/base/span.ts";
import { TokenBucket } from "../../../common/base/time/token-bucket.ts";
import { positionProblem } from "../../../common/keys/position-check.ts";
import type {
  LookupBatchAnswer,
  LookupBatchRequest,
  ReadOptions,
  Refusal,
} from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { asCoordinationError, localRefusal } from "../errors.ts";
import { sleep } from "../wait.ts";
import type { Knowledge } from "./knowledge.ts";
import { headerOfRoute } from "../../../common/wire/spans.ts";

/** The longest keys fit into a request, and their routes into an answer. */
export const BATCH_KEYS_MAX = 100;
const WANTS_MAX = 10_000;
const DEFAULT_RATE = { perSecond: 50, burst: 100 };
/**
 * At one server. Many caches ask at once when an owner has died, and who gives up soon asks twice.
 * It grows with each failure, in case the directory is only slow.
 */
const ATTEMPT_MS = 2_000;
/** A call has so much more, for another server. */
const SECOND_ATTEMPT_MS = 1_000;
/**
 * For the first try at a router, which needs no quorum: one that is frozen must not hold anybody at
 * a dead owner. Not just after a slow call, so that slow routers are not asked twice each time.
 */
const PROMPT_MS = 500;
const SLOW_MEMORY_MS = 1_000;
/** Replicas and routers confirm themselves every second; one that is cut off mends no route. */
const REPAIR_STALENESS_MS = 2_500;
const FAILURES_TO_OPEN = 3;
const OPEN_MS = 2_000;
/** Longer than the pauses between lookups while the directory keeps failing. */
const FAILURE_MEMORY_MS = 5_000;

interface Want {
  readonly position: Bytes;
  /** The cached range of the key; without one, the key stands for itself. */
  readonly rangeId: string;
  readonly floor: Revision;
  /** Answers for its range that have not covered it: the range is split, maybe into many. */
  misses: number;
  readonly outcome: Promise<Refusal | undefined>;
  readonly end: (refusal?: Refusal) => void;
}

export class Refresher {
  readonly #known: Knowledge;
  readonly #bucket: TokenBucket;
  readonly #shards = new Map<number, ShardRefresher>();

  constructor(known: Knowledge) {
    this.#known = known;
    const { burst, perSecond } = known.options.lookupRate ?? DEFAULT_RATE;
    this.#bucket = new TokenBucket({ perSecond, burst, nowMs: known.world.clock.nowMs() });
  }

  get lookups(): number {
    return [...this.#shards.values()].reduce((sum, { lookups }) => sum + lookups, 0);
  }

  get isBreakerOpen(): boolean {
    return [...this.#shards.values()].some(({ isBreakerOpen }) => isBreakerOpen);
  }

  outageAt(position: Bytes): string | undefined {
    return this.#shardOf(position).outage;
  }

  refresh(position: Bytes, floor?: Revision): Promise<Refusal | undefined> {
    return this.#shardOf(position).refresh(position, floor);
  }

  /** The terms may predate a split. That only makes two shards share their calls for a while. */
  #shardOf(position: Bytes): ShardRefresher {
    const { spans = [] } = this.#known.terms;
    const group = spans.find(({ span }) => spanContains(span, position))?.group ?? 0;
    const shard = this.#shards.get(group) ?? new ShardRefresher(this.#known, this.#bucket);
    this.#shards.set(group, shard);
    return shard;
  }
}

class ShardRefresher {
  /** Keys that were asked for. */
  lookups = 0;
  readonly #known: Knowledge;
  readonly #bucket: TokenBucket;
  /** By key and floor, oldest first. They outlive their callers, whose successors need the same. */
  readonly #wants = new Map<string, Want>();
  #isWorking = false;
  #failures = 0;
  #slowAtMs = -Infinity;
  /** When the call that is under way began. */
  #askedAtMs: number | undefined;
  /** Of the last call, if it failed. */
  #failure: { readonly atMs: number; readonly refusal: Refusal } | undefined;
  #breaker: { readonly untilMs: number; readonly refusal: Refusal } | undefined;

  constructor(known: Knowledge, bucket: TokenBucket) {
    this.#known = known;
    this.#bucket = bucket;
  }

  get isBreakerOpen(): boolean {
    return this.#known.world.clock.nowMs() < (this.#breaker?.untilMs ?? 0);
  }

  /** Why the directory seems unavailable, for an error message; undefined: nothing suggests it. */
  get outage(): string | undefined {
    const nowMs = this.#known.world.clock.nowMs();
    const failure = this.#failure;
    if (failure && nowMs - failure.atMs < FAILURE_MEMORY_MS) return failure.refusal.message;
    const waitedMs = nowMs - (this.#askedAtMs ?? nowMs);
    return waitedMs >= PROMPT_MS ? `no answer for ${Math.round(waitedMs)} ms` : undefined;
  }

  /** Resolves when the directory's word on the key is in the map, or with why it is not. */
  refresh(position: Bytes, floor = 0 as Revision): Promise<Refusal | undefined> {
    if (this.isBreakerOpen) return Promise.resolve(this.#breaker?.refusal);
    const problem = this.#problemOf(position);
    if (problem !== undefined) return Promise.resolve(problem);
    const name = `${bytesToHex(position)} ${floor}`;
    const same = this.#wants.get(name);
    if (same !== undefined) return same.outcome;
    if (this.#wants.size >= WANTS_MAX) {
      const message = `${WANTS_MAX} keys are waiting for lookups; feed the cache with a watch`;
      return Promise.resolve(localRefusal("OVERLOADED", message));
    }
    let resolve: Want["end"];
    const outcome = new Promise<Refusal | undefined>((given) => {
      resolve = given;
    });
    const end: Want["end"] = (refusal) => {
      this.#wants.delete(name);
      resolve(refusal);
    };
    const rangeId = this.#known.map.find(position)?.descriptor.rangeId ?? name;
    const want = { position: Uint8Array.from(position), rangeId, floor, misses: 0, outcome, end };
    this.#wants.set(name, want);
    if (!this.#isWorking) this.#known.world.timers.soon(() => void this.#work());
    this.#isWorking = true;
    return outcome;
  }

  /** The server would reject the whole batch for one impossible position, so it fails alone. */
  #problemOf(position: Bytes): Refusal | undefined {
    const { isChecked, map, terms } = this.#known;
    const problem = isChecked ? positionProblem(terms.hashFunction, position) : undefined;
    if (problem === undefined) return undefined;
    const startKey = map.find(position)?.descriptor.span.startKey ?? EMPTY_BYTES;
    if (compareBytes(startKey, position) === 0) return undefined;
    const message = `in hash keyspace "${terms.name}" ${problem}; make it with tokenToKey`;
    return localRefusal("INVALID", message, { field: "key" });
  }

  async #work(): Promise<void> {
    const { clock, closed, timers } = this.#known.world;
    while (this.#wants.size > 0) {
      const waitMs = this.#bucket.take(1, clock.nowMs());
      if (waitMs > 0) await sleep(timers, waitMs, closed);
      this.#askedAtMs = clock.nowMs();
      const refusal = await this.#ask();
      this.#askedAtMs = undefined;
      const isOutage = refusal !== undefined && reasonRow(refusal.reason).retry !== "never";
      this.#failure = isOutage ? { atMs: clock.nowMs(), refusal } : undefined;
      this.#failures = refusal === undefined ? 0 : this.#failures + 1;
      if (refusal === undefined) continue;
      if (this.#failures >= FAILURES_TO_OPEN) {
        this.#breaker = { untilMs: clock.nowMs() + this.#known.jittered(OPEN_MS), refusal };
      }
      for (const want of this.#wants.values()) want.end(refusal);
    }
    this.#isWorking = false;
  }

  async #ask(): Promise<Refusal | undefined> {
    const keys: Bytes[] = [];
    const keysOfRange = new Map<string, number>();
    const served = new Set<Want>();
    let floor = 0 as Revision;
    for (const want of this.#wants.values()) {
      const taken = keysOfRange.get(want.rangeId) ?? 0;
      // 1, 1, 2, 4...: no more keys at once than were asked for before.
      if (taken < 2 ** (want.misses - 1) && keys.length < BATCH_KEYS_MAX) {
        keys.push(want.position);
        keysOfRange.set(want.rangeId, taken + 1);
      } else if (taken === 0) continue;
      served.add(want);
      floor = Math.max(floor, want.floor) as Revision;
    }
    const read = this.#levelFor(keys, floor);
    const request = { keyspace: this.#known.options.keyspace, keys, isPosition: true, read };
    this.lookups += keys.length;
    const wasChecked = this.#known.isChecked;
    let answer: LookupBatchAnswer;
    try {
      answer = await this.#call(request);
    } catch (error) {
      const { refusal } = asCoordinationError(error);
      // An unchecked saved map may have hashed the keys with another keyspace's function.
      const mayBeOfOldMap = refusal.reason === "INVALID" && !wasChecked;
      return mayBeOfOldMap ? { ...refusal, reason: "TRANSIENT" } : refusal;
    }
    if (!this.#known.isOfMap(answer.header)) {
      return localRefusal(
        "TRANSIENT",
        "the saved map belongs to another cluster, and is being dropped",
      );
    }
    this.#learn(answer, read);
    for (const want of this.#wants.values()) {
      const route = answer.routes.find(({ descriptor }) =>
        spanContains(descriptor.span, want.position),
      );
      const meetsFloor = route && want.floor <= headerOfRoute(answer, route).revision;
      if (route && (served.has(want) || meetsFloor)) want.end();
      else if (served.has(want)) want.misses++;
    }
    this.#known.tell();
    return undefined;
  }

  /** Throws a CoordinationError. The client sends a second call elsewhere than one that failed. */
  async #call(request: LookupBatchRequest): Promise<LookupBatchAnswer> {
    const { client, clock, closed: signal, timers } = this.#known.world;
    const wasSlow = clock.nowMs() - this.#slowAtMs < SLOW_MEMORY_MS;
    if (!wasSlow && request.read.kind !== "linearizable") {
      try {
        return await client.directory.lookupBatch(request, { deadlineMs: PROMPT_MS, signal });
      } catch (error) {
        const { reason, refusal, retry } = asCoordinationError(error);
        if (retry === "never") throw error;
        const pauseMs = reason === "OVERLOADED" ? (refusal.retryAfterMs ?? 0) : 0;
        if (pauseMs > ATTEMPT_MS) throw error;
        if (pauseMs > 0) await sleep(timers, pauseMs, signal);
      }
    }
    const attemptMs = ATTEMPT_MS * (1 + Math.min(this.#failures, FAILURES_TO_OPEN));
    // Attempts crowd before a deadline, so no two clients may have the same.
    const deadlineMs = this.#known.jittered(attemptMs + SECOND_ATTEMPT_MS);
    const sentMs = clock.nowMs();
    return client.directory.lookupBatch(request, { attemptMs, deadlineMs, signal }).finally(() => {
      if (clock.nowMs() - sentMs >= PROMPT_MS) this.#slowAtMs = clock.nowMs();
    });
  }

  /** After a failure any answer will do: a floor may be made up, and the directory be away. */
  #levelFor(keys: readonly Bytes[], floor: Revision): ReadOptions {
    const { map, options } = this.#known;
    if (options.lookups !== "local") return { kind: "linearizable" };
    const isRepair = keys.some((key) => map.find(key) !== undefined);
    if (!isRepair || this.#failures > 0) return { kind: "local" };
    if (floor > 0) return { kind: "atLeast", revision: floor };
    return { kind: "local", maxStalenessMs: REPAIR_STALENESS_MS };
  }

  #learn(answer: LookupBatchAnswer, read: ReadOptions): void {
    for (const header of [answer.header, ...(answer.otherHeaders ?? [])]) {
      const routes = answer.routes.filter((route) => headerOfRoute(answer, route) === header);
      const descriptors = routes.map(({ descriptor }) => descriptor);
      this.#known.learnRanges(descriptors, header, read.kind === "linearizable");
      for (const { addresses, descriptor } of routes) {
        const { owner } = descriptor;
        if (owner === undefined || addresses.length === 0) continue;
        this.#known.learnAddresses({ owner, addresses, revision: header.revision }, header.group);
      }
    }
  }
}
