/**
 * What a server that takes no part answers: a refusal that sends clients to another server, for
 * everything but its own status. Streams that were open end with the same refusal.
 */

import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Abstention, ClusterStatus, Refusal } from "../../../common/wire/api.ts";
import type { AnyMethod, AnyStream, ApiServices } from "../../../common/wire/api-services.ts";
import { byMethod, type NamedRow } from "../../../common/wire/methods.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { GetStatusRequest } from "../../../common/wire/rpcs/cluster/status.ts";
import type { OpenHeartbeat } from "../../../common/wire/streams/heartbeat.ts";
import type { CallHost, Run } from "./call-host.ts";

/** About how long a quick repair takes; clients go to another server at once anyway. */
const RETRY_MS = 1_000;

export function refuseAbstaining({ reason, details }: Abstention): Refusal {
  const message =
    `this server is not an active member (${reason}), try another; ` + `details: ${details}`;
  return refusal("TRANSIENT", message, { metadata: { cause: reason }, retryAfterMs: RETRY_MS });
}

type Member = Pick<CallHost, "abstention">;

/**
 * The status is answered in any case, unless the caller needs a current revision from it. A server
 * that a recovery has fenced can still finish that recovery.
 */
export function refuseWhileInactive(next: Run, { method }: NamedRow, { abstention }: Member): Run {
  return (request, context) => {
    const abstains = abstention();
    const isExempt =
      (method === "getStatus" && (request as GetStatusRequest).linearizableGroup === undefined) ||
      (method === "recover" && abstains?.reason === "recovering");
    if (abstains === undefined || isExempt) return next(request, context);
    return Promise.resolve(failed(refuseAbstaining(abstains)));
  };
}

/** The stream ends as soon as `refuse` gives a reason. */
export function endWhenRefused(next: AnyStream, refuse: () => Refusal | undefined): AnyStream {
  return (request, context) => ({
    [Symbol.asyncIterator]: () =>
      new GatedFrames(() => next(request, context)[Symbol.asyncIterator](), refuse),
  });
}

export function refuseIfInactive({ abstention }: Member): Refusal | undefined {
  const abstains = abstention();
  return abstains && refuseAbstaining(abstains);
}

/** A server without groups is never active, so only a call for its status gets through. */
export function inactiveServices(status: () => ClusterStatus, member: Member): ApiServices {
  const next = (() => Promise.resolve(ok(status()))) as unknown as AnyMethod;
  return byMethod((named) =>
    named.row.kind === "unary"
      ? refuseWhileInactive(next, named, member)
      : endWhenRefused(next, () => refuseIfInactive(member)),
  );
}

export function inactiveHeartbeat({ abstention }: Member): OpenHeartbeat {
  return () => ({
    beat: () => Promise.resolve(failed(refuseAbstaining(abstention() ?? ADMITTED_NOW))),
    close: () => {},
  });
}

type Frame = Result<unknown, Refusal>;

/** Not a generator: closing one that waits for its next frame would wait for that frame. */
class GatedFrames implements AsyncIterator<Frame> {
  readonly #open: () => AsyncIterator<Frame>;
  readonly #refuse: () => Refusal | undefined;
  #inner: AsyncIterator<Frame> | undefined;
  #hasEnded = false;

  constructor(open: () => AsyncIterator<Frame>, refuse: () => Refusal | undefined) {
    this.#open = open;
    this.#refuse = refuse;
  }

  async next(): Promise<IteratorResult<Frame>> {
    if (this.#hasEnded) return { done: true, value: undefined };
    if (this.#refuse() === undefined) {
      this.#inner ??= this.#open();
      const frame = await this.#inner.next();
      if (frame.done === true || this.#refuse() === undefined) return frame;
    }
    const refused = this.#refuse();
    this.#hasEnded = true;
    await this.#inner?.return?.();
    // It may have been admitted at this very moment: the caller comes back, as after any refusal.
    return { done: false, value: failed(refused ?? refuseAbstaining(ADMITTED_NOW)) };
  }

  async return(): Promise<IteratorResult<Frame>> {
    this.#hasEnded = true;
    await this.#inner?.return?.();
    return { done: true, value: undefined };
  }
}

const ADMITTED_NOW: Abstention = { reason: "notAdmitted", details: "it was admitted meanwhile" };
