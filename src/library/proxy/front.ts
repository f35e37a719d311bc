/**
 * The entrance of every request to a middleware, a proxy or a gateway (decision 0060). Callers and
 * other nodes use the same port, so no header is trusted: each hop reads the key from the request
 * itself, and the service gets the epoch of this node's lease. A request that names a node is
 * served here or sent back, so nothing is forwarded twice.
 */

import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { type Bytes, compareBytes } from "../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { limited } from "../client/wait.ts";
import { DEADLINE_MS } from "../routes/routes.ts";
import type { Refusal, Suspect } from "../../common/wire/api.ts";
import { ageIn, checkClaim, headersToClaim } from "../request/claim.ts";
import { checkLimits } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { callerOf, CHOSEN_HEADER } from "../http/caller.ts";
import { Senders } from "../http/senders.ts";
import { type Call, type Incoming, MOVED, urlOf } from "./caller/call.ts";
import { isPreflight, provenFirstHop, refuseFalseProxy } from "./caller/first-hop.ts";
import { OpenCalls } from "./caller/open-calls.ts";
import { Dispatcher } from "./dispatch.ts";
import { isEventSource, REPEAT_HEADER } from "./headers.ts";
import type { KeyRuleClaim } from "./key-claim.ts";
import { mayBeUnder } from "../request/key/path.ts";
import { keyReader, type KeyReader } from "../request/key/reader.ts";
import {
  type ProxyOptions,
  type ProxyStats,
  REPLAY_BYTES_MAX,
  type ShardingOptions,
  WAITING_MAX,
} from "./options.ts";
import { presentRequest, restoreSocket, sentHeaders } from "./service/app-request.ts";
import type { Owner } from "./service/owner.ts";
import { isWebSocket } from "./upgrade.ts";
import { isName } from "../../common/wire/limits.ts";

/** A Node server drops or rejects headers after its 1,000th, and ours and the length go last. */
const HEADERS_MAX = 900;
const RETRY_MS = 1_000;
const STATUSES: Partial<Record<Refusal["reason"], number>> = {
  INVALID: 400,
  DENIED: 403,
  INTERNAL: 500,
};

export type ReadKey = ReturnType<KeyReader>;

export interface FrontParts {
  readonly host: Host;
  /** A gateway has none. */
  readonly owner?: Owner | undefined;
  /** A gateway has none, because the owner checks every key that it reads. */
  readonly claim?: KeyRuleClaim | undefined;
  readonly warn: (error: unknown) => void;
}

export class Front {
  readonly calls: OpenCalls;
  /** A sidecar or gateway sets it to what its readiness probe says. */
  isProcessReady: () => boolean = () => true;
  readonly warn: FrontParts["warn"];
  readonly #owner: Owner | undefined;
  readonly #claim: KeyRuleClaim | undefined;
  readonly #client: Host["client"];
  readonly #timers: Host["timers"];
  readonly #deadlineMs: number;
  readonly #maxWaiting: number;
  readonly #keyspace: string;
  readonly #readKey: KeyReader;
  readonly #isPrivate: ((url: string) => boolean) | undefined;
  readonly #dispatcher: Dispatcher;
  readonly #senders: Senders;
  readonly #totals = { local: 0, forwarded: 0, keyless: 0, repeated: 0, unknown: 0, refused: 0 };
  /** The requests that wait for the claim of the key rules. */
  #heldCount = 0;

  constructor(parts: FrontParts, options: ShardingOptions & Pick<ProxyOptions, "privatePath">) {
    const {
      deadlineMs,
      keyspace,
      maxReplayBytes = REPLAY_BYTES_MAX,
      maxWaiting,
      privatePath,
    } = options;
    if (!isName(keyspace))
      throw new TypeError(`keyspace is ${JSON.stringify(keyspace)}; give the name of a keyspace`);
    checkLimits({ deadlineMs, maxReplayBytes, maxWaiting });
    this.warn = parts.warn;
    this.#owner = parts.owner;
    this.#claim = parts.claim;
    this.#client = parts.host.client;
    this.#timers = parts.host.timers;
    this.#deadlineMs = deadlineMs ?? DEADLINE_MS;
    this.#maxWaiting = maxWaiting ?? WAITING_MAX;
    this.#keyspace = keyspace;
    this.#readKey = keyReader(options.key);
    this.#isPrivate = privatePath === undefined ? undefined : mayBeUnder(privatePath);
    this.calls = new OpenCalls(parts.host.timers, maxReplayBytes);
    this.#senders = new Senders(parts.host);
    this.#dispatcher = new Dispatcher(parts.host, options, parts.owner, this.#senders);
    this.#dispatcher.isReady = () =>
      this.isCleared && !this.calls.isDraining && !this.#isCutOff && this.isProcessReady();
  }

