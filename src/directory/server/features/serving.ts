/**
 * What every handler gets as its first argument: the server's groups, and the few other parts of
 * the server that handlers share.
 */

import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { Revocations } from "../../../common/tls/revocations.ts";
import type { Logger } from "../../replica/ports.ts";
import type { Served } from "../../../common/wire/api-services.ts";
import type { CertificateEnd, ListDifference } from "../../../common/wire/rpcs/cluster/status.ts";
import type * as api from "../../../common/wire/api.ts";
import type { Rpcs } from "../../../common/wire/methods.ts";
import type { CallHost } from "../calls/call-host.ts";
import type { BackupDuties } from "./backups/duties.ts";
import type { PaceGauge } from "../peers/pace/pace-gauge.ts";
import type { RenewalBatcher } from "./leases/renewal-batcher.ts";
import type { Vitals } from "../../health/findings/vitals.ts";
import type { RouteMemo } from "../calls/records.ts";
import type { Watches } from "./watch/watches.ts";

export interface Serving extends CallHost {
  readonly renewals: ReadonlyMap<GroupId, RenewalBatcher>;
  readonly backups: BackupDuties;
  /** By their secret, oldest first. */
  readonly dataPasses: Map<string, api.IssueDataPassRequest & { readonly untilMs: number }>;
  readonly revocations: Pick<Revocations, "published">;
  readonly routes: RouteMemo;
  readonly watches: Watches;
  readonly facts: ClusterFacts;
  readonly pace: PaceGauge;
  readonly vitals: Vitals;
  readonly logger: Logger;
  /** The size of a page of Heartbeat. Simulations draw small ones. */
  readonly heartbeatPartBytes?: number | undefined;
}

/** What a server knows of itself and of the others without its groups. */
export interface ClusterFacts {
  readonly clusterName: string;
  /** The server's setting `development`. */
  readonly isDevelopment?: boolean | undefined;
  readonly productVersion: string;
  readonly uptimeMs: () => number;
  readonly servers: () => readonly api.ServerStatus[];
  readonly listDifferences: () => readonly ListDifference[];
  readonly abstention: () => api.Abstention | undefined;
  readonly storeUuid: string;
  readonly tls?: (() => api.ClusterStatus["tls"]) | undefined;
  readonly exposure?: api.ClusterStatus["exposure"];
  /** The space under this server's data directory, as it was last measured. */
  readonly disk?: (() => api.ClusterStatus["disk"]) | undefined;
  /** How near this process is to its limits. */
  readonly usage?: (() => api.ClusterStatus["usage"]) | undefined;
  /** Why this server's scheduled backups keep failing, if they do. */
  readonly backupFailure?: (() => string | undefined) | undefined;
  /** The certificates near their end that storage nodes have presented to this server. */
  readonly nodeCertificates?: (() => ReadonlyMap<string, CertificateEnd> | undefined) | undefined;
  /** What a peer has lately said of its own quarantine. */
  readonly quarantineOf?: ((peer: ServerId) => string | undefined) | undefined;
}

/** The last stage of an RPC's pipeline. Its request and answer follow from the declaration. */
export type Handler<Name extends keyof Rpcs> =
  Served<Rpcs[Name]> extends (request: infer Request, context: infer Context) => infer Out
    ? (groups: Serving, request: Request, context: Context) => Out
    : never;
