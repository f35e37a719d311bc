/**
 * Keeps strangers away from the handlers of a node that requires TLS (law 58, decision 0140). The
 * refusal names no range, owner or epoch.
 */

import { acceptsPlain } from "../../common/tls/mode.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { localRefusal } from "../client/errors.ts";
import { NO_PROOF } from "../client/routing/attempts/attempt.ts";
import type { Host } from "../host/host.ts";
import { type CheckedClaim, foreignClaim } from "../request/claim.ts";
import type { Sender } from "./caller.ts";

/** An option of `node.http`, `node.fastify` and `node.grpc`. */
export interface StrangerOptions {
  /**
   * Serves callers that have neither a proof nor a certificate of the cluster, although the node
   * requires TLS. The handler must then check its callers itself. Default: false.
   */
  readonly allowStrangers?: boolean | undefined;
}

/** undefined: the sender may be served. */
export type StrangerCheck = (claim: CheckedClaim, sender: Sender) => Refusal | undefined;

const DENIAL: string =
  "this node requires TLS, and serves only callers of its cluster; send cadastre-proof or a " +
  "certificate of the cluster, or give the node's handler `allowStrangers: true`";

export function strangerCheck(
  { client, tls }: Pick<Host, "client" | "tls">,
  nodeId: string,
  { allowStrangers }: StrangerOptions,
): StrangerCheck {
  if (tls === undefined || acceptsPlain(tls.paths) || allowStrangers === true)
    return () => undefined;
  return (claim, sender) => {
    if (sender.isLibrary || sender.isStranger !== true) return undefined;
    // A caller that has reached the wrong process needs another route, and not another proof.
    if (claim.nodeId !== undefined && claim.nodeId !== nodeId) {
      const message = `this is not storage node ${claim.nodeId}; check the owner's address`;
      return localRefusal("WRONG_NODE", message);
    }
    const denial = localRefusal("DENIED", DENIAL, { metadata: { cause: NO_PROOF } });
    return foreignClaim(claim, client) ?? denial;
  };
}
