/**
 * The top level as this server's replica of the root has it (law 27). Most entries of the root
 * concern storage nodes. They leave the map the same object, and wake no watch.
 */

import type { RootState } from "../../machine/root/state.ts";
import type { ShardMap } from "../../../common/wire/api.ts";
import type { Beats } from "./beats.ts";
import { FIRST_SHARD, type GroupId } from "../../../common/base/brands.ts";

export class ShardMapSource {
  readonly #rootState: () => RootState;
  readonly #news: Beats;
  /** undefined: nobody has asked for it since it last changed. */
  #made: { readonly map: ShardMap; readonly parts: readonly unknown[] } | undefined;

  constructor(rootState: () => RootState, news: Beats) {
    this.#rootState = rootState;
    this.#news = news;
  }

  get current(): ShardMap {
    const root = this.#rootState();
    return (this.#made ??= { map: shardMapOf(root), parts: partsOf(root) }).map;
  }

  /** Calls back soon after the map that was last read has changed. The result stops it. */
  onNews(run: () => void): () => void {
    return this.#news.listen(run);
  }

  /** After every applied entry of the root, and after an installed snapshot. */
  noteRootChanged(): void {
    if (this.#made === undefined) return;
    const [before, now] = [this.#made.parts, partsOf(this.#rootState())];
    if (before.length === now.length && now.every((part, at) => part === before[at])) return;
    this.#made = undefined;
    this.#news.tell();
  }
}

/** Only the first, until the operator has enabled the others. */
export function shardsInUse({ cluster, usesAllShards }: RootState): readonly GroupId[] {
  return (usesAllShards ? cluster?.shardGroups : undefined) ?? [FIRST_SHARD];
}

/** What the map is made from. The machine replaces these values and never changes them. */
function partsOf(root: RootState): unknown[] {
  const spans = root.keyspaces.toValues().map((keyspace) => keyspace.spans);
  return [...shardsInUse(root), ...spans, ...root.shardPlacements.values()];
}

function shardMapOf(root: RootState): ShardMap {
  return {
    keyspaces: root.keyspaces.toValues().map(({ settings: { hashFunction, name }, spans }) => ({
      name,
      hashFunction,
      spans: spans.map(({ group, ...span }) => ({ span, group })),
    })),
    shards: shardsInUse(root).map((group) => {
      const placement = root.shardPlacements.get(group);
      return { group, serverIds: placement?.isMoving === false ? placement.serverIds : [] };
    }),
  };
}
