/**
 * Which metadata shard gets a new keyspace. Released libraries watch the first shard only, so every
 * keyspace goes there until the operator enables the others. That step cannot be undone.
 */

import type { GroupId } from "../../base/brands.ts";
import { MOVES_VERSION } from "../../base/cluster-version.ts";
import { struct } from "../../base/codec.ts";
import { table } from "../common/snapshot/table.ts";
import { refuse, type RootResult } from "./commands.ts";
import type { RootFeature, RootState } from "./state.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    shards: { command: EnableShards; result: never };
  }
}

/** Lets new keyspaces go to any shard. A repeat changes nothing. */
export interface EnableShards {
  readonly kind: "enableShards";
}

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

export const SHARDS: RootFeature<"shards"> = {
  commands: {
    enableShards: { tag: 100, version: MOVES_VERSION, fields: struct({}), apply: enableShards },
  },
  results: {},
  tables: [enabledTable],
};

function enableShards(state: RootState): RootResult {
  if (state.cluster === undefined) return refuse("clusterNotInitialised", "");
  // With one shard there is nothing to enable, and no reason to turn released libraries away.
  state.usesAllShards = state.cluster.shardGroups.length > 1;
  return { kind: "done" };
}

/** The shard with the fewest keyspaces; among equals, the first. */
export function emptiestShard(state: RootState, shards: readonly GroupId[]): GroupId {
  const held = state.keyspaces.toValues().flatMap(({ spans }) => spans.map(({ group }) => group));
  const countOf = (shard: GroupId): number => held.filter((group) => group === shard).length;
  return shards.reduce((best, shard) => (countOf(shard) < countOf(best) ? shard : best));
}
