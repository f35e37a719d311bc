/**
 * Brings an outside caller's request to the owner of its key. The route cache decides where each
 * upstream request goes and how long to wait, until an owner accepts. The call decides whether it
 * may be sent again.
 */

import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { defer } from "../client/grpc/event-loop.ts";
import { DELAYS } from "../client/retry.ts";
import { noteUncertain } from "../client/routing/attempts/age.ts";
import type { UnreachableOwners } from "../client/routing/attempts/unreachable.ts";
import { RouteError } from "../client/routing/route-error.ts";
import type { AttemptControl, OperationId } from "../client/routing/types.ts";
import { readKeyspace } from "../client/shards/keyspace-list.ts";
import type { Signal } from "../client/signals.ts";
import { sleep } from "../client/wait.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { claimToHeaders } from "../request/claim.ts";
import { toError } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { isReadMethod, TIMEOUT_HEADER } from "../http/answer.ts";
import { CHOSEN_HEADER } from "../http/caller.ts";
import { endpointOf } from "../http-client/endpoint.ts";
import { unanswered } from "../http/fetch.ts";
import type { Senders } from "../http/senders.ts";
import { DEADLINE_MS, Routes, type Target } from "../routes/routes.ts";
import { type Call, MOVED } from "./caller/call.ts";
import { EarlierWrites, type Write } from "./caller/earlier-writes.ts";
import { describeFirstHop, FIRST_HOP_HEADER } from "./caller/first-hop.ts";
import { LARGE_RESPONSE, REPEAT_HEADER, requestHeaders } from "./headers.ts";
import { NodeUpstreamRequest } from "./node-upstream-request.ts";
import { type ShardingOptions, WAITING_MAX } from "./options.ts";
import { deliverPreflight } from "./preflight.ts";
import type { Owner, Waiter } from "./service/owner.ts";

/** With a limit for attempts, the route cache sends no repeat beside a slow one. */
const ATTEMPT_MS = 2 ** 30;
const PAUSE_MS = 50;
/** A write that is sent just before its deadline still gets so long to learn its outcome. */
const LAST_ANSWER_MS = 5_000;

type Sent = Result<undefined, Refusal | Signal>;
/** An upstream request that an owner has accepted. */
type Accepted = { readonly outcome: Promise<Sent> };

export interface Errand extends Write {
  /** What the caller has stated, or 0. */
  readonly operationAgeMs: number;
}

export class Dispatcher {
  /** The number of waiting calls, by the owner that the map named when they began to wait. */
  readonly waiting: Map<string | undefined, number> = new Map();
  /** Whether the proxy could take the callers of another one, as far as its process knows. */
  isReady: () => boolean = () => true;
  /** undefined: the map is being loaded. */
  unreachable: UnreachableOwners | undefined;
  readonly #host: Host;
  readonly #options: ShardingOptions;
  readonly #owner: Owner | undefined;
  readonly #senders: Senders;
  readonly #earlier: EarlierWrites;
  #routes: Routes | undefined;
  #reopenAtMs = -Infinity;
  /** The keyspace has state. A gateway learns that with its first map. */
  #hasReceipts: boolean;

  constructor(host: Host, options: ShardingOptions, owner: Owner | undefined, senders: Senders) {
    this.#senders = senders;
    this.#host = host;
    this.#earlier = new EarlierWrites(host.clock);
    this.#options = options;
    this.#owner = owner;
    this.#hasReceipts = owner?.service.hasState === true;
    this.routes();
  }

