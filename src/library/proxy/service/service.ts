/**
 * What a proxy needs of the service behind it, which is another process (upstream.ts) or the
 * application in this one (application.ts).
 */

import type { Call } from "../caller/call.ts";
import type { UpstreamRequest, UpstreamOptions } from "../upstream-request.ts";

export interface Service {
  /** It keeps its keys' state in the node's store, with receipts. */
  readonly hasState?: boolean | undefined;
  /** It sees the caller's connection, and none for a forwarded request that proves none. */
  readonly seesConnection?: boolean | undefined;
  /** False: the call must come in again through this node's own address. */
  canTake(call: Call): boolean;
  /** The caller has left, and the service would misread what remains of its request. */
  isSpoilt?(call: Call): boolean;
  /** The upstream request finishes the admitted request. */
  send(call: Call, options: UpstreamOptions): Pick<UpstreamRequest, "outcome">;
}
