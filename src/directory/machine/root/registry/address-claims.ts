/**
 * Exclusive addresses. The server that proposes a registration has asked the shards for sessions,
 * but a node that has only just registered has none yet. The root checks for those in its own log,
 * so that of several processes that start at the same moment exactly one gets the address.
 */

import { text, uint } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { RegisterNode } from "./register-node.ts";
import { nodeProfile, type RootState } from "../state.ts";
import { hadNoAddressClaims } from "../../past/rules.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

/** A node holds its addresses for this long without a session, so that it can open its first. */
const STARTING_MS = 5_000;

export interface AddressTaken {
  readonly kind: "addressTaken";
  readonly address: string;
  /** The node that has the address. */
  readonly nodeId: string;
}

/** By node id, if it has an address: the log time of its last registration or claim of rules. */
export const claimTimesOf: (state: RootState) => OrderedMap<string, number> = perState(() =>
  stringMap<number>(),
);

export const claimTimesTable: Table<RootState> = mapTable({
  tag: 221,
  version: GROWTH_VERSION,
  map: (state: RootState) => claimTimesOf(state),
  key: text,
  value: uint,
  loaded: (state, nodeId) => (state.nodes.has(nodeId) ? undefined : "a node is missing"),
});

export function noteClaim(
  state: RootState,
  { addresses, nodeId }: Pick<RegisterNode, "addresses" | "nodeId">,
): void {
  const isKept = addresses.length > 0 && !hadNoAddressClaims(state);
  if (isKept) claimTimesOf(state).set(nodeId, state.timeMs);
  else claimTimesOf(state).delete(nodeId);
}

/** The other nodes that registered one of the addresses and are not leaving, dead ones included. */
export function addressHolders(
  state: RootState,
  command: Pick<RegisterNode, "addresses" | "nodeId">,
): AddressTaken[] {
  // Port 0 is a placeholder, at which nobody listens.
  const wanted = command.addresses.filter((one) => !/:0+$/.test(one)).map(socketOf);
  return state.nodes.toValues().flatMap(({ addresses, nodeId }) => {
    const address = addresses.find((one) => wanted.includes(socketOf(one)));
    if (address === undefined || nodeId === command.nodeId) return [];
    return nodeProfile(state, nodeId).isLeaving ? [] : [{ kind: "addressTaken", address, nodeId }];
  });
}

export function startingHolder(state: RootState, command: RegisterNode): AddressTaken | undefined {
  return addressHolders(state, command).find(({ nodeId }) => isStarting(state, nodeId));
}

/** Whether the node registered so recently that it may be running without a session. */
export function isStarting(state: RootState, nodeId: string): boolean {
  // A restore may have set the log time back.
  const ageMs = state.timeMs - (claimTimesOf(state).get(nodeId) ?? Infinity);
  return ageMs >= 0 && ageMs < STARTING_MS;
}

/** An address with TLS is recorded as `https:host:port`, and host names ignore case. */
function socketOf(address: string): string {
  return address.toLowerCase().replace(/^https:(?=.*:)/, "");
}
