/**
 * What the stages of a pipeline are, and what they need of a server beyond its groups.
 */

import type { RpcMetrics } from "../../admin/port.ts";
import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { ApiServices, Unary } from "../../../common/wire/api-services.ts";
import type { Abstention } from "../../../common/wire/api.ts";
import type { NamedRow } from "../../../common/wire/methods.ts";
import type { ClusterGroups } from "../groups/cluster-groups.ts";
import type { ErrorTexts } from "./refusals.ts";

export interface CallHost extends ClusterGroups {
  /** Each view reads the present state of one shard, as its placement controller sees it. */
  readonly views: ReadonlyMap<GroupId, () => ViewSource>;
  /** Returns the server's own RPCs. The default entrance is "fromHandler". */
  readonly services: (entrance?: keyof Pipelines) => ApiServices;
  /** Says why the server is not an active member, if it is not. */
  readonly abstention: () => Abstention | undefined;
  /** Each unary RPC adds a meter, which returns undefined until the RPC has been called. */
  readonly meters: (() => RpcMetrics | undefined)[];
  readonly errors: ErrorTexts;
}

export type Pipelines = Readonly<Record<"fromClient" | "fromHandler" | "fromPeer", ApiServices>>;
export type UnaryRpc = NamedRow & { readonly row: { readonly kind: "unary" } };
export type Run = Unary<unknown, unknown>;

/** A stage returns `next` itself if the RPC does not need it. */
export type Stage = (next: Run, rpc: UnaryRpc, host: CallHost) => Run;
