/** What raft tests start from: three voters, heartbeats each tick. */

import type { GroupId, ReplicaId } from "../../../src/common/base/brands.ts";
import { type Configuration, configurationOf } from "../../../src/directory/raft/configuration.ts";
import type { RaftConfig } from "../../../src/directory/raft/types.ts";

export interface ConfigChanges extends Partial<RaftConfig> {
  readonly voters?: readonly ReplicaId[];
}

/** What the group is born with. */
export function firstConfiguration({ voters = THREE }: ConfigChanges = {}): Configuration {
  return configurationOf(voters);
}

const THREE = [1, 2, 3] as ReplicaId[];

export function raftConfig(changes: ConfigChanges): RaftConfig {
  const { voters: _, ...rest } = changes;
  return {
    group: 0 as GroupId,
    self: 1 as ReplicaId,
    tickMs: 50,
    heartbeatTicks: 1,
    leaseReads: false,
    electionTimeoutTicksMin: 10,
    electionTimeoutTicksMax: 20,
    inflightMessagesMax: 16,
    appendBytesMax: 10_000,
    uncommittedBytesMax: 100_000,
    uncommittedEntriesMax: 1_000,
    logTrailingBytes: 0,
    logHeldBytesMax: 100_000,
    promotionLagBytesMax: 200,
    pendingReadsMax: 16,
    seed: 1,
    ...rest,
  };
}
