/**
 * What a proxy needs of the service behind it, which is another process (upstream.ts) or the
 * application in this one (application.ts).
 */

import type { Call } from "../caller/call.ts";
import type { Leg, LegOptions } from "../leg.ts";

export interface Service {
  /** False: the call must come in again through this node's own address. */
  canTake(call: Call): boolean;
  /** The leg finishes the admitted request. */
  send(call: Call, options: LegOptions): Pick<Leg, "outcome">;
}
