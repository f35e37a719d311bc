/**
 * The services of a server or router behind their permissions. Each call, and each item of a
 * batched stream, is checked against what its request names: a storage node acts only as itself,
 * and an identity that is limited to keyspaces stays within them. Changes are logged.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { identityText } from "../../../../common/tls/identity.ts";
import type { Descriptor, Refusal } from "../../../../common/wire/api.ts";
import {
  type AnyStream,
  type ApiServices,
  type CallContext,
  type Caller,
  methodOf,
  type Unary,
} from "../../../../common/wire/api-services.ts";
import { DEADLINE_MS_DEFAULT } from "../../../../common/wire/limits.ts";
import { byMethod } from "../../../../common/wire/methods.ts";
import type { MethodRow, NamedRange } from "../../../../common/wire/rpc.ts";
import { type Beat, HEARTBEAT } from "../../../../common/wire/streams/heartbeat.ts";
import { systemClock } from "../system.ts";
import { auditFields } from "./audit.ts";
import {
  type Denied,
  deniedRefusal,
  type MethodRule,
  type Named,
  needsRanges,
  requestDenial,
  scopeOf,
} from "./policy.ts";
import type { Security } from "./security.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

type Row = MethodRow<unknown, unknown>;

const NO_CALLER: Denied = { cause: "noCredential", message: "the caller is not known" };

const PARTS_CHECK_MS = 100;
const UNCHECKED_PARTS = refusal(
  "INVALID",
  "a range could not be read in time to check its keyspace; repeat the grants one by one",
);

export function guardedServices(services: ApiServices, security: Security): ApiServices {
  const guard = new Guard(services, security);
  return byMethod((named) => {
    const method = methodOf(services, named);
    return named.row.kind === "unary"
      ? guard.unary(named.row, method)
      : guard.stream(named.row, method);
  });
}

/** Checks a beat as a registration is checked, so its token gives no further right. */
export function denyBeat(security: Security, beat: Beat, caller: Caller | undefined): Checked {
  if (caller === undefined) return deniedRefusal(NO_CALLER);
  return judge(security, HEARTBEAT, caller, { ...HEARTBEAT.scope?.(beat), found: [] });
}

function judge(
  security: Security,
  rule: MethodRule & Pick<Row, "path">,
  { identity, remote }: Caller,
  named: Named,
): Checked {
  const denied = requestDenial(identity, rule, named);
  if (denied === undefined) return undefined;
  security.recordDenial({ identity: identityText(identity), remote, method: rule.path, ...denied });
  return deniedRefusal(denied);
}

class Guard {
  readonly #services: ApiServices;
  readonly #security: Security;

  constructor(services: ApiServices, security: Security) {
    this.#services = services;
    this.#security = security;
  }

  unary(row: Row, method: Unary<unknown, unknown>): Unary<unknown, unknown> {
    const { logger } = this.#security;
    const isChange = (row.mutates || row.role === "admin") && !row.isRoutine;
    const isLogged = isChange && logger.dropsInfo !== true;
    return async (request, context) => {
      const startMs = systemClock.nowMs();
      const checked = this.#check(row, request, context);
      const refused = checked instanceof Promise ? await checked : checked;
      if (refused !== undefined) return failed(refused);
      const left = checked instanceof Promise ? shortened(context, startMs) : context;
      const answer = await method(request, left);
      if (isLogged) {
        const calls = row.parts?.list(request, answer) ?? [{ path: row.path, request, answer }];
        for (const one of calls)
          logger.info("audit", auditFields(one, context, one.request, one.answer));
      }
      const keyspaces = context.caller?.identity.keyspaces;
      if (!answer.ok || keyspaces === undefined || row.limitTo === undefined) return answer;
      return ok(row.limitTo(answer.value, keyspaces));
    };
  }

