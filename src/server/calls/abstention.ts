/**
 * What a server that takes no part answers: a refusal that sends clients to another server, for
 * everything but its own status. Streams that were open end with the same refusal.
 */

import { defined } from "../../base/assert.ts";
import { failed, type Result } from "../../base/result.ts";
import type { Abstention, Refusal } from "../../wire/api.ts";
import {
  type AnyMethod,
  type AnyStream,
  type ApiServices,
  type ClusterService,
  methodOf,
  type Unary,
} from "../../wire/api-services.ts";
import { byMethod } from "../../wire/methods.ts";
import { refusal } from "../../wire/refusal.ts";

/** About how long a quick repair takes; clients go to another server at once anyway. */
const RETRY_MS = 1_000;

export function refuseAbstaining({ reason, details }: Abstention): Refusal {
  const message =
    `this server is not an active member (${reason}), try another; ` + `details: ${details}`;
  return refusal("TRANSIENT", message, { metadata: { cause: reason }, retryAfterMs: RETRY_MS });
}

/**
 * The same services while there is no abstention. Without `services` there always is one. The
 * status is answered in any case, unless the caller needs a current revision from it.
 */
export function gatedServices(
  services: ApiServices | undefined,
  getStatus: ClusterService["getStatus"],
  abstention: () => Abstention | undefined,
): ApiServices {
  const { cluster, ...others } = byMethod<ApiServices>((named) => {
    const method = services && methodOf(services, named);
    const call = (): AnyMethod => defined(method, "a server that takes part has services");
    return named.row.kind === "unary"
      ? gatedUnary(call, abstention)
      : gatedStream(call, abstention);
  });
  const gatedStatus: ClusterService["getStatus"] = (request, context) => {
    const abstains = request.linearizableGroup === undefined ? undefined : abstention();
    if (abstains !== undefined) return Promise.resolve(failed(refuseAbstaining(abstains)));
    return getStatus(request, context);
  };
  return { ...others, cluster: { ...cluster, getStatus: gatedStatus } };
}

function gatedUnary(
  call: () => AnyMethod,
  abstention: () => Abstention | undefined,
): Unary<unknown, unknown> {
  return (request, context) => {
    const abstains = abstention();
    if (abstains !== undefined) return Promise.resolve(failed(refuseAbstaining(abstains)));
    return call()(request, context);
  };
}

function gatedStream(call: () => AnyMethod, abstention: () => Abstention | undefined): AnyStream {
  return (request, context) => ({
    [Symbol.asyncIterator]: () =>
      new GatedFrames(() => {
        const open: AnyStream = call();
        return open(request, context)[Symbol.asyncIterator]();
      }, abstention),
  });
}

type Frame = Result<unknown, Refusal>;

/** Not a generator: closing one that waits for its next frame would wait for that frame. */
class GatedFrames implements AsyncIterator<Frame> {
  readonly #open: () => AsyncIterator<Frame>;
  readonly #abstention: () => Abstention | undefined;
  #inner: AsyncIterator<Frame> | undefined;
  #hasEnded = false;

  constructor(open: () => AsyncIterator<Frame>, abstention: () => Abstention | undefined) {
    this.#open = open;
    this.#abstention = abstention;
  }

  async next(): Promise<IteratorResult<Frame>> {
    if (this.#hasEnded) return { done: true, value: undefined };
    if (this.#abstention() === undefined) {
      this.#inner ??= this.#open();
      const frame = await this.#inner.next();
      if (frame.done === true || this.#abstention() === undefined) return frame;
    }
    const abstains = this.#abstention();
    this.#hasEnded = true;
    await this.#inner?.return?.();
    // It may have been admitted at this very moment: the caller comes back, as after any refusal.
    return { done: false, value: failed(refuseAbstaining(abstains ?? ADMITTED_NOW)) };
  }

  async return(): Promise<IteratorResult<Frame>> {
    this.#hasEnded = true;
    await this.#inner?.return?.();
    return { done: true, value: undefined };
  }
}

const ADMITTED_NOW: Abstention = { reason: "notAdmitted", details: "it was admitted meanwhile" };
