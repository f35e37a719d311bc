/** A simulated process whose store can't be trusted: it starts all the same, to say so (law 30). */

import { Participation } from "../../../src/directory/server/process/participation.ts";
import type { Logger } from "../../../src/directory/replica/ports.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import { clusterFactsOf } from "../../../src/directory/server/process/server-core.ts";
import { NOT_LEADER } from "../../../src/directory/server/peers/dispatcher.ts";
import { servingNothing, standingOf } from "../../../src/directory/server/process/serving.ts";
import type { StorageError } from "../../../src/common/disk/errors.ts";
import type { FaultyNetwork } from "../../kit/faults/faulty-network.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import { bootNonceOf, type SimServer } from "../servers/sim-server.ts";

export function serveNothing(
  server: SimServer,
  clock: ProcessClock,
  {
    config,
    error,
    network,
    logger,
  }: {
    readonly config: ServerConfig;
    readonly error: StorageError;
    readonly network: FaultyNetwork;
    readonly logger: Logger;
  },
): void {
  const { id } = server;
  const participation = Participation.none(error, logger);
  const servers = new ClusterServers(config);
  network.join({
    self: id,
    clock,
    bootNonce: bootNonceOf(server),
    standing: standingOf(error, participation, servers),
    isPeer: () => true,
    events: { onEnvelope: () => {}, onPeerReachable: () => {}, onPeerUnreachable: () => {} },
    onForward: () => Promise.resolve(NOT_LEADER),
  });
  const facts = clusterFactsOf({
    config,
    servers,
    clock,
    isReachable: () => false,
    productVersion: "0.0.0",
    abstention: () => participation.abstention,
  });
  const drain = new AbortController().signal;
  const { services } = servingNothing(config.cluster.id, id, facts, {
    facts: { fatalError: undefined },
    drain,
  });
  server.process = { clock, core: undefined, services };
}
