/** Whether a simulated server takes part, and what it knows of whose store is whose (law 30). */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type { Logger } from "../../../src/directory/replica/ports.ts";
import type { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import { admissionOf, Participation } from "../../../src/directory/server/process/participation.ts";
import type { ServerCore } from "../../../src/directory/server/process/server-core.ts";
import { writeDisowned } from "../../../src/directory/storage/data-dir.ts";
import type { FaultyNetwork } from "../../kit/faults/faulty-network.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { SimDataStore } from "./server-stores.ts";
import type { SimServer } from "./sim-server.ts";
import type { Trace } from "../runner/trace.ts";

export interface ParticipationParts {
  readonly opened: SimDataStore;
  readonly servers: ClusterServers;
  readonly network: FaultyNetwork;
  readonly trace: Trace;
  readonly logger: Logger;
  /** Of the process, once it has one. */
  readonly core: () => ServerCore | undefined;
}

export function participationOf(
  server: SimServer,
  clock: ProcessClock,
  { opened, servers, network, trace, logger, core }: ParticipationParts,
): Participation {
  const { isAdmitted, memory, files } = opened;
  const admission = admissionOf(opened, servers);
  return new Participation({
    ...admission,
    isAdmitted,
    admit: async () => {
      await memory.admit();
      server.isAdmitted = true;
      trace.count(admission.isJoining ? "joinedServers" : "admittedServers");
    },
    logger,
    onDistrust: (error) => {
      if (clock.isKilled) return;
      trace.count("disowned");
      trace.say(`server ${server.id} is disowned: ${error.message}`);
      server.meetsOnly = undefined;
      void writeDisowned(files, error.what);
      core()?.host.stop();
      network.abstain(server.id);
      if (server.process !== undefined) server.process = { ...server.process, core: undefined };
    },
    onRemoved: () => core()?.host.stop(),
  });
}

/** What a server knows for good; of itself, too. */
export function rememberedStoreOf(
  { memory, identity }: SimDataStore,
  self: ServerId,
  server: ServerId,
): string | undefined {
  if (server === self) return identity.storeUuid;
  return memory.isRemembered(server) ? memory.storeOf(server) : undefined;
}
