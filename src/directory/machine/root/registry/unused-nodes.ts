/**
 * Forgetting nodes that nothing depends on, as the root sees it. Every shard has fenced them
 * before. The root checks in its own log what only it knows: restarts, and an operator's settings.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { brandedUint, list, struct, text } from "../../../../common/base/codec.ts";
import { hasOperatorSetting, NODES, type RemoveNode } from "../nodes.ts";
import type { RootFeature } from "../state.ts";
import { forgottenNodesTable, noteForgotten } from "./forgotten-nodes.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface RootFeatures {
    unusedNodes: { command: RemoveUnusedNodes; result: never };
  }
}

/** Skips a node that has registered again or has an operator's setting. From cluster version 5. */
export interface RemoveUnusedNodes {
  readonly kind: "removeUnusedNodes";
  readonly nodes: readonly Omit<RemoveNode, "kind">[];
}

export const UNUSED_NODES: RootFeature<"unusedNodes"> = {
  commands: {
    removeUnusedNodes: {
      tag: 210,
      version: GROWTH_VERSION,
      fields: struct({
        nodes: list(struct({ nodeId: text, incarnation: brandedUint<Incarnation>() })),
      }),
      apply(state, events, { nodes }) {
        const removedIds: string[] = [];
        for (const node of nodes) {
          if (!state.nodes.has(node.nodeId) || hasOperatorSetting(state, node.nodeId)) continue;
          NODES.commands.removeNode.apply(state, events, { kind: "removeNode", ...node });
          if (!state.nodes.has(node.nodeId)) removedIds.push(node.nodeId);
        }
        noteForgotten(state, removedIds);
        return { kind: "done" };
      },
    },
  },
  tables: [forgottenNodesTable],
};
