/**
 * The client's stubs, derived from the RPC declarations. A stub completes the request, waits for a
 * place in the window, gives it a request id if it needs one, and hands it to the retry loop.
 */

import { type GroupId, ROOT_GROUP } from "../../common/base/brands.ts";
import type { Result } from "../../common/base/result.ts";
import { WHOLE_SPAN } from "../../common/base/span.ts";
import type { WarningLog } from "../../common/base/text/unknown-options.ts";
import type * as api from "../../common/wire/api.ts";
import { type AnyMethod, type CallContext, methodOf } from "../../common/wire/api-services.ts";
import { encodeTyped } from "../../common/wire/exact-request.ts";
import { byMethod, type NamedRow } from "../../common/wire/methods.ts";
import type { CallRules, Draft, Need } from "../../common/wire/rpc.ts";
import type { CallOptions, CallSpec } from "./calls/call.ts";
import { type History, refusedInBatch } from "./calls/call-errors.ts";
import type { GrantBatches, SendAlone, SharedAttempts } from "./calls/grant-batches.ts";
import type { CoordinationError } from "./errors.ts";
import { notApplied } from "./errors.ts";
import { warnOfCallOptions } from "./options/option-names.ts";
import type { Call, Stubs } from "./requests.ts";
import type { ShardMapCache } from "./shards/map-cache.ts";
import type { Destination } from "./shards/redirects.ts";
import { warnOfFields } from "./options/unknown-fields.ts";
import type { CallWindow } from "./calls/window.ts";

/** What the methods need from the client. */
export interface MethodCore {
  call<Answer extends { readonly header: api.Header }>(
    spec: CallSpec<Answer>,
    options: CallOptions,
  ): Promise<Answer>;
  /** Runs a mutation under the given or a new request id, in the group that has its range. */
  withRequestId<Answer>(
    first: Destination,
    options: CallOptions,
    run: (requestId: api.RequestId, options: CallOptions, group: GroupId) => Promise<Answer>,
  ): Promise<Answer>;
  /** Throws DENIED unless the cluster has the version. */
  requireVersion(need: Need, options: CallOptions): Promise<void>;
  /** Throws NOT_FOUND. */
  groupOfKeyspace(keyspace: string, options: CallOptions): Promise<GroupId>;
  readonly shardMap: ShardMapCache;
  readonly window: Pick<CallWindow, "run">;
  readonly grantBatches: Pick<GrantBatches, "send">;
  readonly warningLog?: WarningLog | undefined;
}

/** The fields that mean the same in every request that has them. */
interface AnyRequest {
  readonly requestId?: api.RequestId | undefined;
  readonly read?: api.ReadOptions;
  readonly pageToken?: string;
}

type GivenId = api.RequestId | undefined;

/** A complete request, and where it goes as far as the client knows. */
interface Plan {
  readonly request: AnyRequest;
  readonly givenId: GivenId;
  readonly need: Need | undefined;
  readonly group: GroupId | undefined;
  /** If the request names its group by a keyspace. */
  readonly keyspace: string | undefined;
  readonly isByKey: boolean;
}

type Start = (
  plan: Plan,
  options: CallOptions,
  onOverloaded?: () => void,
  shared?: SharedAttempts,
) => Promise<api.HeaderAnswer>;

type Rules = CallRules<AnyRequest, AnyRequest>;
type Answered = Result<api.HeaderAnswer, api.Refusal>;

export function stubs(core: MethodCore): Stubs {
  return byMethod((named) => {
    const { row } = named;
    if (row.kind !== "unary" || row.group === "chosenByCaller") return undefined;
    return stub(core, named, row as Rules);
  });
}

function stub(core: MethodCore, named: NamedRow, rules: Rules): Call<AnyRequest, api.HeaderAnswer> {
  const { complete = (input) => input } = rules;
  const isOfNode = named.row.role === "node" || named.row.admission === "keepsRanges";
  const start = starter(core, named, rules);
  const startInWindow: Start = named.method === "grant" ? batched(core, named, start) : start;
  return (input, options = {}) => {
    warnOfFields(named, input, core.warningLog);
    warnOfCallOptions(options, core.warningLog);
    return orRejected(named, input, () => {
      const request = complete(input);
      const plan = planOf(core, rules, request, input.requestId);
      // Leases and sessions depend on a node's calls. A given id would expire behind later ones.
      if (isOfNode || input.requestId !== undefined) return start(plan, options);
      return core.window.run({
        method: named.method,
        // Reads that need no leader go on while the others wait for one.
        target: `${plan.group ?? plan.keyspace} ${request.read?.kind ?? "linearizable"}`,
        options,
        start: (left, tell) => orRejected(named, input, () => startInWindow(plan, left, tell)),
      });
    });
  };
}