  stream(row: Row, method: AnyStream): AnyStream {
    return (request, context) => {
      const { caller, signal } = context;
      const checked = this.#check(row, request, { caller, signal, timeoutMs: DEADLINE_MS_DEFAULT });
      const open = (): ReturnType<AnyStream> => {
        if (row.role === "admin")
          this.#security.logger.info("audit", auditFields(row, context, request));
        const [frames, keyspaces] = [method(request, context), caller?.identity.keyspaces];
        const { limitTo } = row;
        return keyspaces && limitTo ? mapped(frames, (one) => limitTo(one, keyspaces)) : frames;
      };
      return checked === undefined ? open() : unlessRefused(checked, open);
    };
  }

  /** Returns a promise only if ranges or a move must be looked up. */
  #check(row: Row, request: unknown, context: CallContext): Checked | Promise<Checked> {
    const { caller } = context;
    if (caller === undefined) return deniedRefusal(NO_CALLER);
    const { identity } = caller;
    const scope = scopeOf(row, request);
    const decide = (found: readonly Descriptor[], keyspaces = scope.keyspaces): Checked =>
      judge(this.#security, row, caller, { ...scope, keyspaces, found });
    if (!needsRanges(identity, row)) return decide([]);
    if (scope.move !== undefined) {
      return this.#services.moves
        .getMove(scope.move, context)
        .then((read) => (read.ok ? decide([], [read.value.move.keyspace]) : read.error));
    }
    if (scope.ranges === undefined) return decide([]);
    // One range that cannot be read must not hold up the independent parts of a call.
    const timeoutMs = Math.min(PARTS_CHECK_MS, context.timeoutMs / 4);
    const { isAbandoned } = context;
    const reading = row.parts === undefined ? context : { caller, timeoutMs, isAbandoned };
    return Promise.all(scope.ranges.map((range) => this.#find(range, reading))).then((results) => {
      const failure = results.find((result) => !result.ok);
      if (failure !== undefined && row.parts !== undefined) return UNCHECKED_PARTS;
      return failure?.error ?? decide(results.flatMap((one) => (one.ok && one.value) || []));
    });
  }

  /**
   * Undefined: the range is gone and the request can no longer change it, but a retry must still
   * get its stored answer. Reading at the expected revision or later makes the check final: if the
   * descriptor changes afterwards, the request fails its own precondition.
   */
  async #find(
    { rangeId, expectedDescriptorRevision: revision }: NamedRange,
    context: CallContext,
  ): Promise<Result<Descriptor | undefined, Refusal>> {
    const { getRange } = this.#services.directory;
    const read = revision === undefined ? LOCAL : ({ kind: "atLeast", revision } as const);
    let found = await getRange({ rangeId, read }, context);
    if (!found.ok && revision === undefined) {
      found = await getRange({ rangeId, read: { kind: "linearizable" } }, context);
    }
    // A split shard does not wait for a revision that it has not reached.
    if (found.ok && found.value.header.revision < (revision ?? 0)) {
      const message = `range ${rangeId} has not reached revision ${revision}; read it again`;
      return failed(refusal("TRANSIENT", message));
    }
    if (found.ok) return ok(found.value.range.descriptor);
    return revision !== undefined && found.error.reason === "NOT_FOUND" ? ok(undefined) : found;
  }
}

type Checked = Refusal | undefined;

const LOCAL = { kind: "local" } as const;

async function* unlessRefused(
  checked: Checked | Promise<Checked>,
  open: () => ReturnType<AnyStream>,
): ReturnType<AnyStream> {
  const refused = await checked;
  if (refused === undefined) yield* open();
  else yield failed(refused);
}

async function* mapped(
  frames: ReturnType<AnyStream>,
  change: (frame: unknown) => unknown,
): ReturnType<AnyStream> {
  for await (const frame of frames) yield frame.ok ? ok(change(frame.value)) : frame;
}

/** The context with the time that is left now. */
function shortened(context: CallContext, startMs: number): CallContext {
  const { signal, caller, isAbandoned } = context;
  const timeoutMs = context.timeoutMs - (systemClock.nowMs() - startMs);
  return { timeoutMs, signal, caller, isAbandoned };
}
