/**
 * What a fenced transaction is given, and its translation into the arguments of the SQL routines.
 */

import { hash } from "node:crypto";
import { keyToHeader } from "../request/claim.ts";
import { checkLimits } from "../request/errors.ts";
import type { RequestContext } from "../request/context.ts";
import { digestOf } from "../request/operation.ts";
import { bytesToHex, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { optionCheck } from "../../common/base/text/unknown-options.ts";
import { APPLICATION_ROUTE } from "./sql/operations.ts";

/** From the weakest to the strictest. */
export const ISOLATION_LEVELS: readonly string[] = [
  "read committed",
  "repeatable read",
  "serializable",
];
const SCOPE_CHARS_MAX = 16_384;

/** A `RequestContext`, which fences its key, or a `WorkContext` or `OwnedRange`: its whole span. */
export type FencedContext = Pick<RequestContext, "fenceToken"> & Partial<RequestContext>;

/** The options of `postgresFence`. Each time is a whole number of ms from 1 to 2^30. */
export interface PostgresFenceOptions {
  /** Default: the database's own. */
  readonly isolation?: "read committed" | "repeatable read" | "serializable" | undefined;
  /** Bounds each statement, and each pause between two statements. Default: 10 s. */
  readonly timeoutMs?: number | undefined;
  /** How long a new owner waits before it terminates older transactions. Default: 1 s. */
  readonly graceMs?: number | undefined;
  /** A result is kept for repeats at least this long. Default: 24 hours. */
  readonly retentionMs?: number | undefined;
}

/** The options of one transaction, which override those of the fence. */
export interface TransactionOptions extends PostgresFenceOptions {
  /** The transaction cannot write, and stores no result. Default: the context's `readOnly`. */
  readonly readOnly?: boolean | undefined;
  /** 1 to 128 visible ASCII characters. Default: the request's. A worker has none. */
  readonly operationId?: string | undefined;
  /** Names the method and step, in place of the route. Different scopes never share a result. */
  readonly scope?: string | undefined;
}

export interface Plan {
  /** A JSON object of the headers that a sidecar would send. */
  readonly headers: string;
  /** A digest of the fence token. */
  readonly token: string;
  /** For a repeat, when its first attempt was sent, on the clock of `performance.now`. */
  readonly firstSentAtMs: number | undefined;
  /** Set if the operation id stands for one body: the row that has its digest, and that digest. */
  readonly body: { readonly rowId: Buffer; readonly digest: string } | undefined;
  readonly begin: string;
  readonly scope: string;
  readonly readOnly: boolean;
  readonly isDeduplicated: boolean;
  readonly timeoutMs: number;
  readonly graceMs: number;
  readonly retentionMs: number;
}

const SHARED = { isolation: true, timeoutMs: true, graceMs: true, retentionMs: true } as const;
const warnOfUnknownDefaults = optionCheck<PostgresFenceOptions>("postgresFence", SHARED);
const warnOfUnknown = optionCheck<TransactionOptions>("fence.transaction", {
  ...SHARED,
  readOnly: true,
  operationId: true,
  scope: true,
});

export function checkDefaults(defaults: PostgresFenceOptions): void {
  warnOfUnknownDefaults(defaults);
  checkOptions(defaults);
}

function checkOptions(options: TransactionOptions): void {
  const { graceMs, isolation, operationId, retentionMs, scope = "", timeoutMs } = options;
  checkLimits({ graceMs, retentionMs, timeoutMs });
  if (isolation !== undefined && !ISOLATION_LEVELS.includes(isolation)) {
    throw new RangeError(`isolation is unknown; give one of: ${ISOLATION_LEVELS.join(", ")}`);
  }
  const isId = typeof operationId === "string" && /^[!-~]{1,128}$/.test(operationId);
  if (operationId !== undefined && !isId) {
    throw new RangeError("operationId is malformed; give 1 to 128 visible ASCII characters");
  }
  if (typeof scope !== "string" || scope.length > SCOPE_CHARS_MAX || scope.includes("\0")) {
    throw new RangeError("scope is malformed; give up to 16,384 characters without NUL");
  }
}

export function planOf(
  context: FencedContext | undefined,
  options: TransactionOptions,
  defaults: PostgresFenceOptions,
): Plan {
  if (context?.fenceToken === undefined) {
    throw new TypeError(
      "the context has no fenceToken; pass that of a request with a key, a worker or a range",
    );
  }
  warnOfUnknown(options);
  checkOptions(options);
  const isolation = options.isolation ?? defaults.isolation;
  const operationId = options.operationId ?? context.operationId;
  const readOnly = options.readOnly ?? context.readOnly ?? false;
  // The request's caller and age say nothing about another id that the application has chosen.
  const origin: Partial<RequestContext> = operationId === context.operationId ? context : {};
  const { caller, operationAgeMs } = origin;
  const route = options.operationId === undefined ? context.route : APPLICATION_ROUTE;
  const token = tokenHeaders(context);
  return {
    headers: JSON.stringify({
      ...token,
      "cadastre-key": context.keyBytes && keyToHeader(context.keyBytes),
      "cadastre-position": context.position && bytesToHex(context.position),
      "cadastre-operation": operationId,
      "cadastre-route": route === undefined ? undefined : digestOf(route),
      "cadastre-caller": caller,
    }),
    token: digestOf(JSON.stringify(token)),
    firstSentAtMs: operationAgeMs === undefined ? undefined : performance.now() - operationAgeMs,
    body: readOnly ? undefined : bodyOf(origin, options.scope || route),
    begin: isolation === undefined ? "BEGIN" : `BEGIN ISOLATION LEVEL ${isolation}`,
    scope: options.scope ?? "",
    readOnly,
    isDeduplicated: operationId !== undefined && !readOnly,
    timeoutMs: options.timeoutMs ?? defaults.timeoutMs ?? 10_000,
    graceMs: options.graceMs ?? defaults.graceMs ?? 1_000,
    retentionMs: options.retentionMs ?? defaults.retentionMs ?? 86_400_000,
  };
}

/** The digest has a row of its own, so that the routines and their results stay as they are. */
function bodyOf(
  { bodyDigest: digest, epochFloor, key, keyspace, operationId }: Partial<RequestContext>,
  scopeOrRoute: string | undefined,
): Plan["body"] {
  if (digest === undefined) return undefined;
  const name = JSON.stringify(["body", keyspace, epochFloor, key, operationId, scopeOrRoute]);
  return { rowId: hash("sha256", name, "buffer"), digest };
}

function tokenHeaders({ fenceToken }: FencedContext): Record<string, unknown> {
  const { clusterId, epoch, epochFloor, generationId, keyspace, span } = fenceToken;
  return {
    "cadastre-cluster": clusterId,
    "cadastre-keyspace": keyspace,
    "cadastre-span": `${bytesToHex(span.startKey)}-${bytesToHex(span.endKey ?? EMPTY_BYTES)}`,
    "cadastre-epoch": epoch,
    "cadastre-epoch-floor": epochFloor,
    "cadastre-generation-id": generationId,
  };
}
