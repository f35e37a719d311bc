/**
 * Sends concurrent grants of single ranges as one call of Ownership.GrantEach (decision 0062).
 *
 * Each grant keeps its own request id, deadline and outcome. One that its batch does not settle
 * goes on alone under the same id, and inherits the batch's attempts, so its error still says
 * whether it may have been applied.
 *
 * While a shard has few of this client's grants, each is sent at once. Otherwise a small batch
 * waits briefly for an earlier answer, as in Nagle's algorithm, because each costs a disk sync.
 */

import { type GroupId, ROOT_GROUP } from "../../../common/base/brands.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import type * as api from "../../../common/wire/api.ts";
import type { ApiServices, CallContext } from "../../../common/wire/api-services.ts";
import { toGrantAnswer } from "../../../common/wire/rpcs/grant-each.ts";
import type { Draft } from "../../../common/wire/rpc.ts";
import { CoordinationError, localRefusal } from "../errors.ts";
import type { Clock, Timers } from "../ports.ts";
import { onAbort } from "../wait.ts";
import { isFinal } from "./attempt.ts";
import { copyOfHistory, type History, newHistory } from "./call-errors.ts";
import type { CallOptions, CallSpec } from "./call.ts";

/** With fewer grants in flight none is delayed, so a light load keeps its latency and order. */
export const CROWDED_GRANTS = 16;
/** Fewer grants than this save too little by sharing a call. */
export const BATCH_GRANTS_MIN = 4;
/** Two such batches fill the client's window, so one is on its way while the other is applied. */
export const BATCH_GRANTS_MAX = 128;
/** Worth a disk sync of its own. */
const FULL_BATCH = 64;
export const HOLD_MS = 20;
/** A grant is held back for at most a tenth of its time. */
const DEADLINE_MS_MIN = 10 * HOLD_MS;
/** A batch has the earliest deadline of its grants. The others have at most so much more time. */
const DEADLINE_SPREAD = 1.25;
/** Bounds the search for a batch when every grant has terms of its own. */
const OPEN_BATCHES = 16;

type Grant = Draft<api.GrantRequest>;

/** What a grant takes with it when it leaves a batch that has been sent. */
export interface SharedAttempts {
  readonly requestId: api.RequestId;
  readonly history: History;
  /** Set if the shard has rejected the grant for good. */
  readonly refusal: api.Refusal | undefined;
}

export type SendAlone = (
  request: Grant,
  options: CallOptions,
  shared?: SharedAttempts,
) => Promise<api.GrantAnswer>;

export interface GrantBatchesOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly defaultDeadlineMs: number;
  /** Whether the servers know the call, and an id of the shard can be made without a read. */
  readonly mayBatch: (group: GroupId) => boolean;
  /** Makes an id that is in flight until `endId`, or until a call with it has ended. */
  readonly beginId: (group: GroupId) => api.RequestId;
  readonly endId: (group: GroupId, id: api.RequestId) => void;
  readonly call: (
    spec: CallSpec<api.GrantEachAnswer>,
    options: CallOptions,
  ) => Promise<api.GrantEachAnswer>;
}

/** A class for the same reason as `Sent` in attempt.ts. */
class PendingGrant {
  readonly request: Grant;
  readonly options: CallOptions;
  readonly endMs: number;
  readonly sendAlone: SendAlone;
  readonly onOverloaded: (() => void) | undefined;
  requestId: api.RequestId | undefined;
  forgetSignal: (() => void) | undefined;
  /** undefined: the grant has its answer, or has gone on alone. */
  resolve: ((answer: api.GrantAnswer | Promise<api.GrantAnswer>) => void) | undefined;

  constructor(grant: Omit<PendingGrant, "requestId" | "forgetSignal">) {
    this.request = grant.request;
    this.options = grant.options;
    this.endMs = grant.endMs;
    this.sendAlone = grant.sendAlone;
    this.onOverloaded = grant.onOverloaded;
    this.resolve = grant.resolve;
  }
}

/** The grants of one shard. It exists while there are any. */
interface ShardQueue {
  readonly group: GroupId;
  waiting: PendingGrant[];
  inFlight: number;
  isCrowded: boolean;
  isFlushPlanned: boolean;
  cancelHold: (() => void) | undefined;
}

export class GrantBatches {
  readonly #with: GrantBatchesOptions;
  readonly #queues = new Map<GroupId, ShardQueue>();

  constructor(options: GrantBatchesOptions) {
    this.#with = options;
  }