  /** undefined: the map is being loaded. Closing the connection to the cluster closes it. */
  routes(): Routes | undefined {
    const { clock, log } = this.#host;
    if (this.#routes !== undefined || clock.nowMs() < this.#reopenAtMs) return this.#routes;
    const { keyspace } = this.#options;
    this.#reopenAtMs = Infinity;
    Promise.all([Routes.open(this.#host, keyspace, {}), this.#senders.proofs.whenTried()]).then(
      ([routes]) => {
        this.#routes = routes;
        if (this.#owner === undefined) void this.#readKeyspace();
        this.unreachable = Routes.overHttp(routes);
        this.unreachable.proxy = { nodeId: this.#owner?.nodeId, isReady: () => this.isReady() };
      },
      (error: unknown) => {
        this.#reopenAtMs = clock.nowMs() + DELAYS.patient.firstMs;
        log?.write("warn", "route cache task failed", {
          keyspace,
          message: toError(error).message,
        });
      },
    );
    return undefined;
  }

  /** Resolves when the response has begun, or with the reason why there is none. */
  deliver(given: Omit<Errand, "firstSentMs">): Promise<Refusal | undefined> {
    const errand = { ...given, firstSentMs: this.#host.clock.nowMs() - given.operationAgeMs };
    if (isReadMethod(errand.call.method)) return this.#deliver(errand);
    return this.#earlier.follow(errand, () => this.#deliver(errand));
  }

  async #deliver(errand: Errand): Promise<Refusal | undefined> {
    const { call, firstSentMs, key, operationId } = errand;
    const { deadlineMs = DEADLINE_MS, keyspace, maxWaiting = WAITING_MAX } = this.#options;
    const { clock, timers } = this.#host;
    call.hasReceipts = this.#hasReceipts;
    const id = { clientId: operationId, sequence: 0 };
    const route = this.#routes?.peek(key);
    if (this.#owner !== undefined && route?.nodeId === this.#owner.nodeId) {
      const operationAgeMs = Math.max(errand.operationAgeMs, this.#ageOfEarlier(errand));
      const claim = { keyspace, key, epoch: route.epoch, operationId, operationAgeMs };
      call.noteEpoch(route.epoch);
      // A call waits only in the loop below, where the deadline and `maxWaiting` apply.
      const served = await this.#owner.serve(call, claim, undefined, false);
      if (served.ok) return undefined;
    }
    for (let restMs = deadlineMs; call.maySend && restMs >= 1;) {
      const ownerId = this.#routes?.peek(key)?.nodeId;
      if ((this.waiting.get(ownerId) ?? 0) >= maxWaiting) {
        return localRefusal("OVERLOADED", `${maxWaiting} requests are waiting for the key's owner`);
      }
      if (call.mayHaveRun || call.hasMetEarlier || errand.operationAgeMs > 0)
        noteUncertain(id, clock, firstSentMs);
      const endMs = clock.nowMs() + restMs;
      let accepted: Accepted | undefined;
      this.#count(ownerId, 1);
      try {
        // A service that has just broken a connection is probably about to break its others.
        if (call.mayHaveRun || this.routes() === undefined) await sleep(timers, PAUSE_MS);
        if (call.maySend) accepted = await this.#findOwner(errand, id, endMs);
      } catch (error) {
        call.upstream?.cut("it did not accept the request in time");
        if (!(error instanceof RouteError)) throw error;
        return error.reason === "UNOWNED"
          ? localRefusal("UNOWNED", "no node owns the key")
          : causeOf(call);
      } finally {
        this.#count(ownerId, -1);
        call.dropSignal();
      }
      restMs = endMs - clock.nowMs();
      if ((await accepted?.outcome)?.ok === true) return undefined;
      // A long poll may be moved any number of times, and waits anew for each owner.
      if (accepted && call.failure?.refusal.metadata["cause"] === MOVED) restMs = deadlineMs;
    }
    return causeOf(call);
  }

  /** For a gateway's preflight without a key. It resolves as `deliver` does. */
  deliverAnywhere(call: Call): Promise<Refusal | undefined> {
    const { deadlineMs = DEADLINE_MS } = this.#options;
    return deliverPreflight(call, { deadlineMs, host: this.#host, routes: () => this.routes() });
  }

  /** Without the record, a write whose owner has died gets an unknown outcome, as elsewhere. */
  async #readKeyspace(): Promise<void> {
    const read = await readKeyspace(this.#host.client, this.#options.keyspace, {}).catch(() => {});
    this.#hasReceipts = read?.record?.hasState === true;
  }

  async #findOwner(
    errand: Errand,
    operationId: OperationId,
    endMs: number,
  ): Promise<Accepted | undefined> {
    const { call, key, operationAgeMs } = errand;
    const deadlineMs = Math.max(1, Math.floor(endMs - this.#host.clock.nowMs()));
    const limits = { attemptMs: ATTEMPT_MS, deadlineMs, operationId, signal: call.signal };
    // The route cache counts every attempt that it abandons as uncertain. The call knows better.
    const isFirstRun = (): boolean =>
      !call.isIdempotent && !call.mayHaveRun && !call.hasMetEarlier && operationAgeMs === 0;
    const send = (
      to: Target,
      control?: AttemptControl,
    ): Promise<Result<Accepted, Refusal | Signal>> => {
      const earlierMs = this.#ageOfEarlier(errand);
      const ownMs = isFirstRun() ? 0 : (to.claim.operationAgeMs ?? 0);
      const ageMs = Math.max(ownMs, earlierMs) || undefined;
      const isExact = ageMs === to.claim.operationAgeMs;
      const exact = isExact ? to : { ...to, claim: { ...to.claim, operationAgeMs: ageMs } };
      return this.#attempt(call, exact, control);
    };
    return (await this.#routes?.withOwner(key, send, limits))?.value;
  }

  /** It is asked before each attempt, because the earlier call may fail while this one waits. */
  #ageOfEarlier(errand: Errand): number {
    const ageMs = this.#earlier.ageOf(errand);
    errand.call.hasMetEarlier ||= ageMs > 0;
    return ageMs;
  }

  #attempt(
    call: Call,
    to: Target,
    control: AttemptControl | undefined,
  ): Promise<Result<Accepted, Refusal | Signal>> {
    return new Promise((resolve, reject) => {
      // The application accepts at once, before `outcome` is assigned.
      const waiter = {
        isAbandoned: false,
        onAccepted: () => defer(() => resolve(ok({ outcome }))),
      };
      const outcome: Promise<Sent> = this.#send(call, to, waiter, control);
      outcome.then((sent) => sent.ok || resolve(sent), reject);
      control?.onAbandoned(() => {
        waiter.isAbandoned = true;
        call.upstream?.cut("it did not accept the request in time");
      });
    });
  }

  async #send(
    call: Call,
    to: Target,
    waiter: Waiter,
    control: AttemptControl | undefined,
  ): Promise<Sent> {
    const { address, claim, nodeId, timeoutMs } = to;
    call.noteEpoch(claim.epoch);
    if (call.failure && call.isDeadly) return failed(call.failure);
    if (nodeId === this.#owner?.nodeId && this.#owner.service.canTake(call)) {
      const served = await this.#owner.serve(call, claim, waiter);
      return served.ok
        ? served
        : failed(call.noteRefusal({ refusal: served.error, isAnswered: true }));
    }
    if (call.failure && !call.maySendUnder(claim.epoch)) return failed(call.failure);
    const added = Object.assign(claimToHeaders(claim), {
      "cadastre-hops": "1",
      [TIMEOUT_HEADER]: String(timeoutMs),
    });
    if (call.isIdChosen) added[CHOSEN_HEADER] = "1";
    Object.assign(added, this.#senders.headersFor(claim, call));
    const firstHop = describeFirstHop(this.#senders.proofs, claim, call.request);
    if (firstHop !== undefined) added[FIRST_HOP_HEADER] = firstHop;
    if (call.mayHaveRun) added[REPEAT_HEADER] = "1";
    const headers = requestHeaders(call.request, added, call.socket !== undefined);
    const endpoint = endpointOf(address, nodeId);
    if (endpoint === undefined) return unanswered("TRANSIENT", address, "not host:port");
    call.ownerId = nodeId;
    // A merge raises the epoch without a change of owner, but the owner ends such a request too.
    const isDeposed = (): boolean => {
      const { epoch = 0, nodeId: ownerId } = this.#routes?.peek(claim.key) ?? {};
      return epoch > claim.epoch || (epoch === claim.epoch && ownerId !== nodeId);
    };
    const { deadlineMs = DEADLINE_MS } = this.#options;
    const options = {
      address,
      epoch: claim.epoch,
      isDeposed,
      control,
      timeoutMs: Math.max(timeoutMs, Math.min(deadlineMs, LAST_ANSWER_MS)),
      onAccepted: waiter.onAccepted,
    };
    return new NodeUpstreamRequest(call, options).send(this.#host.agent, endpoint, headers).outcome;
  }

  #count(ownerId: string | undefined, change: number): void {
    const count = (this.waiting.get(ownerId) ?? 0) + change;
    if (count === 0) this.waiting.delete(ownerId);
    else this.waiting.set(ownerId, count);
  }
}

/** Outside callers are not told the nodes' addresses, which are in the log. */
function causeOf({ failure, isDeadly, ownerId }: Call): Refusal {
  if (isDeadly) return localRefusal("UNCERTAIN", "two instances died while they ran the request");
  if (failure === undefined) return localRefusal("TRANSIENT", "no route to the key is known");
  const { message, metadata, reason } = failure.refusal;
  if (reason === "EXPIRED_ID") return failure.refusal;
  if (message.endsWith(LARGE_RESPONSE)) return localRefusal(reason, LARGE_RESPONSE);
  // A rejection that names another cluster already says more than this.
  if (reason === "WRONG_NODE" && metadata["clusterId"] === undefined) {
    const cause = `another instance answers at the address of node ${ownerId}`;
    return localRefusal(reason, `${cause}, so check the address that it advertises`);
  }
  return localRefusal(reason, failure.isAnswered ? message : `node ${ownerId} did not answer`);
}
