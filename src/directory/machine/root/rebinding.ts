/**
 * Rebinding a node id to a new data directory, as the root sees it (law 13, decision 0054).
 *
 * While a rebinding is recorded, no server opens a session for the registered process without
 * cancelling it first. The new directory registers only if the rebinding is still recorded. The
 * root's log orders the two, so exactly one of the processes wins.
 */

import type { Incarnation, Revision } from "../../../common/base/brands.ts";
import { brandedUint, struct, text, uint } from "../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../common/base/collections/ordered-map.ts";
import { mapTable, perState } from "../common/snapshot/table.ts";
import { refuse, type RootEvent, type RootResult } from "./commands.ts";
import type { RootFeature, RootState } from "./state.ts";
import { COPIES_VERSION as version } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    rebinding: { command: BeginRebinding | CancelRebinding; result: RebindingBegun };
  }
}

/** Records a rebinding of this registration, or answers with the one that is already recorded. */
export interface BeginRebinding {
  readonly kind: "beginRebinding";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

/** The registered process is alive, and keeps its id. A repeat is harmless. */
export interface CancelRebinding {
  readonly kind: "cancelRebinding";
  readonly nodeId: string;
}

export interface RebindingBegun {
  readonly kind: "rebindingBegun";
  /** The revision of the entry that recorded the rebinding, which identifies it. */
  readonly revision: Revision;
  readonly ageMs: number;
}

export interface Rebinding {
  readonly revision: Revision;
  readonly timeMs: number;
}

/** By node id. A node's next registration or its removal ends the rebinding too. */
export const rebindingsOf: (state: RootState) => OrderedMap<string, Rebinding> = perState(() =>
  stringMap<Rebinding>(),
);

const revision = brandedUint<Revision>();

export const REBINDING: RootFeature<"rebinding"> = {
  commands: {
    beginRebinding: {
      tag: 152,
      version,
      fields: struct({ nodeId: text, incarnation: brandedUint<Incarnation>() }),
      apply: beginRebinding,
    },
    cancelRebinding: {
      tag: 153,
      version,
      fields: struct({ nodeId: text }),
      apply(state, _events, { nodeId }) {
        rebindingsOf(state).delete(nodeId);
        return { kind: "done" };
      },
    },
  },
  results: { rebindingBegun: { tag: 150, fields: struct({ revision, ageMs: uint }) } },
  tables: [
    mapTable({
      tag: 151,
      version,
      map: rebindingsOf,
      key: text,
      value: struct<Rebinding>({ revision, timeMs: uint }),
      loaded: (state, nodeId) => (state.nodes.has(nodeId) ? undefined : "a node is missing"),
    }),
  ],
  restored: (state) => rebindingsOf(state).clear(),
};

function beginRebinding(
  state: RootState,
  _events: RootEvent[],
  { incarnation, nodeId }: BeginRebinding,
): RootResult {
  if (state.nodes.get(nodeId)?.incarnation !== incarnation) return refuse("nodeIdTaken", nodeId);
  const rebindings = rebindingsOf(state);
  const begun = rebindings.get(nodeId) ?? { revision: state.revision, timeMs: state.timeMs };
  rebindings.set(nodeId, begun);
  return { kind: "rebindingBegun", revision: begun.revision, ageMs: state.timeMs - begun.timeMs };
}
