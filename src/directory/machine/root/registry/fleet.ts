/**
 * The fleet version (law 63, decision 0156), and the versions that storage nodes have reported in
 * their latest registrations. From cluster version 9.
 */

import {
  FIRST_FLEET_VERSION,
  FLEET_AWARE_VERSION as version,
} from "../../../../common/base/cluster-version.ts";
import { struct, text, uint } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, table } from "../../common/snapshot/table.ts";
import type { RootFeature, RootState } from "../state.ts";

declare module "../commands.ts" {
  interface RootFeatures {
    fleet: { command: RaiseFleetVersion; result: never };
  }
}

/** Raises the fleet version on an operator's word, up to the cluster version. */
export interface RaiseFleetVersion {
  readonly kind: "raiseFleetVersion";
  readonly fleetVersion: number;
}

const cell: (state: RootState) => { fleetVersion: number } = perState(() => ({
  fleetVersion: FIRST_FLEET_VERSION,
}));
/** By node id. A node that has reported nothing has no entry. */
const reportsOf: (state: RootState) => OrderedMap<string, number> = perState(() =>
  stringMap<number>(),
);
const fields = struct({ fleetVersion: uint });

export const FLEET: RootFeature<"fleet"> = {
  commands: {
    raiseFleetVersion: {
      tag: 61,
      version,
      fields,
      apply(state, _events, { fleetVersion }) {
        raise(state, fleetVersion);
        return { kind: "done" };
      },
    },
  },
  tables: [
    table<RootState, { kind: "fleet"; fleetVersion: number }>({
      position: 330,
      records: { fleet: { tag: 60, version, after: ["start"], fields } },
      cut(state) {
        const { fleetVersion } = cell(state);
        return fleetVersion === FIRST_FLEET_VERSION ? [] : [{ kind: "fleet", fleetVersion }];
      },
      load: (state) => ({
        take: ({ fleetVersion }) => void (cell(state).fleetVersion = fleetVersion),
      }),
    }),
    mapTable({
      tag: 61,
      version,
      position: 331,
      map: reportsOf,
      key: text,
      value: uint,
      loaded: ({ nodes }, nodeId) => (nodes.has(nodeId) ? undefined : "a node is missing"),
    }),
  ],
};

/** It never goes back. */
export function fleetVersionOf(state: RootState): number {
  return cell(state).fleetVersion;
}

/** undefined: the node's latest registration has reported none. */
export function reportedFleetVersion(state: RootState, nodeId: string): number | undefined {
  return reportsOf(state).get(nodeId);
}

/** Call it after the node has registered, or with undefined after it was removed. */
export function putFleetReport(state: RootState, nodeId: string, stated: number | undefined): void {
  if (stated === undefined) reportsOf(state).delete(nodeId);
  else reportsOf(state).set(nodeId, stated);
  followNodes(state);
}

/** Call it after the cluster version has risen. */
export function followClusterVersion(state: RootState): void {
  // A founder that starts late delays the first raise, so a cluster is new until it has been used.
  const isNew = state.generation === 0 && state.lastKeyspaceId === 0 && state.nodes.size === 0;
  if (isNew) raise(state, state.version);
  else followNodes(state);
}

/** Without nodes nothing is known of the clients either, so the version stays. */
function followNodes(state: RootState): void {
  const reports = reportsOf(state);
  const current = fleetVersionOf(state);
  if (current >= state.version || reports.size === 0 || reports.size < state.nodes.size) return;
  let lowest = state.version;
  for (const reported of reports.values()) {
    lowest = Math.min(lowest, reported);
    if (lowest <= current) return;
  }
  raise(state, lowest);
}

function raise(state: RootState, wanted: number): void {
  cell(state).fleetVersion = Math.max(fleetVersionOf(state), Math.min(wanted, state.version));
}
