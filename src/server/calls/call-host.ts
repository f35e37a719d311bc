/**
 * What the call path needs of a server, beyond its groups. The features supply these parts.
 */

import type { ViewSource } from "../../balancer/view.ts";
import type { GroupId } from "../../base/brands.ts";
import type { ApiServices } from "../../wire/api-services.ts";
import type { ClusterGroups } from "../groups/cluster-groups.ts";
import type { ErrorTexts } from "./refusals.ts";

export interface CallHost extends ClusterGroups {
  /** Each view reads the present state of one shard, as its placement controller sees it. */
  readonly views: ReadonlyMap<GroupId, () => ViewSource>;
  /** A handler that spans shards calls these services once for each shard. */
  readonly services: () => ApiServices;
  readonly errors: ErrorTexts;
}
