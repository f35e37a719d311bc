/**
 * One router: a relay behind the same gRPC port that servers have, with their bounds, health and
 * reflection. It keeps nothing on disk.
 */

import type { Client } from "../client/client.ts";
import { linkAborts } from "../client/wait.ts";
import type { Logger } from "../replica/ports.ts";
import { startGrpcServer } from "../server/grpc/grpc-server.ts";
import { HealthService } from "../server/services/health.ts";
import { systemClock, systemTimers } from "../server/system.ts";
import { Drain } from "../server/watch/news.ts";
import { METHODS, serviceOfPath } from "../wire/methods.ts";
import { Relay } from "./relay.ts";
import { routerServices } from "./services.ts";

const HEALTH_EVERY_MS = 100;
/** For reads that are under way when it stops. */
const GRACE_MS = 2_000;

export interface RouterOptions {
  /** Of the directory, or of other routers. */
  readonly client: Client;
  /** host:port. */
  readonly listen: string;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Serves until the signal. Throws a BindError, what {@link Relay.run} throws, and bugs. */
export async function runRouter({ client, listen, logger, signal }: RouterOptions): Promise<void> {
  const stop = linkAborts(signal);
  const relay = new Relay({
    client,
    clock: systemClock,
    timers: systemTimers,
    signal: stop.signal,
  });
  const health = new HealthService({
    services: [serviceOfPath(METHODS.directory.watch.path)],
    isReady: () => relay.isCurrent && !stop.signal.aborted,
    drain: new Drain(stop.signal),
  });
  let bug: Error | undefined;
  const onFatal = (error: Error): void => {
    bug ??= error;
    stop.abort();
  };
  const services = routerServices(client, relay.watch);
  const port = await startGrpcServer({ services, health, listen, logger, onFatal });
  logger.info("waitsForDirectory", { grpc: port.address });
  let wasCurrent = false;
  const looking = setInterval(() => {
    health.refresh();
    if (relay.isCurrent === wasCurrent) return;
    wasCurrent = !wasCurrent;
    if (wasCurrent) logger.info("relaying", { grpc: port.address });
    else logger.warn("directorySilent", { remedy: "check that its servers run and have a quorum" });
  }, HEALTH_EVERY_MS);
  try {
    await relay.run();
  } finally {
    clearInterval(looking);
    stop.abort();
    stop.release();
    await port.close(GRACE_MS);
  }
  if (bug !== undefined) throw bug;
}
