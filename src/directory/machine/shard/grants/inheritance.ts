/**
 * Nodes whose next process inherits no ranges (law 44). A restarted node normally gets the ranges
 * of its last process from the entry that opens its session, before the planner has a say. A node
 * in a crash loop would keep them for ever that way, and so would one that a range keeps killing.
 * The ranges of a barred node lose their owner when they otherwise would, and stay unowned.
 */

import { list, struct, text, uint } from "../../../../common/base/codec.ts";
import { perState, table } from "../../common/snapshot/table.ts";
import type { ShardFeature, ShardState } from "../state.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    inheritance: { command: BarInheritance; result: never };
  }
}

export interface Bar {
  readonly nodeIds: readonly string[];
  /** The automatic keyspaces. Nobody would grant the ranges of any other again. */
  readonly keyspaceIds: readonly number[];
}

/** Replaces the shard's bar. Without nodes, it lifts it. From cluster version 5. */
export interface BarInheritance extends Bar {
  readonly kind: "barInheritance";
}

export const NO_BAR: Bar = { nodeIds: [], keyspaceIds: [] };

const stored = perState(() => ({ bar: NO_BAR }));
const form = {
  tag: 205,
  version: GROWTH_VERSION,
  fields: struct<Bar>({ nodeIds: list(text), keyspaceIds: list(uint) }),
};

export const INHERITANCE: ShardFeature<"inheritance"> = {
  commands: {
    barInheritance: {
      ...form,
      apply(state, _scope, bar) {
        setBar(state, bar);
        return { kind: "done" };
      },
    },
  },
  tables: [
    table<ShardState, Bar & { kind: "bar" }>({
      position: form.tag,
      records: { bar: { ...form, after: ["start"] } },
      cut: (state) => (barOf(state) === NO_BAR ? [] : [{ kind: "bar", ...barOf(state) }]),
      load: (state) => ({
        take(bar) {
          setBar(state, bar);
          return bar.nodeIds.length === 0 ? "a bar names a node" : undefined;
        },
      }),
    }),
  ],
  restored: (state) => setBar(state, NO_BAR),
};

export function barOf(state: ShardState): Bar {
  return stored(state).bar;
}

/** Whether the node's next process gets the ranges that its last one held in the keyspace. */
export function inherits(state: ShardState, nodeId: string, keyspaceId: number): boolean {
  const { keyspaceIds, nodeIds } = barOf(state);
  return !nodeIds.includes(nodeId) || !keyspaceIds.includes(keyspaceId);
}

function setBar(state: ShardState, { keyspaceIds, nodeIds }: Bar): void {
  stored(state).bar = nodeIds.length === 0 ? NO_BAR : { nodeIds, keyspaceIds };
}
