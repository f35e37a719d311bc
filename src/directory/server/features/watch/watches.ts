/**
 * The watches of one server. A client's watch is merged from one stream for each shard, and each of
 * those comes from a local replica or is relayed from a holder.
 */

import { READ_INDEX_AGE_MS_MAX } from "../../../admin/checks.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import type { DirectoryService, KeyspacesService } from "../../../../common/wire/api-services.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { shardsInUse } from "../../groups/shard-map.ts";
import { Cursors } from "../../peers/cursors.ts";
import { acrossShards } from "./merged-watch.ts";
import { Drain } from "./news.ts";
import { OpenWatches } from "./open-watches.ts";
import { hostedWatchRules, relayWatches } from "./relayed-watches.ts";
import { shardFeeds, watchedSpans } from "./shard-feed.ts";
import { shardMapService } from "./shard-map-stream.ts";
import { watchService } from "./stream.ts";

const START_TIMEOUT_MS = 5_000;

export interface Watches {
  readonly watch: DirectoryService["watch"];
  readonly watchShardMap: KeyspacesService["watchShardMap"];
  /** This serves one shard from this server's replica. */
  readonly local: DirectoryService["watch"];
  /** Other servers pull these watches from here. */
  readonly hosted: Cursors;
  readonly open: OpenWatches;
}

export function startWatches(
  groups: ClusterGroups,
  options: { drain: AbortSignal; seed: number; watchFrameBytesMax?: number },
): Watches {
  const [{ clock, timers }, { drain, seed, watchFrameBytesMax }] = [groups, options];
  const inUse = (): readonly GroupId[] => shardsInUse(groups.rootState);
  const limits = {
    startTimeoutMs: START_TIMEOUT_MS,
    // A crowded server is late with its checks, and starting all watches again would add to that.
    cutOffMs: () => READ_INDEX_AGE_MS_MAX + (groups.patienceMs() ?? 0),
    drain: new Drain(drain),
  };
  const open = new OpenWatches();
  const local = watchService({
    findFeed: shardFeeds(groups),
    shardsInUse: inUse,
    clock,
    timers,
    readSlices: groups.readSlices,
    frameBytesMax: watchFrameBytesMax,
    openWatches: open,
    ...limits,
  });
  const watch = acrossShards({
    watchOne: relayWatches(groups, local, limits.drain),
    shardsInUse: inUse,
    spansOf: (name) => watchedSpans(groups, name, START_TIMEOUT_MS),
  });
  const hosted = new Cursors(timers, drain, hostedWatchRules(groups.self, seed));
  return { local, hosted, open, watch, watchShardMap: shardMapService(groups, limits) };
}
