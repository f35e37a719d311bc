/**
 * The adapter from a handler to a unary grpc-js method. The claim comes from the call's metadata,
 * so the service's own messages need no fields for Cadastre.
 */

import type { PeerCertificate } from "node:tls";
import type {
  ClientUnaryCall,
  handleUnaryCall,
  requestCallback,
  ServerUnaryCall,
} from "@grpc/grpc-js";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { failed, type Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { patienceOf } from "../fence/grpc/unary.ts";
import { refusalToStatus } from "../../common/wire/status-details.ts";
import { callerOf, hasCredentials } from "../http/caller.ts";
import type { HttpNode } from "../http/answer.ts";
import { FORWARDED_CALL } from "../http/senders.ts";
import type { StrangerOptions } from "../http/strangers.ts";
import { OWN_REQUEST, PROOF_HEADER } from "../request/caller-proof.ts";
import { headersToClaim } from "../request/claim.ts";
import { digestOf, isChosenId } from "../request/operation.ts";
import { callTarget, type GrpcTarget } from "../routes/routes.ts";
import type { Forward, RunOptions, StateContext } from "../request/context.ts";

export type GrpcHandler<Request, Answer> = (
  context: StateContext,
  call: ServerUnaryCall<Request, Answer>,
) => Answer | Promise<Answer>;

/** The options of `node.grpc`. */
export interface GrpcOptions<Request, Answer>
  extends Pick<RunOptions, "readOnly" | "serial" | "repeatable">, StrangerOptions {
  /** Calls the same method at the new owner after a move, as for `routes.grpc`. */
  readonly forward?:
    | ((to: GrpcTarget, request: Request, done: requestCallback<Answer>) => ClientUnaryCall)
    | undefined;
}

export function grpcHandler<Request, Answer>(
  { path, refuseStranger, senders }: Pick<HttpNode, "path" | "refuseStranger" | "senders">,
  handler: GrpcHandler<Request, Answer>,
  { forward: start, readOnly, repeatable, serial }: GrpcOptions<Request, Answer>,
): handleUnaryCall<Request, Answer> {
  return (call, reply) => {
    const headers = call.metadata.getMap();
    const served = path.enter({ headers }, patienceOf(call), async (arrivedAtMs) => {
      const claim = headersToClaim(headers);
      if (!claim.ok) return claim;
      const peer = (): PeerCertificate | undefined => call.getAuthContext().sslPeerCertificate;
      const sender = await senders.ofCall(claim.value, headers[PROOF_HEADER], peer);
      if (!sender.ok) return sender;
      const denial = refuseStranger(claim.value, sender.value);
      if (denial !== undefined) return failed(denial);
      const sent = { rawHeaders: Object.entries(headers).flat().map(String) };
      // The next owner would not see the credentials, so such a caller is sent there instead.
      const mayForward = start !== undefined && !hasCredentials(sent);
      const proven = sender.value.isLibrary ? OWN_REQUEST : FORWARDED_CALL;
      const forward: Forward<Answer> | undefined = mayForward
        ? (to) => {
            const proof = senders.proofs.make(to.claim, proven);
            const timeoutMs = patienceOf(call).timeoutMs ?? to.timeoutMs;
            return callTarget({ ...to, proof, timeoutMs }, (target, done) =>
              start(target, call.request, done),
            );
          }
        : undefined;
      const isBound = readOnly !== true && isChosenId(claim.value.operationId);
      const options = {
        scope: call.getPath(),
        caller: callerOf(sent, claim.value.operationId ?? "", sender.value),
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
