/**
 * The adapter from a handler to a unary grpc-js method. The claim comes from the call's metadata,
 * so the service's own messages need no fields for Cadastre.
 */

import type {
  ClientUnaryCall,
  handleUnaryCall,
  requestCallback,
  ServerUnaryCall,
} from "@grpc/grpc-js";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import type { Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { patienceOf } from "../fence/grpc/unary.ts";
import { refusalToStatus } from "../../common/wire/status-details.ts";
import { type CallerProofs, OWN_REQUEST, PROOF_HEADER } from "../request/caller-proof.ts";
import { headersToClaim } from "../request/claim.ts";
import { digestOf, isChosenId, LIBRARY, NO_CREDENTIALS, OUTSIDE } from "../request/operation.ts";
import { callTarget, type GrpcTarget } from "../routes/routes.ts";
import type { Forward, RunOptions, StateContext } from "../request/context.ts";
import type { RequestPath } from "../node/request-path.ts";

export type GrpcHandler<Request, Answer> = (
  context: StateContext,
  call: ServerUnaryCall<Request, Answer>,
) => Answer | Promise<Answer>;

/** The options of `node.grpc`. */
export interface GrpcOptions<Request, Answer> extends Pick<
  RunOptions,
  "readOnly" | "serial" | "repeatable"
> {
  /** Calls the same method at the new owner after a move, as for `routes.grpc`. */
  readonly forward?:
    | ((to: GrpcTarget, request: Request, done: requestCallback<Answer>) => ClientUnaryCall)
    | undefined;
}

export function grpcHandler<Request, Answer>(
  path: RequestPath,
  proofs: CallerProofs,
  handler: GrpcHandler<Request, Answer>,
  { forward: start, readOnly, repeatable, serial }: GrpcOptions<Request, Answer>,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    const headers = call.metadata.getMap();
    const served = path.enter({ headers }, patienceOf(call), async (arrivedAtMs) => {
      const claim = headersToClaim(headers);
      if (!claim.ok) return claim;
      const sender = await proofs.check(claim.value, headers[PROOF_HEADER], [OWN_REQUEST]);
      if (!sender.ok) return sender;
      const proof = sender.value && String(headers[PROOF_HEADER]);
      const forward: Forward<Answer> | undefined =
        start &&
        ((to) =>
          callTarget(
            { ...to, proof, timeoutMs: patienceOf(call).timeoutMs ?? to.timeoutMs },
            (target, done) => start(target, call.request, done),
          ));
      const isBound = readOnly !== true && isChosenId(claim.value.operationId);
      const options = {
        scope: call.getPath(),
        caller: (proof === undefined ? OUTSIDE : LIBRARY) + NO_CREDENTIALS,
        readOnly,
        serial,
        repeatable,
        bodyDigest: isBound ? digestOf(JSON.stringify(call.request ?? null, canonical)) : undefined,
        forward,
        arrivedAtMs,
        ...patienceOf(call),
      };
      return path.run([claim.value], (contexts) => handler(contexts[0], call), options);
    });
    const answer = (result: Result<Answer, Refusal>): void => {
      if (result.ok) reply(null, result.value);
      else reply(refusalToStatus(result.error));
    };
    void served.then(answer, (error: unknown) => answer(path.failure(error)));
  };
}

/** grpc-js keeps only the decoded message, and two encodings of one map may differ in order. */
function canonical(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const original = this[name];
  if (original instanceof Uint8Array) return digestOf(original);
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const entries: [unknown, unknown][] = value instanceof Map ? [...value] : Object.entries(value);
  return Object.fromEntries(entries.toSorted(([a], [b]) => compareStrings(String(a), String(b))));
}