  /** Takes any grant whose request id the client is to make. */
  send(
    request: Grant,
    options: CallOptions,
    sendAlone: SendAlone,
    onOverloaded: (() => void) | undefined,
  ): Promise<api.GrantAnswer> {
    const { deadlineMs = this.#with.defaultDeadlineMs } = options;
    if (!mayShare(request, options) || !(deadlineMs >= DEADLINE_MS_MIN))
      return sendAlone(request, options);
    const queue = this.#queues.get(request.group) ?? this.#addQueue(request.group);
    queue.isCrowded ||= queue.inFlight >= CROWDED_GRANTS && this.#with.mayBatch(queue.group);
    if (!queue.isCrowded) return this.#counted(queue, sendAlone(request, options));
    return new Promise((resolve) => {
      const endMs = this.#with.clock.nowMs() + deadlineMs;
      const own = withOwnItem(request);
      queue.waiting.push(
        new PendingGrant({ request: own, options, endMs, sendAlone, onOverloaded, resolve }),
      );
      this.#planFlush(queue);
    });
  }

  #addQueue(group: GroupId): ShardQueue {
    const flags = { isCrowded: false, isFlushPlanned: false, cancelHold: undefined };
    const queue: ShardQueue = { group, waiting: [], inFlight: 0, ...flags };
    this.#queues.set(group, queue);
    return queue;
  }

  #counted(queue: ShardQueue, answer: Promise<api.GrantAnswer>): Promise<api.GrantAnswer> {
    const ended = (): void => this.#noteEnded(queue, 1);
    queue.inFlight++;
    answer.then(ended, ended);
    return answer;
  }

  #noteEnded(queue: ShardQueue, count: number): void {
    queue.inFlight -= count;
    if (!queue.isCrowded) return void (queue.inFlight === 0 && this.#queues.delete(queue.group));
    // The timer gives the callers of the ended grants the time to make their next ones.
    if (queue.inFlight < CROWDED_GRANTS) this.#holdFor(queue, 0);
  }

  #planFlush(queue: ShardQueue): void {
    if (queue.isFlushPlanned) return;
    queue.isFlushPlanned = true;
    queueMicrotask(() => {
      queue.isFlushPlanned = false;
      const isSmall = queue.waiting.length < FULL_BATCH;
      if (!isSmall || queue.inFlight < CROWDED_GRANTS) this.#flush(queue);
      else if (queue.cancelHold === undefined) this.#holdFor(queue, HOLD_MS);
    });
  }

  #holdFor(queue: ShardQueue, delayMs: number): void {
    queue.cancelHold?.();
    queue.cancelHold = this.#with.timers.after(delayMs, () => this.#flush(queue));
  }

  #flush(queue: ShardQueue): void {
    queue.cancelHold?.();
    queue.cancelHold = undefined;
    const grants = queue.waiting.splice(0);
    const mayBatch = grants.length >= BATCH_GRANTS_MIN && this.#with.mayBatch(queue.group);
    if (!mayBatch && queue.inFlight < CROWDED_GRANTS) queue.isCrowded = false;
    for (const batch of toBatches(grants, this.#with.clock.nowMs())) {
      if (mayBatch && batch.length >= BATCH_GRANTS_MIN) void this.#sendBatch(queue, batch);
      else for (const grant of batch) void this.#counted(queue, this.#goAlone(grant));
    }
    if (queue.inFlight === 0) this.#queues.delete(queue.group);
  }

  async #sendBatch(queue: ShardQueue, batch: readonly PendingGrant[]): Promise<void> {
    const { beginId, call, clock, endId } = this.#with;
    const { group } = queue;
    const deadlineMs = Math.min(...batch.map(({ endMs }) => endMs)) - clock.nowMs();
    const history = newHistory({ name: "grant", requestId: undefined }, deadlineMs);
    const cancelled = new AbortController();
    for (const grant of batch) {
      const { signal } = grant.options;
      grant.requestId = beginId(group);
      grant.forgetSignal =
        signal &&
        onAbort(signal, () => {
          void this.#goAlone(grant, { ...history, mayBeApplied: true });
          if (!batch.some(isOpen)) cancelled.abort();
        });
    }
    queue.inFlight += batch.length;
    const answer = await call(specOf(group, batch, history), {
      deadlineMs,
      signal: cancelled.signal,
    }).catch((error: unknown) => {
      // An error of the whole call may be the fault of one grant, so each finds out alone.
      if (!(error instanceof CoordinationError)) history.mayBeApplied = true;
    });
    for (const [at, grant] of batch.entries()) {
      const { requestId, resolve } = grant;
      if (resolve === undefined || requestId === undefined) continue;
      const own = answer && toGrantAnswer(answer.header, answer.results[at] ?? {});
      if (own?.ok !== true) void this.#goAlone(grant, history, own?.error);
      else {
        grant.forgetSignal?.();
        endId(group, requestId);
        resolve(own.value);
      }
    }
    this.#noteEnded(queue, batch.length);
  }

  #goAlone(grant: PendingGrant, history?: History, error?: api.Refusal): Promise<api.GrantAnswer> {
    const { endMs, options, request, requestId, resolve } = grant;
    grant.resolve = undefined;
    grant.forgetSignal?.();
    const deadlineMs = Math.max(0, endMs - this.#with.clock.nowMs());
    const shared = history &&
      requestId && {
        requestId,
        history: copyOfHistory(
          history,
          requestId,
          options.deadlineMs ?? this.#with.defaultDeadlineMs,
        ),
        refusal: error && isFinal(error) ? error : undefined,
      };
    const answer = grant.sendAlone(request, { ...options, deadlineMs }, shared);
    resolve?.(answer);
    return answer;
  }
}

