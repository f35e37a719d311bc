/**
 * Closing a session early, as the last step of a clean stop. Only a session without a lease can be
 * closed, so this shortens no lease (MS15). The node's next process then has nothing to wait for.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { struct, uint } from "../../../../common/base/codec.ts";
import { numberMap, type OrderedMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState } from "../../common/snapshot/table.ts";
import { refused, type ShardResult } from "../answers.ts";
import { isClosed, liveSession } from "../ranges/ranges.ts";
import type { EntryScope, Keyspace, ShardFeature, ShardState } from "../state.ts";
import { type Owner, OWNER_FIELDS, revisionCodec } from "../types.ts";
import { GROWTH_VERSION as version } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    closing: { command: CloseSession; result: never };
  }
}

/**
 * Ends this incarnation's session as its expiry would. Does nothing if it has none. Rejected while
 * the session holds a lease, or if two processes share the incarnation. From cluster version 5.
 */
export interface CloseSession extends Owner {
  readonly kind: "closeSession";
}

/** By keyspace id: the last revision at which one of its former owners closed its session. */
const departuresOf: (state: ShardState) => OrderedMap<number, Revision> = perState(() =>
  numberMap<number, Revision>(),
);

export const CLOSING: ShardFeature<"closing"> = {
  commands: {
    closeSession: { tag: 210, version, fields: struct(OWNER_FIELDS), apply: closeSession },
  },
  tables: [mapTable({ tag: 210, version, map: departuresOf, key: uint, value: revisionCodec })],
};

/**
 * Whether the keyspace's last owner left cleanly, which stays known after that node is forgotten.
 * Meant for a keyspace without any owner, where the first range stands for all.
 */
export function wasLeftCleanly(state: ShardState, { ranges, terms }: Keyspace): boolean {
  const [first] = ranges.values();
  const leftRevision = departuresOf(state).get(terms.keyspaceId) ?? -1;
  return first !== undefined && first.status.descriptorRevision <= leftRevision;
}

function closeSession(state: ShardState, scope: EntryScope, command: CloseSession): ShardResult {
  const { nodeId } = command;
  const session = liveSession(state, command);
  if (session === undefined) return { kind: "done" };
  if (isClosed(state, session)) return refused("sessionClosed", nodeId);
  for (const held of session.held.values()) {
    const [slot] = held.values();
    if (slot !== undefined) return refused("sessionHoldsLease", nodeId, { range: slot.record });
  }
  state.sessions.delete(nodeId);
  const departures = departuresOf(state);
  for (const keyspaceId of session.standings.keys()) departures.set(keyspaceId, scope.revision);
  // This drops the base standing, and the keyspaces that have been deleted since the last time.
  for (const keyspaceId of Array.from(departures.keys())) {
    if (!state.keyspaces.has(keyspaceId)) departures.delete(keyspaceId);
  }
  return { kind: "done" };
}
