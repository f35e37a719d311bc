/**
 * This server's lineage (backup/lineage.ts), as its peer port uses it. A restore writes it into the
 * data directory, and a server that joins later learns it from the first server that calls.
 */

import { readLineage, writeLineage } from "../../backup/data-dir.ts";
import { generationOfLineage, lineageIn, peerClusterId } from "../../backup/lineage.ts";
import type { Lineage } from "../../net/connect/handshake.ts";
import type { Logger } from "../../replica/ports.ts";
import type { ServerConfig } from "../config/schema.ts";
import type { Participation } from "./participation.ts";

export async function peerLineage(
  { cluster: { id: clusterId }, server: { dataDir } }: ServerConfig,
  participation: Participation,
  logger: Logger,
): Promise<Lineage> {
  const isUnattached = (): boolean => participation.abstention?.reason === "notAdded";
  let own = await readLineage(dataDir);
  let isAdopting = false;
  return {
    clusterId: () => peerClusterId(clusterId, own),
    isEarlier: (peerId) => {
      const theirs = lineageIn(peerId, clusterId);
      return theirs !== undefined && generationOfLineage(theirs) < generationOfLineage(own);
    },
    // This call is still rejected. The next one finds the lineage on disk.
    onCalledBy: (peerId) => {
      const theirs = lineageIn(peerId, clusterId) ?? "";
      if (theirs === "" || own !== "" || isAdopting || !isUnattached()) return;
      isAdopting = true;
      void writeLineage(dataDir, theirs)
        .then(() => (own = theirs))
        .catch((error: unknown) => logger.error("generationNotWritten", { error }))
        .finally(() => (isAdopting = false));
    },
  };
}
