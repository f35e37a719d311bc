// `cadastre dev --restore`: fills the folder of a development cluster from a backup. The cluster
// is a trial with a new id, unless the operator states that the old one is dead.
import { randomBytes } from "node:crypto";
import path from "node:path";
import { checkRestore, restoreBackup, verifyBackup } from "../../../directory/backup/restore.ts";
import type { ServerId } from "../../../common/base/brands.ts";
import { TRIAL_ID_PREFIX } from "../../../common/base/trial-cluster.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import {
  choicesOf,
  datalessText,
  grantsText,
  type RestoreFlags,
} from "../backup/restore-options.ts";
import { CliError } from "../../messages/failure.ts";
import { emptyFolder, type Marker, readMarker, settleMarker } from "./folder.ts";
import { checkPortsFree, serverAddresses } from "./ports.ts";
import type { Voice } from "./voice.ts";

export interface DevRestore extends RestoreFlags {
  readonly file: string;
}

/** With --fresh, the old data is deleted only after the backup has been found sound. */
export async function restoreFolder(
  folder: string,
  options: Parameters<typeof settleMarker>[1] & { readonly fresh: boolean },
  restore: DevRestore,
  voice: Voice,
): Promise<Marker> {
  if (!options.fresh && readMarker(folder) !== undefined) {
    throw new CliError({
      message: `${folder} already holds a cluster`,
      remedy: "give another --data-dir, or add --fresh to delete its data",
    });
  }
  const backup = await verifyBackup(restore.file);
  const choices = choicesOf(restore);
  const clusterId = choices.isOldClusterDead
    ? backup.header.clusterId
    : TRIAL_ID_PREFIX + randomBytes(10).toString("hex");
  checkRestore(backup, { ...choices, clusterId });
  const shards = backup.image.shards.length;
  if (shards !== (options.shards ?? shards)) {
    throw new CliError({
      message: `the backup is of a cluster with --shards ${shards}, not ${options.shards}`,
      remedy: "omit --shards",
    });
  }
  emptyFolder(folder);
  try {
    const marker = settleMarker(folder, { ...options, shards, clusterId });
    await checkPortsFree(serverAddresses(marker));
    const servers = serverAddresses(marker).map(({ grpc, http, id, peer }) => {
      return { serverId: id as ServerId, grpcAddress: grpc, peerAddress: peer, httpAddress: http };
    });
    const { datalessIds, generation } = await restoreBackup(backup, {
      ...choices,
      clusterId: marker.clusterId,
      name: marker.name,
      servers,
      targets: servers.map(({ serverId }) => ({
        serverId,
        dataDir: path.join(folder, `s${serverId}`),
      })),
      timers: systemTimers,
    });
    const words = `restored ${restore.file} as generation ${generation}. ${grantsText(restore)}`;
    voice.say("restored", words + datalessText(datalessIds), { file: restore.file, generation });
    return marker;
  } catch (error) {
    // A marker beside half a restore would let the next start make an empty cluster.
    emptyFolder(folder);
    throw error;
  }
}
