/**
 * What every handler gets as its first argument: the server's groups, and the few other parts of
 * the server that handlers share.
 */

import type { ViewSource } from "../../../balancer/view.ts";
import type { GroupId } from "../../../base/brands.ts";
import type { Logger } from "../../../replica/ports.ts";
import type * as api from "../../../wire/api.ts";
import type { BackupDuties } from "../../backup/duties.ts";
import type { OpenWatches } from "../../watch/open-watches.ts";
import type { RenewalBatcher } from "../leases/renewal-batcher.ts";
import type { ClusterGroups } from "./cluster-groups.ts";
import type { Routes } from "./records.ts";
import type { ErrorTexts } from "./refusals.ts";
import type { ApiServices } from "../../../wire/api-services.ts";

export interface Serving extends ClusterGroups {
  /** By shard: reads the present state as its placement controller sees it. */
  readonly views: ReadonlyMap<GroupId, () => ViewSource>;
  readonly renewals: ReadonlyMap<GroupId, RenewalBatcher>;
  readonly backups: BackupDuties;
  /** This server's own. Answers over several shards are made of calls that each name one. */
  readonly services: () => ApiServices;
  readonly routes: Routes;
  readonly openWatches: OpenWatches;
  readonly facts: ClusterFacts;
  readonly errors: ErrorTexts;
  readonly logger: Logger;
}

/** What a server knows of itself and of the others without its groups. */
export interface ClusterFacts {
  readonly clusterName: string;
  readonly productVersion: string;
  readonly uptimeMs: () => number;
  readonly servers: () => readonly api.ServerStatus[];
  readonly abstention: () => api.Abstention | undefined;
  readonly storeUuid: string;
}
