/**
 * Which metadata shard gets a new keyspace. Released libraries watch the first shard only, so every
 * keyspace goes there until the operator enables the others. That step cannot be undone.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { brandedUint, struct, text } from "../../../common/base/codec.ts";
import { mapTable, table } from "../common/snapshot/table.ts";
import { refuse, type RootResult } from "./commands.ts";
import type { RootFeature, RootState } from "./state.ts";
import { hadNoHomeShards } from "../past/rules.ts";
import { MOVES_VERSION } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    shards: { command: EnableShards; result: never };
  }
}

/** Lets new keyspaces go to any shard, and large shards split by themselves. Idempotent. */
export interface EnableShards {
  readonly kind: "enableShards";
}

/**
 * Names whose shard is remembered. Once that many are, every other name goes to the first shard.
 */
export const HOME_SHARDS_MAX = 10_000;

const enabledTable = table<RootState, { kind: "enabled" }>({
  position: 100,
  records: { enabled: { tag: 100, version: MOVES_VERSION, after: ["start"], fields: struct({}) } },
  cut: ({ usesAllShards }) => (usesAllShards ? [{ kind: "enabled" }] : []),
  load: (state) => ({
    take() {
      state.usesAllShards = true;
      return undefined;
    },
  }),
});

const homesTable = mapTable({
  tag: 101,
  version: MOVES_VERSION,
  map: (state: RootState) => state.homeShards,
  key: text,
  value: brandedUint<GroupId>(),
});

export const SHARDS: RootFeature<"shards"> = {
  commands: {
    enableShards: { tag: 100, version: MOVES_VERSION, fields: struct({}), apply: enableShards },
  },
  results: {},
  tables: [enabledTable, homesTable],
};

function enableShards(state: RootState): RootResult {
  if (state.cluster === undefined) return refuse("clusterNotInitialised", "");
  state.usesAllShards = true;
  return { kind: "done" };
}

/**
 * The only shard in which a keyspace of this name may be created; undefined: any. Nodes and stores
 * remember epochs by keyspace name, and another shard's revisions could be lower (laws 2 and 3).
 */
export function homeShard(state: RootState, name: string, first: GroupId): GroupId | undefined {
  const { homeShards } = state;
  return homeShards.get(name) ?? (homeShards.size < HOME_SHARDS_MAX ? undefined : first);
}

/** Also call it at a deletion, for keyspaces that were created before cluster version 3. */
export function rememberShard(state: RootState, name: string, group: GroupId): void {
  const hasSeveral = state.usesAllShards || (state.cluster?.shardGroups.length ?? 0) > 1;
  const hasChoice = hasSeveral && !hadNoHomeShards(state);
  if (hasChoice && state.homeShards.size < HOME_SHARDS_MAX) state.homeShards.set(name, group);
}

/** The shard with the fewest keyspaces; among equals, the first. Avoided shards come last. */
export function emptiestShard(
  state: RootState,
  shards: readonly GroupId[],
  avoided: readonly GroupId[] = [],
): GroupId {
  const held = state.keyspaces.toValues().flatMap(({ spans }) => spans.map(({ group }) => group));
  const countOf = (shard: GroupId): number =>
    avoided.includes(shard) ? Infinity : held.filter((group) => group === shard).length;
  return shards.reduce((best, shard) => (countOf(shard) < countOf(best) ? shard : best));
}
