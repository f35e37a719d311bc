/**
 * The adapter from a proxy to its own node's request path. It passes an admitted call to the
 * service, and tells the table of operations how the call has ended.
 */

import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { type CheckedClaim, keyToHeader } from "../../request/claim.ts";
import { localRefusal } from "../../client/errors.ts";
import { isReadMethod } from "../../http/answer.ts";
import { isDenial } from "../../http/caller.ts";
import type { Operations, ProxiedOperation } from "../../node/operations.ts";
import { noReceipt, vouchForRepeats } from "../../node/repeats.ts";
import type { RequestPath } from "../../node/request-path.ts";
import { digestOf, mayFreeId, routeOf } from "../../request/operation.ts";
import type { Call } from "../caller/call.ts";
import type { Service } from "./service.ts";
import { proxiedSecretCheck } from "../../http/key-origin.ts";

/** With these statuses a service asks its caller to send the request again. */
const PUT_OFF: ReadonlySet<number> = new Set([429, 503]);

export interface OwnerParts {
  readonly nodeId: string;
  /** Whether the node has joined for the keyspace. */
  readonly serves: (keyspace: string) => boolean;
  readonly path: RequestPath;
  readonly operations: Operations;
  /** Each proxy of a node has a service of its own, so they do not share operations. */
  readonly proxyIndex: number;
  readonly repeatable: boolean;
}

export interface Waiter {
  readonly isAbandoned: boolean;
  readonly onAccepted: () => void;
}

export class Owner {
  readonly nodeId: string;
  readonly serves: OwnerParts["serves"];
  readonly service: Service;
  readonly #parts: OwnerParts;

  constructor(parts: OwnerParts, service: Service) {
    this.nodeId = parts.nodeId;
    this.serves = parts.serves;
    this.service = service;
    this.#parts = parts;
  }

  /** Resolves when the response has begun. Until then the call counts toward `maxInFlight`. */
  serve(
    call: Call,
    claim: CheckedClaim,
    waiter?: Waiter,
    mayWait = true,
  ): Promise<Result<undefined, Refusal>> {
    const { path, repeatable } = this.#parts;
    const { caller, method, request } = call;
    const { key, keyspace } = claim;
    const scope = routeOf(call);
    const mayRepeat = call.isIdempotent || repeatable;
    const hasState = this.service.hasState === true;
    const begun = this.#begin(call, claim);
    if (!begun.ok) return Promise.resolve(begun);
    const operation = begun.value;
    if (hasState && mayFreeId(claim))
      call.leavesIdFree = (status) => PUT_OFF.has(status) || (status >= 500 && mayRepeat);
    const isAbandoned = (): boolean => call.isClosed || waiter?.isAbandoned === true;
    const readOnly = isReadMethod(method);
    const arrival = { headers: request.headers, claim: { keyspace, key } };
    const isSecret = proxiedSecretCheck(call.url, request.headers.host);
    const served = path.enter(arrival, { isAbandoned }, (arrivedAtMs) =>
      path.stream(
        claim,
        {
          isStreamed: true,
          readOnly,
          scope,
          caller,
          isSecret,
          arrivedAtMs,
          isAbandoned,
          mayWait,
          hasState,
        },
        async (admitted) => {
          const withoutReceipt =
            claim.operationAgeMs && !mayRepeat ? noReceipt() : operation?.withoutReceipt;
          if (withoutReceipt !== undefined && !hasState) {
            admitted.finish();
            return failed(withoutReceipt);
          }
          if (this.service.isSpoilt?.(call) === true) {
            admitted.finish();
            call.close();
            return failed(localRefusal("TRANSIENT", "the caller has left"));
          }
          call.ownerId = this.nodeId;
          let endExemption: (() => void) | undefined;
          const onLongPoll = (): void => void (endExemption ??= path.exemptLongPoll(arrival));
          const onAccepted = waiter?.onAccepted;
          const options = { admitted, operation, withoutReceipt, onAccepted, onLongPoll };
          const outcome = await this.service.send(call, options).outcome;
          endExemption?.();
          return outcome.ok ? outcome : failed(outcome.error.refusal);
        },
      ),
    );
    if (operation === undefined) return served;
    const isOnlyRun = call.from === "routes" && !mayRepeat && !hasState && !claim.operationAgeMs;
    return (isOnlyRun ? served.then(vouchForRepeats) : served).finally(() => {
      // A stream that only reads may stay open for ever, and its caller may open it again.
      const isOpen = call.upstream !== undefined && !(call.upstream.isStream && readOnly);
      if (operation.isAnswered && isOpen) call.afterUpstream = () => this.#end(call, operation);
      else this.#end(call, operation);
    });
  }

  /** undefined: nobody could repeat the call. */
  #begin(
    call: Call,
    { key, operationAgeMs, operationId }: CheckedClaim,
  ): Result<ProxiedOperation | undefined, Refusal> {
    if (operationId === undefined || !call.isOperation) return ok(undefined);
    const { operations, proxyIndex, repeatable } = this.#parts;
    const name = digestOf(`${proxyIndex} ${operationId} ${routeOf(call)} ${keyToHeader(key)}`);
    return operations.beginProxied(
      { name, caller: call.caller },
      {
        isFromRoutes: call.from === "routes",
        mayRepeat: call.isIdempotent || repeatable,
        hasReceipts: this.service.hasState,
        isAged: Boolean(operationAgeMs),
      },
    );
  }

  #end(call: Call, operation: ProxiedOperation): void {
    const { from, isIdChosen, isIdempotent, mayHaveRun, method, reply } = call;
    const { handler, isAnswered = false } = operation;
    const isWrite = !isReadMethod(method) && !(isAnswered && isDenial(reply.response.statusCode));
    const isKept = handler === "running" || (isIdChosen && (isAnswered || mayHaveRun));
    operation.isSpent = from === "routes" && (isAnswered || (mayHaveRun && !isIdempotent));
    const isPutOff = isAnswered && PUT_OFF.has(reply.response.statusCode);
    operation.isFinal = !isIdempotent && !this.#parts.repeatable && !isPutOff;
    operation.isUncommitted = isAnswered && call.leavesIdFree?.(reply.response.statusCode) === true;
    this.#parts.operations.endProxied(operation, isWrite && isKept);
  }
}
