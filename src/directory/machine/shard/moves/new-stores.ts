/**
 * Nodes that run on another store than their data directory records (law 46). The planner gives
 * them no sole copy. An operator's acceptance waits here until the node has recorded it and stops
 * reporting the store. A shard split copies none of this, because the node reports it again.
 */

import { bool, list, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { mapTable } from "../../common/snapshot/table.ts";
import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import type { ShardFeature, ShardState } from "../state.ts";
import { type Owner, OWNER_FIELDS } from "../types.ts";
import { NODE_NAMES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    newStores: { command: NoteStore | AcceptStore; result: never };
  }
}

export interface NoteStore extends Owner {
  readonly kind: "noteStore";
  /** undefined: the node has its own store. */
  readonly storeId: string | undefined;
  /**
   * The ranges that the node gave up in these keyspaces may be granted to it again, because its own
   * store is back. It still has to prove that it has their data.
   */
  readonly retryKeyspaceIds: readonly number[];
}

/** Has no effect if the node has reported another store meanwhile. */
export interface AcceptStore {
  readonly kind: "acceptStore";
  readonly nodeId: string;
  readonly storeId: string;
}

export const NEW_STORES: ShardFeature<"newStores"> = {
  commands: {
    noteStore: {
      tag: 230,
      version: NODE_NAMES_VERSION,
      fields: struct({ ...OWNER_FIELDS, storeId: optional(text), retryKeyspaceIds: list(uint) }),
      apply: (state, _scope, command) => noteStore(state, command),
    },
    acceptStore: {
      tag: 231,
      version: NODE_NAMES_VERSION,
      fields: struct({ nodeId: text, storeId: text }),
      apply: (state, _scope, { nodeId, storeId }) => {
        if (state.moves.newStores.get(nodeId)?.storeId === storeId) acceptStoreOf(state, nodeId);
        return { kind: "done" };
      },
    },
  },
  tables: [
    mapTable({
      tag: 230,
      version: NODE_NAMES_VERSION,
      map: (state: ShardState) => state.moves.newStores,
      key: text,
      value: struct({ storeId: text, isAccepted: bool }),
    }),
  ],
};

export function acceptStoreOf({ moves: { newStores } }: ShardState, nodeId: string): void {
  const reported = newStores.get(nodeId);
  if (reported !== undefined) newStores.set(nodeId, { ...reported, isAccepted: true });
}

function noteStore(state: ShardState, command: NoteStore): ShardResult {
  const { nodeId, storeId } = command;
  const { newStores } = state.moves;
  if (liveSession(state, command) === undefined) return refused("noSession", nodeId);
  if (storeId === undefined) newStores.delete(nodeId);
  else if (newStores.get(nodeId)?.storeId !== storeId)
    newStores.set(nodeId, { storeId, isAccepted: false });
  const retried = new Set(command.retryKeyspaceIds);
  for (const [rangeId, mark] of retried.size === 0 ? [] : Array.from(state.untrusted.entries())) {
    const slot = mark.nodeId === nodeId ? state.rangesById.get(rangeId) : undefined;
    if (slot !== undefined && retried.has(slot.record.keyspaceId)) state.untrusted.delete(rangeId);
  }
  return { kind: "done" };
}
