/**
 * The latest position that each storage node's store is known to have reached (law 57). A node
 * that starts below it runs on an older image of its disk.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION as version } from "../../common/versions.ts";
import { bool, brandedUint, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState } from "../../common/snapshot/table.ts";
import type { RootFeature, RootState } from "../state.ts";

declare module "../commands.ts" {
  interface RootFeatures {
    storePositions: { command: LogStorePosition; result: never };
  }
}

export interface StorePosition {
  /** The process that has logged it. */
  readonly incarnation: Incarnation;
  readonly position: number;
  /** That process has stopped cleanly. This means nothing once another one has registered. */
  readonly isFinal: boolean;
}

interface LoggedPosition extends StorePosition {
  /** A later process, which had registered already. It must run on a copy of the disk. */
  readonly outrun: Incarnation | undefined;
}

/** Has no effect if a later position is logged already. */
export interface LogStorePosition extends StorePosition {
  readonly kind: "logStorePosition";
  readonly nodeId: string;
}

/** By node id. A position belongs to the data directory that the id is bound to. */
export const storePositionsOf: (state: RootState) => OrderedMap<string, LoggedPosition> = perState(
  () => stringMap<LoggedPosition>(),
);

const fields = { incarnation: brandedUint<Incarnation>(), position: uint, isFinal: bool };

export const STORE_POSITIONS: RootFeature<"storePositions"> = {
  commands: {
    logStorePosition: {
      tag: 120,
      version,
      fields: struct({ nodeId: text, ...fields }),
      apply(state, _events, command) {
        if (state.version >= version) logPosition(state, command);
        return { kind: "done" };
      },
    },
  },
  // The nodes' disks may be restored too, and their reports then decide between the copies.
  restored: (state) => storePositionsOf(state).clear(),
  tables: [
    mapTable({
      tag: 120,
      version,
      position: 320,
      map: storePositionsOf,
      key: text,
      value: struct<LoggedPosition>({ ...fields, outrun: optional(fields.incarnation) }),
      loaded: ({ nodes }, nodeId) => (nodes.has(nodeId) ? undefined : "a node is missing"),
    }),
  ],
};

function logPosition(state: RootState, command: LogStorePosition): void {
  const { incarnation, isFinal, nodeId, position } = command;
  const [node, known] = [state.nodes.get(nodeId), storePositionsOf(state).get(nodeId)];
  const isSameProcess = known?.incarnation === incarnation;
  const isLate = position < (known?.position ?? 0) || (isSameProcess && known.isFinal);
  if (node === undefined || isLate) return;
  if (node.incarnation === incarnation) {
    storePositionsOf(state).set(nodeId, { incarnation, position, isFinal, outrun: undefined });
  } else if (isSameProcess && position > known.position && node.provenSince > incarnation) {
    // The older process keeps its sessions until it stops, and may go on writing (law 13).
    const outrun = node.incarnation;
    storePositionsOf(state).set(nodeId, { incarnation, position, isFinal: false, outrun });
  }
}