function mayShare(request: Grant, { attemptMs, hedgeMs, signal }: CallOptions): boolean {
  const { group, items, nowWhy, reOnboard, requireData } = request;
  const isPlain = group !== ROOT_GROUP && nowWhy === undefined && !reOnboard && !requireData;
  const isSingle = Array.isArray(items) && items.length === 1 && Boolean(items[0]);
  return isPlain && isSingle && (attemptMs ?? hedgeMs) === undefined && signal?.aborted !== true;
}

/** The caller may reuse its objects for the next grant. */
function withOwnItem(request: Grant): Grant {
  const { expectedDescriptorRevision, expectedEpoch, incarnation, nodeId, rangeId } =
    itemOf(request);
  const item = { rangeId, expectedEpoch, expectedDescriptorRevision, nodeId, incarnation };
  return { ...request, items: [item] };
}

function itemOf({ items }: Grant): api.GrantItem {
  return items[0] as api.GrantItem;
}

function isOpen({ resolve }: PendingGrant): boolean {
  return resolve !== undefined;
}

/** Groups the grants that have the same terms and similar deadlines. */
function toBatches(grants: readonly PendingGrant[], nowMs: number): PendingGrant[][] {
  const batches: PendingGrant[][] = [];
  const classOf = ({ endMs }: PendingGrant): number =>
    Math.floor(Math.log(endMs - nowMs) / Math.log(DEADLINE_SPREAD));
  for (const grant of grants) {
    const { handOver, onlyUnowned, reason } = grant.request;
    const fits = ([first]: readonly PendingGrant[]): boolean =>
      first?.request.onlyUnowned === onlyUnowned &&
      first.request.handOver === handOver &&
      first.request.reason === reason &&
      first.options.signal?.aborted !== true &&
      classOf(first) === classOf(grant);
    const open = grant.options.signal?.aborted === true ? [] : batches.slice(-OPEN_BATCHES);
    const batch = open.findLast(fits);
    if (batch === undefined || batch.length === BATCH_GRANTS_MAX) batches.push([grant]);
    else batch.push(grant);
  }
  return batches;
}

function specOf(
  group: GroupId,
  batch: readonly PendingGrant[],
  history: History,
): CallSpec<api.GrantEachAnswer> {
  const send = async (
    { ownership }: ApiServices,
    context: CallContext,
  ): Promise<Result<api.GrantEachAnswer, api.Refusal>> => {
    // A grant whose caller has cancelled is left out of later attempts.
    const open = batch.filter(isOpen);
    const [first] = open;
    if (first?.requestId === undefined)
      return failed(localRefusal("INVALID", "every grant of the batch was cancelled"));
    const { acknowledgedBelow, clientId, seenRevision } = first.requestId;
    const { handOver, onlyUnowned, reason } = first.request;
    const grants = open.map(({ request, requestId }) => ({
      sequence: requestId?.sequence ?? 0,
      item: itemOf(request),
    }));
    const answer = await ownership.grantEach(
      { clientId, seenRevision, acknowledgedBelow, group, grants, onlyUnowned, handOver, reason },
      context,
    );
    if (!answer.ok) {
      if (answer.error.reason === "OVERLOADED") for (const one of open) one.onOverloaded?.();
      return answer;
    }
    if (open.length === batch.length) return answer;
    const results = batch.map((grant) => answer.value.results[open.indexOf(grant)] ?? {});
    return { ok: true, value: { header: answer.value.header, results } };
  };
  const rules = { effect: "mutation", presentState: false, mayHedge: true } as const;
  return { name: "grant", ...rules, group, requestId: undefined, history, send };
}
