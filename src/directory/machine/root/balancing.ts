/**
 * What operators have told the balancer: each keyspace's settings, and a pause. Both are in the
 * root, so they hold for every shard and outlast changes of leader.
 */

import { bool, oneOf, optional, struct, uint } from "../../../common/base/codec.ts";
import { mapTable } from "../common/snapshot/table.ts";
import { refuse, type RootEvent, type RootResult } from "./commands.ts";
import type { RootFeature, RootState } from "./state.ts";
import { BALANCE_MEASURES, type Balancing } from "./types.ts";
import { MOVES_VERSION } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    balancing: { command: UpdateBalancing | PauseBalancer | EndBalancerPause; result: never };
  }
}

/** Settings that are undefined stay as they are. */
export interface UpdateBalancing {
  readonly kind: "updateBalancing";
  readonly keyspaceId: number;
  readonly balanceBy: Balancing["balanceBy"] | undefined;
  readonly adviseOnly: boolean | undefined;
  readonly splitBytes: number | undefined;
}

/** Replaces any earlier pause. A duration of 0 resumes. */
export interface PauseBalancer {
  readonly kind: "pauseBalancer";
  readonly durationMs: number;
}

/** Proposed by the root's leader. It leaves a pause alone that was extended in the meantime. */
export interface EndBalancerPause {
  readonly kind: "endBalancerPause";
}

/** The key of the pause that holds for all keyspaces. */
const WHOLE_CLUSTER = 0;

export function balancingOf(state: RootState, keyspaceId: number): Balancing {
  const keyspace = state.keyspaces.get(keyspaceId);
  const { adviseOnly = false, balanceBy = "count", splitBytes = 0 } = keyspace ?? {};
  return { balanceBy, adviseOnly, splitBytes };
}

/** In the root's log time; undefined: the balancer is not paused. */
export function pausedUntilMs(state: RootState): number | undefined {
  return state.balancerPauses.get(WHOLE_CLUSTER);
}

export const BALANCING: RootFeature<"balancing"> = {
  commands: {
    updateBalancing: {
      tag: 130,
      version: MOVES_VERSION,
      fields: struct({
        keyspaceId: uint,
        balanceBy: optional(oneOf(BALANCE_MEASURES)),
        adviseOnly: optional(bool),
        splitBytes: optional(uint),
      }),
      apply: updateBalancing,
    },
    pauseBalancer: {
      tag: 131,
      version: MOVES_VERSION,
      fields: struct({ durationMs: uint }),
      apply: (state, _events, { durationMs }) => {
        if (durationMs === 0) state.balancerPauses.delete(WHOLE_CLUSTER);
        else state.balancerPauses.set(WHOLE_CLUSTER, state.timeMs + durationMs);
        return { kind: "done" };
      },
    },
    endBalancerPause: {
      tag: 132,
      version: MOVES_VERSION,
      fields: struct({}),
      apply: (state) => {
        const isOver = (pausedUntilMs(state) ?? Infinity) <= state.timeMs;
        if (isOver) state.balancerPauses.delete(WHOLE_CLUSTER);
        return { kind: "done" };
      },
    },
  },
  results: {},
  // A pause ends at a log time, which a restore sets back to 0.
  restored: (state) => void state.balancerPauses.delete(WHOLE_CLUSTER),
  tables: [
    mapTable({
      tag: 131,
      version: MOVES_VERSION,
      map: (state: RootState) => state.balancerPauses,
      key: uint,
      value: uint,
    }),
  ],
};

function updateBalancing(
  state: RootState,
  _events: RootEvent[],
  command: UpdateBalancing,
): RootResult {
  const { keyspaceId } = command;
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refuse("keyspaceNotFound", String(keyspaceId));
  const before = balancingOf(state, keyspaceId);
  state.keyspaces.set(keyspaceId, {
    ...keyspace,
    balanceBy: command.balanceBy ?? before.balanceBy,
    adviseOnly: command.adviseOnly ?? before.adviseOnly,
    splitBytes: command.splitBytes ?? before.splitBytes,
  });
  return { kind: "done" };
}
