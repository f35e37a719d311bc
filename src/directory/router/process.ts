/**
 * One router: a relay behind the same gRPC port that servers have, with their bounds, health and
 * reflection. It keeps nothing on disk.
 */

import { type AdminServer, serveSurface } from "../admin/server.ts";
import type { Client } from "../../library/client/client.ts";
import { openRevocationFeed } from "../../library/client/grpc/process-revocations.ts";
import type { RevocationFeed } from "../../library/client/grpc/revocation-feed.ts";
import { linkAborts } from "../../library/client/wait.ts";
import type { Logger } from "../replica/ports.ts";
import { httpGuard } from "../server/transport/auth/http-guard.ts";
import type { Security } from "../server/transport/auth/security.ts";
import { type ClientLimits, splitAddress } from "../server/config/schema.ts";
import { limitHttpConnections } from "../server/transport/connection-limit.ts";
import { startGrpcServer } from "../server/transport/grpc/grpc-server.ts";
import { HealthService } from "../server/features/cluster/health.ts";
import { systemClock, systemTimers } from "../server/transport/system.ts";
import { Drain } from "../server/features/watch/news.ts";
import { METHODS, serviceOfPath } from "../../common/wire/methods.ts";
import { routerServices } from "./services.ts";
import { RouterShards } from "./shards.ts";
import { routerSurface } from "./surface.ts";

const HEALTH_EVERY_MS = 100;
/** For reads that are under way when it stops. */
const GRACE_MS = 2_000;

export interface RouterOptions {
  /** Of the directory, or of other routers. */
  readonly client: Client;
  /** host:port. */
  readonly listen: string;
  /** host:port of health and metrics; undefined: none. */
  readonly http: string | undefined;
  readonly allowedHosts?: readonly string[];
  readonly ownHosts?: readonly string[] | undefined;
  /** With an older copy it is not ready, and answers all the same. */
  readonly maxStalenessMs: number;
  readonly limits?: ClientLimits;
  /** Absent: no TLS, and every caller may read everything. */
  readonly security?: Security | undefined;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Serves until the signal. Throws a BindError, a ListenError, and what a relay does. */
export async function runRouter(options: RouterOptions): Promise<void> {
  const { client, http, limits = {}, listen, logger, maxStalenessMs, security } = options;
  const stop = linkAborts(options.signal);
  const upstream = { client, clock: systemClock, timers: systemTimers, signal: stop.signal };
  const shards = new RouterShards(upstream);
  const surface = routerSurface({ shards, maxStalenessMs, signal: stop.signal });
  const isReady = (): boolean => surface.readiness().every(({ problem }) => problem === undefined);
  const health = new HealthService({
    services: [serviceOfPath(METHODS.directory.watch.path)],
    isReady,
    drain: new Drain(stop.signal),
  });
  let bug: Error | undefined;
  const onFatal = (error: Error): void => {
    bug ??= error;
    stop.abort();
  };
  const revocations = followRevocations(options);
  const services = routerServices(shards.reads, shards.watch, upstream, revocations);
  const port = await startGrpcServer({
    services,
    health,
    listen,
    limits,
    security,
    logger,
    onFatal,
  });
  logger.info("waitsForDirectory", { grpc: port.address });
  let wasCurrent = false;
  const looking = setInterval(() => {
    health.refresh();
    if (isReady() === wasCurrent || stop.signal.aborted) return;
    wasCurrent = !wasCurrent;
    if (wasCurrent) logger.info("relaying", { grpc: port.address });
    else logger.warn("directorySilent", { remedy: "check that its servers run and have a quorum" });
  }, HEALTH_EVERY_MS);
  let admin: AdminServer | undefined;
  let endHttpLimit: (() => void) | undefined;
  try {
    if (http !== undefined) {
      const onError = (error: unknown): void => logger.error("adminRequestFailed", { error });
      admin = await serveSurface(surface, {
        listen: splitAddress(http),
        setting: "--http",
        allowedHosts: options.allowedHosts,
        ownHosts: options.ownHosts,
        guard: security && httpGuard(security),
        onError,
      });
      endHttpLimit = limitHttpConnections(admin.address, logger);
    }
    await shards.run();
  } finally {
    clearInterval(looking);
    stop.abort();
    stop.release();
    revocations?.close();
    await port.close(GRACE_MS);
    await admin?.close();
    endHttpLimit?.();
  }
  if (bug !== undefined) throw bug;
}

/** Without TLS there are no credentials to revoke. */
function followRevocations({
  client,
  logger,
  security,
}: RouterOptions): RevocationFeed | undefined {
  if (security === undefined) return undefined;
  const feed = openRevocationFeed(client, (fields) =>
    logger.warn("revocationsUnavailable", fields),
  );
  security.inherited = feed;
  void feed.whenTried();
  return feed;
}
