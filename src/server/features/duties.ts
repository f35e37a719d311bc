/**
 * The background duties of a server, in one list. Each is ticked on every server that takes part,
 * and does nothing unless that server leads the group that the duty belongs to.
 */

import type { ServerConfig } from "../config/schema.ts";
import { NodeExpiry } from "./nodes/node-expiry.ts";
import type { Serving } from "./serving.ts";
import { Splitter } from "./splits/splitter.ts";
import { RootDuties, type RootDutiesOptions } from "./keyspaces/root-duties.ts";
import { VersionRaiser } from "./cluster/version-raiser.ts";
import { ShardMover } from "./shards/shard-mover.ts";
import { ShardPlacer } from "./shards/shard-placer.ts";

export interface Duty {
  /** Called once per tick interval. It must not block; it may start work and return. */
  tick(): void;
  /** Called after every entry of the root, for duties that should not wait for the next tick. */
  onRootApplied?(): void;
}

export interface DutyOptions extends RootDutiesOptions {
  readonly config: ServerConfig;
}

export function dutiesOf(groups: Serving, options: DutyOptions): readonly Duty[] {
  const { config, logger } = options;
  const movers = groups.perShard((shard) => new ShardMover(groups, shard));
  return [
    new RootDuties(groups, options),
    new VersionRaiser(groups, logger),
    new NodeExpiry(groups, config.nodes?.expireAfterMs ?? 0, logger),
    new Splitter(groups, config.splitAboveRanges ?? 0, logger),
    new ShardPlacer(groups, config.shardReplicas ?? 0),
    { tick: () => movers.forEach((mover) => mover.tick()) },
    groups.holders,
    groups.backups,
  ];
}
