/**
 * Whether a request may start now (request-path.ts). The seat judges its lease and epoch, the mover
 * the range's copies, and the range's state whether the application can serve it.
 */

import { randomUUID } from "node:crypto";
import type { Epoch } from "../../common/base/brands.ts";
import { type Bytes, bytesToUtf8, shortAscii } from "../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { localRefusal } from "../client/errors.ts";
import { type Admission, JoinedAdmissions } from "../fence/guard/admission.ts";
import { positionOf } from "../../common/keys/position.ts";
import type { UsedKey } from "../replication/mover.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { CheckedClaim } from "../request/claim.ts";
import { RunningRequest } from "./life/running-requests.ts";
import { hasJoined } from "./misplaced-ranges.ts";
import type { Moving } from "./moving/attach-mover.ts";
import type { NodeParts } from "./open-node.ts";
import type { Operations } from "./operations.ts";
import type { RangeEntry } from "./ranges/range-entry.ts";
import {
  overwrite,
  type RequestContext,
  type RunOptions,
  type Some,
  type StateContext,
} from "../request/context.ts";
import { NO_STATE } from "../request/key-state.ts";
import { WRITERS } from "./writer.ts";
import type { SecretCheck } from "../fence/load/secret-keys.ts";

const NOT_READY_RETRY_MS = 20;
const FAULT_RETRY_MS = 100;
const SHORT_KEY_BYTES = 64;
const WATCHED = Symbol("watched");
/** A function, so that logging a context does not print the request behind it. */
type Watched = { [WATCHED]?: () => AbortSignal };
/**
 * An own property, so that spreading a context copies it. All contexts share the two functions,
 * because V8 turns an object with accessors of its own into a slow dictionary.
 */
const WATCHED_SIGNAL: PropertyDescriptor = {
  configurable: true,
  enumerable: true,
  get(this: Required<Watched>) {
    return this[WATCHED]();
  },
  set(own: unknown) {
    overwrite(this, "signal", own);
  },
};

export interface AdmitterParts extends Pick<
  NodeParts,
  "host" | "keyspaces" | "life" | "options" | "seat"
> {
  readonly operations: Operations;
  readonly moving?: Moving | undefined;
}

/** What a transport knows of a request besides its claim. */
export interface Origin {
  readonly caller?: string | undefined;
  /** When the request reached this node, which is when the age in its claim was true. */
  readonly arrivedAtMs: number;
  readonly isSecret?: SecretCheck | undefined;
}

export interface AdmitOptions extends RunOptions<unknown>, Origin {
  /** The proxy streams the response, so the request has no result that a repeat could share. */
  readonly isStreamed?: boolean;
  /** The caller has asked for a stream, which the handler may return. */
  readonly wantsStream?: boolean | undefined;
  /** The request is counted elsewhere, and not as load of its range. */
  readonly isCounted?: boolean;
}

interface OperationFacts extends Pick<RequestContext, "operationId" | "route" | "caller"> {
  /** Set for a repeat. */
  readonly ageMs?: (() => number | undefined) | undefined;
}

/** What the admitter collects for one request, key by key. */
interface Candidate {
  readonly request: RunningRequest;
  readonly operation: OperationFacts;
  readonly options: AdmitOptions;
  /** One for each claim that has passed the guard, even if it was then refused. */
  readonly admissions: Admission[];
  readonly ranges: RangeEntry[];
}

export class Admitter {
  readonly #parts: AdmitterParts;
  /** Claims that were rejected after the guard had counted them. They may wait and come again. */
  readonly #counted = new WeakSet<CheckedClaim>();

  constructor(parts: AdmitterParts) {
    this.#parts = parts;
  }

  keyOf({ key, keyspace }: CheckedClaim, { isPosition }: RunOptions<unknown>): UsedKey {
    const { hashFunction } = this.#parts.keyspaces.get(keyspace) ?? {};
    return { keyspace, position: isPosition === true ? key : positionOf(hashFunction, key) };
  }

