/**
 * Raising the fleet version by hand (proto/cadastre/admin/v1/cluster.proto).
 */

import { FLEET_AWARE_VERSION } from "../../../base/cluster-version.ts";
import type {
  RaiseFleetVersionAnswer,
  RaiseFleetVersionRequest,
} from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

export const raiseFleetVersion: Rpc<"cluster", RaiseFleetVersionRequest, RaiseFleetVersionAnswer> =
  unary("cluster", "RaiseFleetVersion", {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    needs: () => [FLEET_AWARE_VERSION, "the fleet version"],
  });