  /** Tries the owners that others cannot reach, and tells the cluster. */
  tryOwners(suspects: readonly Suspect[]): void {
    this.#dispatcher.unreachable?.ask(suspects);
  }

  get #isCutOff(): boolean {
    return this.#dispatcher.unreachable?.isCutOff === true;
  }

  /** Until this holds, every request must go to `hold`. */
  get isCleared(): boolean {
    return this.#claim?.isCleared !== false;
  }

  /**
   * Calls `proceed` once the cluster has accepted the key rules. Otherwise it refuses the request,
   * which `incoming` gives it only then, because an upgrade's response takes its socket over.
   */
  hold(request: IncomingMessage, incoming: () => Incoming | undefined, proceed: () => void): void {
    const mayWait = this.#heldCount < this.#maxWaiting;
    const decided = mayWait ? this.#claim?.decided : undefined;
    const resume = (): void => {
      this.#heldCount--;
      if (request.socket?.destroyed) return;
      if (this.isCleared) return proceed();
      const refused = incoming();
      if (refused !== undefined) this.#refuseUncleared(this.calls.open(refused));
    };
    this.#heldCount++;
    limited(decided ?? Promise.resolve(), this.#timers, this.#deadlineMs)
      .then(resume)
      .catch((error: unknown) => {
        this.warn(error);
        request.socket?.destroy();
      });
  }

  /** Another proxy takes this for a reason to try again. Outside callers are told no rules. */
  #refuseUncleared(call: Call): void {
    const cause =
      this.#claim?.objection === undefined
        ? "the cluster has not yet compared this instance's key rules"
        : "this instance may read keys by another rule than the others, as its log says";
    this.#refuse(call, localRefusal("TRANSIENT", cause));
  }

  keyOf(request: IncomingMessage): ReadKey {
    return this.#readKey(request, urlOf(request));
  }

  /**
   * The node that the cached map names for a request with these headers and this URL, if it has a
   * key and the key has an owner. There is no result while the map is being loaded.
   */
  ownerOf(request: IncomingMessage, url: string): Result<string | undefined, string> | undefined {
    const [key, routes] = [this.#readKey(request, url), this.#dispatcher.routes()];
    if (!key.ok) return key;
    return routes && ok(key.value && routes.peek(key.value)?.nodeId);
  }

  /** For middleware. True: the application may have the request as it is now. */
  letsPass(request: IncomingMessage, key: ReadKey): boolean {
    if (!key.ok) return false;
    const admitted = request.cadastre;
    if (admitted !== undefined) {
      return (
        key.value === undefined || this.#isSame(admitted.keyspace, admitted.keyBytes, key.value)
      );
    }
    const sent = sentHeaders(request);
    const isRouted =
      sent["cadastre-node"] !== undefined && sent["cadastre-keyspace"] === this.#keyspace;
    if (key.value !== undefined || isRouted || this.#isMisplaced(sent)) return false;
    if (this.#refuseFalseProxy(request) !== undefined) return false;
    presentRequest(request, undefined);
    this.#totals.keyless++;
    return true;
  }

  take(incoming: Incoming, key: ReadKey): void {
    if (incoming.request.cadastre === undefined) restoreSocket(incoming.request);
    const call = this.calls.open(incoming);
    if (this.calls.turnsAway(call)) return;
    this.#answer(call, key).catch((error: unknown) => {
      this.warn(error);
      call.upstream?.cut("the proxy failed");
      this.#refuse(call, localRefusal("INTERNAL", "the proxy failed; see its log"));
    });
  }

  stats(): ProxyStats {
    const all = this.calls.all.toArray();
    return {
      isReady: this.#dispatcher.routes() !== undefined,
      isCutOff: this.#isCutOff,
      open: all.length + this.#heldCount,
      waiting: [...this.#dispatcher.waiting.values()].reduce(
        (sum, count) => sum + count,
        this.#heldCount,
      ),
      streams: all.filter(({ upstream }) => upstream?.isStream).length,
      ...this.#totals,
    };
  }

  async #answer(call: Call, read: ReadKey): Promise<void> {
    if (!read.ok) return this.#refuse(call, localRefusal("INVALID", read.error));
    const objection = this.#objection(call);
    if (objection !== undefined) return this.#refuse(call, objection);
    const [sent, key] = [sentHeaders(call.request), read.value];
    if (sent["cadastre-node"] !== undefined && sent["cadastre-keyspace"] !== undefined) {
      const served = await this.#serveRouted(call, key);
      return served.ok ? void this.#totals.local++ : call.reply.refuse(served.error);
    }
    if (key === undefined) return this.#serveKeyless(call);
    const given = sent["cadastre-operation"]?.toString();
    const operationAgeMs = given === undefined ? 0 : ageIn(sent);
    if (given !== undefined) {
      const checked = checkClaim({
        keyspace: this.#keyspace,
        key,
        epoch: 1,
        operationId: given,
        operationAgeMs,
      });
      if (!checked.ok) return this.#refuse(call, checked.error);
    }
    const operationId = given ?? randomUUID();
    call.isIdChosen = given !== undefined;
    if (call.isOperation) call.caller = callerOf(call.request, operationId, call);
    const refusal = await this.#dispatcher.deliver({ call, key, operationId, operationAgeMs });
    if (refusal !== undefined) return this.#refuse(call, refusal, operationId);
    this.#totals[call.ownerId === this.#owner?.nodeId ? "local" : "forwarded"]++;
    if (call.mayHaveRun || call.wasMoved) this.#totals.repeated++;
  }

  /** Throws for a mistake in the application, even if this node owns the key, so that it shows. */
  #objection({ body, request, socket, url }: Call): Refusal | undefined {
    if (body !== undefined && request.readableDidRead) {
      throw new Error(
        "the request body was already read; mount the middleware before any body parser",
      );
    }
    if (request.cadastre !== undefined) {
      throw new Error("two middlewares found different keys in one request; let only one match it");
    }
    if (request.httpVersionMajor > 1) throw new Error("HTTP/2 is not supported; serve HTTP/1.1");
    if (request.rawHeaders.length > 2 * HEADERS_MAX)
      return localRefusal("INVALID", `the request has over ${HEADERS_MAX} headers; send fewer`);
    if (this.#isPrivate?.(url) === true)
      return localRefusal("DENIED", "this path is not open to callers");
    if (socket === undefined || isWebSocket(request)) return undefined;
    return localRefusal("INVALID", "only WebSocket upgrades pass; send no Upgrade header");
  }

  async #serveRouted(call: Call, key: Bytes | undefined): Promise<Result<undefined, Refusal>> {
    const owner = this.#owner;
    const sent = sentHeaders(call.request);
    const posing = this.#refuseFalseProxy(call.request);
    if (posing !== undefined) return failed(posing);
    const checked = headersToClaim(sent);
    if (!checked.ok) return checked;
    const claim = checked.value;
    if (owner === undefined || claim.nodeId !== owner.nodeId) {
      return failed(
        localRefusal(
          "WRONG_NODE",
          `this is not storage node ${claim.nodeId}; check the address that it advertises`,
        ),
      );
    }
    if (this.#isMisplaced(sent)) {
      const message =
        `node ${owner.nodeId} did not join for keyspace ${claim.keyspace}; ` +
        "grant the range to a node that did";
      return failed(localRefusal("TRANSIENT", message));
    }
    if (key === undefined || !this.#isSame(claim.keyspace, claim.key, key)) {
      const message =
        "the request was routed by another key than this node reads in it; " +
        "use the same key option everywhere";
      return failed(localRefusal("INVALID", message));
    }
    call.from = claim.hops === undefined ? "routes" : "proxy";
    call.isRepeat = REPEAT_HEADER in sent;
    call.isIdChosen =
      call.from === "routes" ? claim.operationId !== undefined : CHOSEN_HEADER in sent;
    if (call.isOperation) {
      const sender = await this.#senders.of(call.request, claim, sent);
      if (!sender.ok) return sender;
      call.caller = callerOf(call.request, claim.operationId ?? "", sender.value);
    }
    if (call.from === "proxy") {
      const firstHop = await provenFirstHop(this.#senders.proofs, claim, sent);
      if (!firstHop.ok) return firstHop;
      call.firstHop = firstHop.value;
    }
    return owner.serve(call, claim);
  }

  #refuseFalseProxy(request: IncomingMessage): Refusal | undefined {
    if (this.#owner?.service.seesConnection !== true) return undefined;
    const parts = { client: this.#client, senders: this.#senders };
    return refuseFalseProxy(parts, request, sentHeaders(request));
  }

  async #serveKeyless(call: Call): Promise<void> {
    const service = this.#owner?.service;
    if (service === undefined && isPreflight(call.request)) {
      const refusal = await this.#dispatcher.deliverAnywhere(call);
      return refusal === undefined ? void this.#totals.forwarded++ : this.#refuse(call, refusal);
    }
    if (service === undefined) {
      return this.#refuse(
        call,
        localRefusal(
          "INVALID",
          "the request has no key, and a gateway has no service of its own; add the key",
        ),
      );
    }
    this.#totals.keyless++;
    for (;;) {
      const hadFailed = call.mayHaveRun;
      const outcome = await service.send(call, {}).outcome;
      if (outcome.ok) return;
      const { refusal } = outcome.error;
      // The service may have closed an idle connection just as we used it.
      const isRepeated = (call.mayHaveRun && !hadFailed) || refusal.metadata["cause"] === MOVED;
      if (!isRepeated || !call.maySend) return this.#refuse(call, refusal);
    }
  }

  #refuse(call: Call, refusal: Refusal, operationId?: string): void {
    const { isClosed, passRejection, reply, request } = call;
    if (isClosed) return;
    const { message, reason } = refusal;
    const mayHaveRun =
      call.mayHaveRun ||
      call.hasMetEarlier ||
      (call.wasMoved && call.isIdChosen) ||
      reason === "EXPIRED_ID";
    call.passRejection = undefined;
    this.#totals[mayHaveRun ? "unknown" : "refused"]++;
    const [cause, status] = [message.split(";")[0], STATUSES[reason]];
    const headers = {
      "cadastre-outcome": mayHaveRun ? "unknown" : "not-applied",
      ...(operationId && { "cadastre-operation": operationId }),
    };
    // A caller that has chosen no id has repeated nothing: this proxy has looked for a receipt.
    if (reason === "EXPIRED_ID" && (call.isIdChosen || !call.hasReceipts))
      reply.refuse(refusal, undefined, headers);
    else if ((mayHaveRun || status === undefined) && isEventSource(request) && !call.isDeadly)
      reply.refuseEventSource(mayHaveRun ? "UNCERTAIN" : reason, headers);
    else if (mayHaveRun) {
      const text = `${cause}; the request may have been applied, so check before you repeat it`;
      reply.refuse(localRefusal("UNCERTAIN", text), 502, headers);
    } else if (status === undefined) {
      const text = `${cause}; nothing was done, try again later`;
      reply.refuse(localRefusal(reason, text, { retryAfterMs: RETRY_MS }), 503, headers);
    } else if (passRejection === undefined)
      reply.refuse(localRefusal(reason, message), status, headers);
    else passRejection();
  }

  /** Whether the request was routed to this node for a keyspace that it did not join for. */
  #isMisplaced(sent: IncomingHttpHeaders): boolean {
    const [owner, keyspace] = [this.#owner, sent["cadastre-keyspace"]];
    if (owner === undefined || typeof keyspace !== "string") return false;
    return sent["cadastre-node"] === owner.nodeId && !owner.serves(keyspace);
  }

  #isSame(keyspace: string, claimed: Bytes, read: Bytes): boolean {
    return keyspace === this.#keyspace && compareBytes(claimed, read) === 0;
  }
}
