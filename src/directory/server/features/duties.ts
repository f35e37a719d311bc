/**
 * The background duties of a server, in one list. groups/duty-runner.ts runs them in this order.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import type { ClusterRecord } from "../../machine/root/types.ts";
import type { ServerConfig } from "../config/schema.ts";
import type { ClusterServers } from "../groups/cluster-servers.ts";
import { type Duty, onceServed } from "../groups/duty-runner.ts";
import { lastCall } from "./backups/accepted-losses.ts";
import {
  addressReporter,
  clusterFounder,
  holderPoll,
  listChecker,
  readProbe,
  versionRaiser,
} from "./cluster/duties.ts";
import { holdPoll } from "./cluster/version-holds.ts";
import { keyspaceCreator, keyspaceDeleter, keyspaceUpdater } from "./keyspaces/duties.ts";
import { minimumRaiser } from "./keyspaces/pending-minimum.ts";
import { lineageFounder } from "./lineage/founding.ts";
import { witnessRelay } from "./lineage/witnesses.ts";
import { nodeForgetting } from "./nodes/forgetting.ts";
import { nodeExpiry } from "./nodes/node-expiry.ts";
import type { Serving } from "./serving.ts";
import { shardMover } from "./shards/shard-mover.ts";
import { shardPlacer } from "./shards/shard-placer.ts";
import { shardsSettingCheck } from "./shards/shards-setting.ts";
import { splitStarter, splitter } from "./splits/splitter.ts";

export interface DutyOptions {
  readonly config: ServerConfig;
  readonly servers: ClusterServers;
  readonly cluster: ClusterRecord;
  readonly rememberedStoreOf?: (server: ServerId) => string | undefined;
}

export function dutiesOf(groups: Serving, options: DutyOptions): readonly Duty[] {
  const { config } = options;
  const expireAfterMs = config.nodes?.expireAfterMs;
  const served = [
    keyspaceCreator(groups),
    keyspaceUpdater(groups),
    keyspaceDeleter(groups),
    minimumRaiser(groups),
    lineageFounder(groups),
    witnessRelay(groups),
    lastCall(groups),
    expireAfterMs === undefined ? nodeForgetting(groups) : nodeExpiry(groups, expireAfterMs),
    splitStarter(groups, config.splitAboveRanges ?? 0),
    groups.backups.marker,
  ];
  return [
    clusterFounder(groups, options.cluster, options.rememberedStoreOf),
    versionRaiser(groups),
    ...served.map((duty) => onceServed(groups, duty)),
    holdPoll(groups),
    // Splits end and placed shards move at any version, or a lost server could not be removed.
    splitter(groups),
    shardPlacer(groups, config.shardReplicas ?? 0),
    shardMover(groups),
    shardsSettingCheck(groups, config.shards),
    holderPoll(groups),
    addressReporter(groups, options.servers),
    listChecker(groups),
    readProbe(groups),
    ...groups.vitals.duties(),
  ];
}
