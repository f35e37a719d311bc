/**
 * Two wrong starts that a server can learn of only from its peers: on a copy of a data directory
 * whose original still runs, and alone on an empty directory although it is a member of a cluster.
 */

import { StorageError } from "../../../common/disk/errors.ts";
import { otherStore } from "../../net/connect/handshake.ts";
import type { Standing } from "../../net/connect/standing.ts";
import { DEFAULT_TUNING } from "../../net/tuning.ts";
import type { Clock } from "../../replica/ports.ts";
import type { ServerConfig } from "../config/schema.ts";

/** By then every peer has given up its stream to an original that was killed for a move. */
export const COPY_PROVEN_MS: number = 2 * DEFAULT_TUNING.silenceMsMax;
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
  const refusedSinceMs = new Map<number, number>();
  return {
    ...standing,
    onRemembered: (peer) => {
      refusedSinceMs.delete(peer);
      standing.onRemembered(peer);
    },
    onRefusal: (peer, refusal) => {
      standing.onRefusal(peer, refusal);
      if (refusal.reason !== "runsElsewhere") return;
      const sinceMs = refusedSinceMs.get(peer) ?? clock.nowMs();
      refusedSinceMs.set(peer, sinceMs);
      if (clock.nowMs() - sinceMs < COPY_PROVEN_MS) return;
      const what = `${server.dataDir} is a copy, since ${refusal.details}`;
      fail(new StorageError("copied", { dir: server.dataDir, what }));
    },
    // A sole founder needs nobody's consent, so it has founded a cluster by now.
    onDisplaced: (peer) => {
      const isYoung = isNew && clock.nowMs() - startedAtMs < NEW_CLUSTER_MS;
      if (!isYoung || cluster.servers.length > 1) return;
      standing.onDisowned(`server ${peer} says: ${otherStore(server.id).details}`);
    },
  };
}
