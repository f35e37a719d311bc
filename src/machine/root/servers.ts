/**
 * The servers of the cluster as the root knows them: who may talk to whom, under which addresses,
 * and with which store (laws 27, 30). Which of them hold a replica of a group is the group's own
 * configuration. Ids only rise and are never given out again: what a server promised under its id
 * is remembered by others.
 */

import type { ServerId } from "../../base/brands.ts";
import type {
  AddServer,
  RaiseVersion,
  RecordStore,
  RemoveServer,
  RootEvent,
  RootRefused,
  RootResult,
} from "./commands.ts";
import type { RootState } from "./state.ts";
import type { ServerEntry, ServerRecord } from "./types.ts";

/** What a cluster was born with. Their stores are known to each other, and later to the root. */
export function bornServers(state: RootState, servers: readonly ServerRecord[]): void {
  for (const server of servers) {
    state.servers.set(server.serverId, { ...server, ...MEMBER, storeUuid: "", isBorn: true });
  }
}

/**
 * Makes a server known, or gives a known one other addresses. Refused for another store under its
 * id, for one that was removed, and for an id that is not above all that were ever given out.
 */
export function addServer(
  state: RootState,
  { server, storeUuid }: AddServer,
  events: RootEvent[],
): RootResult {
  const { serverId } = server;
  if (state.cluster === undefined) return refused("clusterNotInitialised", serverId);
  const known = state.servers.get(serverId);
  if (known?.isRemoved === true) return refused("serverRemoved", serverId);
  const isOther = known !== undefined && storeUuid !== "" && known.storeUuid !== storeUuid;
  if (isOther) return refused("serverIdTaken", serverId);
  const isNew = known === undefined;
  if (isNew && serverId <= (state.servers.last()?.[0] ?? 0)) {
    return refused("serverIdNotNew", serverId);
  }
  // Without its store one of the cluster's own could take the place of the one that was lost.
  if (isNew && storeUuid === "") return refused("serverNotFound", serverId);
  const entry = { ...(known ?? { ...MEMBER, storeUuid, isBorn: false }), ...server };
  if (known === undefined || !isSame(known, entry)) put(state, entry, events);
  return { kind: "done" };
}

/** What the leader knows of one that the cluster was born with. */
export function recordStore(
  state: RootState,
  { serverId, storeUuid }: RecordStore,
  events: RootEvent[],
): RootResult {
  const known = state.servers.get(serverId);
  if (known === undefined) return refused("serverNotFound", serverId);
  if (known.isBorn && known.storeUuid === "") put(state, { ...known, storeUuid }, events);
  return { kind: "done" };
}

/** For good. A repeat changes nothing. */
export function removeServer(
  state: RootState,
  { serverId, step }: RemoveServer,
  events: RootEvent[],
): RootResult {
  const known = state.servers.get(serverId);
  if (known === undefined) return refused("serverNotFound", serverId);
  if (known.isRemoved) return { kind: "done" };
  const others = [...state.servers.values()].filter(
    (other) => !other.isRemoved && !other.isLeaving && other !== known,
  );
  if (others.length === 0) return refused("lastServer", serverId);
  if (step === "removed" && !known.isLeaving) return refused("serverStays", serverId);
  const isRemoved = step === "removed";
  if (isRemoved || !known.isLeaving) {
    put(state, { ...known, isLeaving: true, isRemoved }, events);
  }
  return { kind: "done" };
}

/** A server that was added after the proposer asked the others may be of an older release. */
export function raiseVersion(state: RootState, { serverIds, version }: RaiseVersion): RootResult {
  const servers = [...state.servers.values()];
  const areAsked = servers.every((one) => one.isRemoved || serverIds.includes(one.serverId));
  if (areAsked) state.version = Math.max(state.version, version);
  return { kind: "done" };
}

const MEMBER = { isLeaving: false, isRemoved: false } as const;

function isSame(one: ServerEntry, other: ServerEntry): boolean {
  return (
    one.grpcAddress === other.grpcAddress &&
    one.peerAddress === other.peerAddress &&
    one.httpAddress === other.httpAddress
  );
}

function put(state: RootState, server: ServerEntry, events: RootEvent[]): void {
  state.servers.set(server.serverId, server);
  events.push({ kind: "serverChanged", server });
}

function refused(
  reason: Extract<RootRefused["reason"], `${string}erver${string}` | "clusterNotInitialised">,
  serverId: ServerId,
): RootResult {
  return { kind: "refused", reason, subject: String(serverId) };
}
