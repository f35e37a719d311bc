/**
 * Whom a server's peer network talks to, as the root's word of who is part of the cluster changes,
 * and what it keeps of that for its next process.
 */

import { StorageError } from "../../../common/disk/errors.ts";
import { membersOf } from "../../raft/configuration.ts";
import { serversOf } from "../../replica/host.ts";
import type { OpenedDataStore } from "./data-store.ts";
import type { ServerRecord } from "../../machine/root/types.ts";
import type { PeerAddress } from "../../net/peer-network.ts";
import type { Timers } from "../../replica/ports.ts";
import type { ClusterServers } from "../groups/cluster-servers.ts";
import type { ServerListFile } from "./server-list-file.ts";

/** For so long a server that was removed is told so, if it was out of reach when it was. */
const FAREWELL_MS = 600_000;

export interface FollowedServersOptions {
  readonly servers: ClusterServers;
  readonly file: Pick<ServerListFile, "write">;
  readonly timers: Timers;
  readonly setPeers: (peers: readonly ServerRecord[]) => void;
  readonly farewellMs?: number;
}

/** Starts with the servers that an earlier process knew. */
export async function recallServers(
  servers: ClusterServers,
  store: OpenedDataStore | StorageError,
  file: Pick<ServerListFile, "read">,
): Promise<void> {
  if (store instanceof StorageError) {
    const list = await file.read();
    if (list !== undefined) servers.learn(list);
    return;
  }
  const {
    identity,
    isJoined,
    replicas: [root],
    serverList,
  } = store;
  if (root !== undefined && !isJoined) servers.presume(serversOf(membersOf(root.configuration)));
  if (serverList !== undefined) servers.hear(serverList, identity.storeUuid);
}

/** Answers what ends it. */
export function followServers(options: FollowedServersOptions): () => void {
  const { servers, file, timers, setPeers, farewellMs = FAREWELL_MS } = options;
  let cancel = (): void => {};
  const follow = (): void => {
    if (servers.list !== undefined) file.write(servers.list);
    // Those that were removed are still told so by their groups, for a while.
    setPeers([...servers.sought, ...servers.removed]);
    cancel();
    cancel = timers.after(farewellMs, () => setPeers(servers.sought));
  };
  servers.onChange(follow);
  if (servers.list !== undefined) follow();
  return () => {
    servers.onChange(() => {});
    cancel();
  };
}

export function addressesOf(servers: readonly ServerRecord[]): PeerAddress[] {
  return servers.map(({ serverId, peerAddress }) => ({ id: serverId, address: peerAddress }));
}