function starter(core: MethodCore, named: NamedRow, rules: Rules): Start {
  return (plan, options, onOverloaded, shared) => {
    const { givenId, group: hint, keyspace, need, request } = plan;
    const call = (
      whole: AnyRequest,
      group: GroupId | undefined,
      left: CallOptions,
    ): Promise<api.HeaderAnswer> => {
      const earlier = whole.requestId === shared?.requestId ? shared : undefined;
      if (earlier?.refusal) return Promise.reject(refusedInBatch(earlier.refusal, earlier.history));
      const spec = specOf(named, rules, whole, group, onOverloaded, earlier?.history);
      if (need === undefined) return core.call(spec, left);
      return core.requireVersion(need, left).then(() => core.call(spec, left));
    };
    const target = keyspace ?? hint;
    if (rules.retry !== "requestId" || target === undefined) {
      if (!plan.isByKey) return call(request, hint, options);
      return call(request, hint, options).then((answer) => {
        core.shardMap.noteRead(hint, answer.header.group);
        return answer;
      });
    }
    // A request id belongs to one group, so here the group is more than a hint.
    const identified = (group: GroupId): Promise<api.HeaderAnswer> =>
      core.withRequestId(
        { group, id: givenId, madeId: shared?.requestId },
        options,
        (requestId, left, to) =>
          // A spread with a new field would give each request a shape of its own in V8.
          call(
            Object.assign({}, request, to === group ? { requestId } : { requestId, group: to }),
            to,
            left,
          ),
      );
    if (typeof target !== "string") return identified(target);
    return core.groupOfKeyspace(target, options).then(identified);
  };
}

/** Lets concurrent grants share a call. */
function batched(core: MethodCore, named: NamedRow, start: Start): Start {
  return (plan, options, onOverloaded) => {
    const sendAlone: SendAlone = (grant, left, shared) => {
      const request = grant as AnyRequest;
      const run = (): Promise<api.HeaderAnswer> =>
        start({ ...plan, request }, left, onOverloaded, shared);
      return orRejected(named, request, run) as Promise<api.GrantAnswer>;
    };
    const grant = plan.request as Draft<api.GrantRequest>;
    return core.grantBatches.send(grant, options, sendAlone, onOverloaded);
  };
}

function planOf(core: MethodCore, rules: Rules, request: AnyRequest, givenId: GivenId): Plan {
  const need = rules.needs?.(request);
  const fixed = rules.group === "root" ? ROOT_GROUP : undefined;
  const target = typeof rules.group === "function" ? rules.group(request) : fixed;
  if (typeof target !== "string")
    return { request, givenId, need, group: target, keyspace: undefined, isByKey: false };
  const key = rules.routingKey?.(request);
  const group = core.shardMap.groupOf(target, key);
  return { request, givenId, need, group, keyspace: target, isByKey: key !== undefined };
}

function orRejected(
  named: NamedRow,
  input: AnyRequest,
  run: () => Promise<api.HeaderAnswer>,
): Promise<api.HeaderAnswer> {
  try {
    return run();
  } catch (error) {
    if (error instanceof RangeError) return Promise.reject(error);
    return Promise.reject(mistypedField(named, input) ?? error);
  }
}

/** The rules read some fields before the encoder does. If they throw, it can name the field. */
function mistypedField({ row }: NamedRow, input: AnyRequest): CoordinationError | undefined {
  const given = Object.entries({ ...input }).filter(([, value]) => value !== undefined);
  const filledLater = { requestId: {}, span: WHOLE_SPAN };
  const encoded = encodeTyped(row, { ...filledLater, ...Object.fromEntries(given) });
  return encoded.ok ? undefined : notApplied(encoded.error);
}

function specOf(
  named: NamedRow,
  rules: Rules,
  request: AnyRequest,
  group: GroupId | undefined,
  onOverloaded: (() => void) | undefined,
  history: History | undefined,
): CallSpec<api.HeaderAnswer> {
  const isRead = rules.retry === "read";
  const mayLag = request.read !== undefined && request.read.kind !== "linearizable";
  return {
    name: named.method,
    effect: isRead ? "read" : "mutation",
    group,
    // A later page is at the revision of the first.
    presentState: isRead && !request.pageToken && rules.ignoresLag !== true,
    mayLag,
    // A late copy of another idempotent call could undo the caller's next one, as with addresses.
    mayHedge: rules.retry !== "idempotent" || named.row.admission === "keepsRanges",
    requestId: request.requestId,
    history,
    send: (services, context) => send(methodOf(services, named), request, context, onOverloaded),
  };
}

function send(
  method: AnyMethod,
  request: AnyRequest,
  context: CallContext,
  onOverloaded: (() => void) | undefined,
): Promise<Answered> {
  const sent = method(request, context) as Promise<Answered>;
  if (onOverloaded === undefined) return sent;
  return sent.then((answer) => {
    if (!answer.ok && answer.error.reason === "OVERLOADED") onOverloaded();
    return answer;
  });
}

/** With a group, the answering server has caught up with it. Its leader is asked first. */
export function readStatus(
  core: MethodCore,
  group: GroupId | undefined,
  options: CallOptions,
): Promise<api.ClusterStatus> {
  const request = group === undefined ? {} : { linearizableGroup: group };
  const spec: CallSpec<api.ClusterStatus> = {
    name: "getStatus",
    effect: "read",
    group,
    presentState: false,
    mayHedge: true,
    requestId: undefined,
    send: (services, context) => services.cluster.getStatus(request, context),
  };
  return core.call(spec, options);
}
