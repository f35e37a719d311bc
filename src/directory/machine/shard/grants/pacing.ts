/**
 * Granting a node its intended ranges in slices (law 36). A node that was given 500,000 ranges at
 * once could not take note of them before their leases ended, and could not renew its other leases
 * meanwhile. So it gets one slice when its session opens, and another with each renewal that shows
 * that it has seen the earlier ones. A node renews as soon as it has accepted a grant, so it sets
 * the pace itself, and a dead node is granted nothing more.
 */

import { struct, uint } from "../../../../common/base/codec.ts";
import { table } from "../../common/snapshot/table.ts";
import { grantAll } from "../ranges/ranges.ts";
import { isHalted } from "../restore/witnesses.ts";
import type { EntryScope, Session, ShardFeature, ShardState } from "../state.ts";
import type { RangeSlot } from "../types.ts";
import { MOVES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    pacing: { command: PaceGrants; result: never };
  }
}

/** Turns pacing on. The leader proposes it once the shard is large enough to need it. */
export interface PaceGrants {
  readonly kind: "paceGrants";
  /** Ranges that one entry grants to one session without being asked. 0 changes nothing. */
  readonly sliceSize: number;
}

/**
 * Two slices fit the changes that a session keeps, so the next can be sent before one is served.
 */
export const SLICE_SIZE = 2_000;
/** One entry grants about so many slices at most, however many sessions wait. */
const SLICES_PER_ENTRY = 4;

export const PACING: ShardFeature<"pacing"> = {
  commands: {
    paceGrants: {
      tag: 46,
      version: MOVES_VERSION,
      fields: struct({ sliceSize: uint }),
      apply(state, _scope, { sliceSize }) {
        state.sliceSize = sliceSize || state.sliceSize;
        return { kind: "done" };
      },
    },
  },
  tables: [
    table<ShardState, { kind: "pacing"; sliceSize: number }>({
      position: 3,
      records: {
        pacing: {
          tag: 46,
          version: MOVES_VERSION,
          after: ["start"],
          fields: struct({ sliceSize: uint }),
        },
      },
      cut: ({ sliceSize }) => (sliceSize === undefined ? [] : [{ kind: "pacing", sliceSize }]),
      load: (state) => ({
        take({ sliceSize }) {
          state.sliceSize = sliceSize;
          return sliceSize === 0 ? "a slice is not empty" : undefined;
        },
      }),
    }),
  ],
};

/** How many more grants the session can be told of before it has to renew. */
export function roomOf({ sliceSize }: ShardState, session: Session): number {
  return sliceSize === undefined ? Infinity : Math.max(0, 2 * sliceSize - session.changes.length);
}

/**
 * Grants the next ranges that are intended for the session's node, and answers how many.
 * `waitingCount` is the number of sessions for which this entry does so.
 */
export function grantIntended(
  state: ShardState,
  scope: EntryScope,
  session: Session,
  waitingCount = 1,
): number {
  const intended = state.intended.get(session.nodeId);
  if (intended === undefined) return 0;
  const share = (state.sliceSize ?? Infinity) * Math.min(1, SLICES_PER_ENTRY / waitingCount);
  const countMax = Math.min(Math.ceil(share), roomOf(state, session));
  const slots: RangeSlot[] = [];
  for (const [keyspaceId, set] of intended.sets.entries()) {
    if (isHalted(state, keyspaceId)) continue;
    // A grant would prolong the deletion of its keyspace. Without pacing, older servers make it.
    if (state.sliceSize !== undefined && state.keyspaces.get(keyspaceId)?.isClosed === true)
      continue;
    for (const slot of set.values()) {
      if (slots.length >= countMax) break;
      slots.push(slot);
    }
  }
  return grantAll(state, scope, session, slots);
}
