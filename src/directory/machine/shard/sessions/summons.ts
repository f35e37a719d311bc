/**
 * Summoning nodes that rest from their readiness reports (decision 0090). The entry changes no
 * state. It is in the log so that it reaches every replica, and thus every node's watch.
 */

import { list, struct, text } from "../../../../common/base/codec.ts";
import type { ShardFeature } from "../state.ts";
import { GROWTH_VERSION as version } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    summons: { command: Summon; result: never };
  }
}

/** Asks these nodes for a readiness report. From cluster version 5. */
export interface Summon {
  readonly kind: "summon";
  readonly nodeIds: readonly string[];
}

export const SUMMONS: ShardFeature<"summons"> = {
  commands: {
    summon: {
      tag: 215,
      version,
      fields: struct({ nodeIds: list(text) }),
      apply: (_state, scope, { nodeIds }) => {
        scope.summonedNodeIds = nodeIds;
        return { kind: "done" };
      },
    },
  },
};