  /** Admits all of the claims or none. The caller must finish the request. */
  admit(claims: Some<CheckedClaim>, options: AdmitOptions): Result<RunningRequest, Refusal> {
    const admissions: Admission[] = [];
    const admission = new JoinedAdmissions(admissions);
    const request = new RunningRequest(admission, options.caller, this.#parts.host.clock);
    request.keyspaces = this.#parts.keyspaces;
    request.isSecret = options.isSecret;
    const operation = this.#operationOf(claims[0], options);
    const candidate = { request, operation, options, admissions, ranges: [] };
    let refused: Result<never, Refusal> | undefined;
    for (const claim of claims) refused ??= this.#addKey(candidate, claim);
    refused ??= this.#enter(candidate);
    if (refused === undefined) return ok(request);
    admission.finish();
    for (const claim of claims.slice(0, admissions.length)) this.#counted.add(claim);
    return refused;
  }

  #addKey(
    { admissions, operation, options, ranges, request }: Candidate,
    claim: CheckedClaim,
  ): Result<never, Refusal> | undefined {
    const { keyspaces, life, moving, seat } = this.#parts;
    const { keyspace, nodeId = seat.nodeId } = claim;
    const isKnown = keyspaces.get(keyspace) !== undefined;
    // Without the record we cannot hash the key. The other errors do not depend on the key.
    if (!isKnown && nodeId === seat.nodeId && hasJoined(this.#parts.options, keyspace)) {
      const message = `this node was never granted a range of ${keyspace}; ask the directory`;
      return notReady(message, { cause: "behind" });
    }
    const { position } = this.keyOf(claim, options);
    const admitted = seat.guard({
      keyspace,
      key: position,
      name: claim.key,
      isSecret: options.isSecret,
      epoch: claim.epoch as Epoch,
      nodeId,
      isGated: true,
      isCounted: options.isCounted === true || this.#counted.has(claim),
    });
    if (!admitted.ok) return admitted;
    admissions.push(admitted.value);
    const { rangeId } = admitted.value.descriptor;
    if (!hasJoined(this.#parts.options, keyspace)) {
      const message = `this node did not join for keyspace ${keyspace}; see \`cadastre status\``;
      return notReady(message, { rangeId, cause: "unready" }, FAULT_RETRY_MS);
    }
    const importing = keyspaces.refuseImporting(keyspace);
    if (importing !== undefined) return failed(importing);
    const isWrite = options.readOnly !== true;
    const replicated = moving?.mover.owned.serving(rangeId);
    const obstacle = replicated?.obstacle(isWrite);
    if (obstacle !== undefined) {
      const message = `range ${rangeId} ${obstacle}; see \`cadastre status\``;
      return notReady(message, { rangeId, cause: "copies" }, FAULT_RETRY_MS);
    }
    const entry = life.ranges.inUse(rangeId);
    if (entry?.state.isPrepared === false) entry.update({ isWanted: true });
    const isDataReady = moving === undefined || replicated?.admits(isWrite) === true;
    if (!isKnown || entry?.state.isPrepared !== true || !isDataReady) {
      return notReady(`range ${rangeId} is still being prepared here; try it again`, { rangeId });
    }
    const [fenceToken, { signal }] = [admitted.value.fenceToken(), entry];
    const facts = { position, rangeId, fenceToken, readOnly: !isWrite || undefined, signal };
    const watcher = options.isStreamed === true ? undefined : request;
    request.contexts.push(contextOf(claim, facts, operation, watcher));
    ranges.push(entry);
    request.signals.push(signal);
    request.epoch = Math.max(request.epoch, fenceToken.epoch) as Epoch;
    if (isWrite) WRITERS.set(fenceToken, request);
    return undefined;
  }

  /** The age that the claim states, plus the time that the request has waited here. */
  ageOf({ operationAgeMs }: CheckedClaim, { arrivedAtMs }: Origin): number | undefined {
    if (!operationAgeMs) return undefined;
    return Math.ceil(operationAgeMs + this.#parts.host.clock.nowMs() - arrivedAtMs);
  }

  #operationOf(claim: CheckedClaim, options: AdmitOptions): OperationFacts {
    const [{ operationId = randomUUID() }, { caller, scope: route = "" }] = [claim, options];
    const ageMs = claim.operationAgeMs ? () => this.ageOf(claim, options) : undefined;
    return { operationId, route, caller, ageMs };
  }

  /** Whether a refused claim repeats an operation that has run on a range which is still here. */
  isRepeat(
    { key, keyspace, operationId = "" }: CheckedClaim,
    { metadata }: Refusal,
    scope = "",
  ): boolean {
    const { life, operations } = this.#parts;
    const epochFloor = life.ranges.inUse(metadata["rangeId"] ?? "")?.range.epochFloor;
    if (epochFloor === undefined) return false;
    return operations.isKnown(
      nameOf({ keyspace, epochFloor, operationId }, scope, [keyToText(key)]),
    );
  }

  /** Why the application may start no operation on the ranges now. undefined: it may. */
  #objection(ranges: readonly RangeEntry[]): Result<never, Refusal> | undefined {
    const { life } = this.#parts;
    for (const entry of ranges) {
      const { rangeId } = entry.range;
      if (life.ranges.isClosed(entry)) {
        const message = `range ${rangeId} is being handed over or merged; try it again`;
        return notReady(message, { rangeId, cause: "behind" });
      }
      if (entry.status.sickness !== undefined) life.health?.probe(entry);
      if (entry.status.sickness === undefined) continue;
      const message = `range ${rangeId} fails its owner's health check; see \`cadastre status\``;
      return notReady(message, { rangeId, cause: "unready" }, FAULT_RETRY_MS);
    }
    return undefined;
  }

  /** A repeat starts nothing, and must get its result before the range leaves. */
  #enter({ options, ranges, request }: Candidate): Result<never, Refusal> | undefined {
    const [{ isStreamed, readOnly, scope = "", serial }, { contexts }] = [options, request];
    const keys = contexts.map(({ key }) => key);
    if (isStreamed === true || options.wantsStream === true)
      request.streamOwner = ranges[0]?.requests;
    if (isStreamed !== true) request.name = nameOf(contexts[0], scope, keys);
    request.isParted = readOnly !== true && this.#canFailOverInPart(request);
    const objection = this.#objection(ranges);
    if (objection !== undefined && this.#parts.operations.find(request) === undefined)
      return objection;
    if (serial === true) request.areRangesOpen = () => this.#objection(ranges) === undefined;
    for (const { requests } of ranges) requests.add(request);
    return undefined;
  }

  /** Ranges replicate separately, and a receipt in one would vouch for a half that was lost. */
  #canFailOverInPart({ admission, contexts }: RunningRequest): boolean {
    if (contexts.every(({ rangeId }) => rangeId === contexts[0].rangeId)) return false;
    // While the number of replicas changes, the copies may be ahead of the record or behind it.
    return admission.parts.some(
      ({ descriptor: { keyspace, replicas } }) =>
        (this.#parts.keyspaces.get(keyspace)?.replicas ?? 1) > 1 ||
        replicas.filter(({ inSync }) => inSync).length > 1,
    );
  }
}

export function nameOf(
  {
    epochFloor,
    keyspace,
    operationId,
  }: Pick<RequestContext, "epochFloor" | "keyspace" | "operationId">,
  scope: string,
  keys: readonly string[],
): string {
  return JSON.stringify([keyspace, epochFloor, operationId, scope, ...keys]);
}

export function contextOf(
  { key, keyspace }: CheckedClaim,
  facts: Pick<RequestContext, "position" | "rangeId" | "fenceToken" | "readOnly" | "signal">,
  { ageMs, caller, operationId, route }: OperationFacts,
  request?: RunningRequest,
): RequestContext {
  const { fenceToken, position, rangeId, readOnly, signal } = facts;
  const context = {
    keyspace,
    epochFloor: fenceToken.epochFloor ?? 0,
    key: keyToText(key),
    keyBytes: key,
    position,
    rangeId,
    fenceToken,
    operationId,
    route,
    caller,
    readOnly,
    state: NO_STATE,
  };
  // A result may expire while a slow handler is on its way to the store, so the age keeps counting.
  if (ageMs) Object.defineProperty(context, "operationAgeMs", { enumerable: true, get: ageMs });
  if (request === undefined) return Object.assign(context, { signal });
  // V8 allocates a function that is assigned straight to a property in the old generation, where
  // it would keep the whole request alive.
  const watch = (): AbortSignal => {
    request.isWatching = true;
    return signal;
  };
  (context as Watched)[WATCHED] = watch;
  return Object.defineProperty(context, "signal", WATCHED_SIGNAL) as StateContext;
}

export function notReady(
  message: string,
  metadata: Record<string, string>,
  retryAfterMs: number = NOT_READY_RETRY_MS,
): Result<never, Refusal> {
  return failed(localRefusal("TRANSIENT", message, { metadata, retryAfterMs }));
}

/** Valid UTF-8 never decodes to a lone surrogate, so escaping with them keeps all keys apart. */
function keyToText(key: Bytes): string {
  const escape = (byte: number): number => (byte < 0x80 ? byte : 0xdc00 + byte);
  const ascii = key.length <= SHORT_KEY_BYTES ? shortAscii(key, 0, key.length) : undefined;
  return ascii ?? bytesToUtf8(key) ?? String.fromCharCode(...Array.from(key, escape));
}
