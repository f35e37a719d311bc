/**
 * Two wrong starts that a server can learn of only from its peers: on a copy of a data directory
 * whose original still runs, and alone on an empty directory although it is a member of a cluster.
 */

import { StorageError } from "../../../common/disk/errors.ts";
import { otherStore } from "../../net/connect/handshake.ts";
import type { Standing } from "../../net/connect/standing.ts";
import type { Clock } from "../../replica/ports.ts";
import type { ServerConfig } from "../config/schema.ts";

/** Members call within seconds. A later caller must not stop a cluster that has been in use. */
export const NEW_CLUSTER_MS = 30_000;

export function watchWrongStarts(
  standing: Standing,
  { cluster, server }: Pick<ServerConfig, "cluster" | "server">,
  clock: Clock,
  fail: (why: Error) => void,
): Standing {
  const isNew = [...standing.opened.values()].every(({ term }) => term === 0);
  const startedAtMs = clock.nowMs();
  let hasMetPeer = false;
  return {
    ...standing,
    onRemembered: (peer) => {
      hasMetPeer = true;
      standing.onRemembered(peer);
    },
    onRefusal: (peer, refusal) => {
      standing.onRefusal?.(peer, refusal);
      if (refusal.reason !== "runsElsewhere") return;
      // The server that is in service at its recorded address is the original.
      const own = standing.servers()?.servers.find(({ serverId }) => serverId === server.id);
      if (hasMetPeer && own?.peerAddress === standing.peerAddress) return;
      const what = `${refusal.details}, on the same store as in ${server.dataDir}`;
      fail(new StorageError("copied", { dir: server.dataDir, what }));
    },
    onDisplaced: (peer) => {
      if (!isNew) return;
      standing.onDisplaced?.(peer);
      // A sole founder needs nobody's consent, so it has founded a cluster by now.
      if (cluster.servers.length > 1 || clock.nowMs() - startedAtMs >= NEW_CLUSTER_MS) return;
      standing.onDisowned(`server ${peer} says: ${otherStore(server.id).details}`);
    },
  };
}
