// `cadastre backup verify`, `backup restore` and `cluster rebuild`. They work on files alone, and
// none talks to a server.
import path from "node:path";
import { emptyImage } from "../../../directory/backup/rebuild.ts";
import { restoreBackup, restoreImage, verifyBackup } from "../../../directory/backup/restore.ts";
import { expectedLineage } from "../../../directory/machine/root/lineage.ts";
import { shardGroups } from "../../../directory/server/process/data-store.ts";
import { generationOf, type ServerId } from "../../../common/base/brands.ts";
import { ClusterServers } from "../../../directory/server/groups/cluster-servers.ts";
import type { ServerConfig } from "../../../directory/server/config/schema.ts";
import { NodeFileStore } from "../../../common/disk/node-files.ts";
import { writeClusterName } from "../../../directory/server/process/stored-identity.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import type { CliContext } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { countText } from "../../render/table.ts";
import { headerJson } from "./describe.ts";
import { choicesOf, datalessText, grantsText, type RestoreFlags } from "./restore-options.ts";
import { sourceOf, STANDARD_STREAM } from "./streams.ts";

export async function verify(context: CliContext, name: string): Promise<void> {
  const source = sourceOf(context, name);
  const file = typeof source === "string" ? source : name;
  const { header, image, sha256 } = await verifyBackup(source);
  const keyspaceCount = image.root.state.keyspaces.size;
  const nodeCount = image.root.state.nodes.size;
  const rangeCount = image.shards
    .flatMap(({ state }) => state.keyspaces.toValues())
    .reduce((sum, { ranges }) => sum + ranges.size, 0);
  const dataLineage = expectedLineage(image.root.state) ?? null;
  const counts = { keyspaceCount, rangeCount, nodeCount };
  context.print({
    json: () => ({ file, sha256, ...headerJson(header), ...counts, dataLineage }),
    text: () =>
      [
        `${name === STANDARD_STREAM ? "The input" : name} is a sound backup.`,
        `Cluster:     ${header.clusterName} (${header.clusterId})`,
        `Lineage:     ${dataLineage ?? "none"}`,
        `Generation:  ${generationOf(image.root.revision)}`,
        `Taken:       ${new Date(header.createdAtMs).toISOString()}`,
        `By server:   ${header.serverId}, version ${header.productVersion}`,
        `Keyspaces:   ${keyspaceCount}, with ${countText(rangeCount, "range")}`,
        `Nodes:       ${nodeCount}`,
        `SHA-256:     ${sha256}`,
      ].join("\n"),
  });
}

export async function restore(
  context: CliContext,
  name: string,
  config: ServerConfig,
  flags: RestoreFlags,
): Promise<void> {
  const { cluster, server } = config;
  refuseJoining(config);
  const backup = await verifyBackup(sourceOf(context, name));
  const dataDir = path.resolve(context.cwd, server.dataDir);
  // Once its list has changed, a cluster's own configuration no longer derives its id.
  const keepsId = flags.oldClusterDead === true && !cluster.isIdGiven;
  const clusterId = keepsId ? backup.header.clusterId : cluster.id;
  const { datalessIds, generation, lineage } = await restoreBackup(backup, {
    ...choicesOf(flags),
    clusterId,
    name: cluster.name,
    servers: new ClusterServers(config).configured,
    targets: [{ serverId: server.id as ServerId, dataDir }],
    timers: systemTimers,
  });
  await writeClusterName(new NodeFileStore(dataDir), { id: clusterId, name: cluster.name });
  const next =
    cluster.servers.length === 1
      ? "Start the server."
      : `Restore every other server alike (each must print this checksum: ${lineage}), ` +
        "and start them all.";
  context.print({
    json: () => ({ serverId: server.id, dataDir, clusterId, generation, lineage }),
    text: () =>
      `Restored server ${server.id} into ${dataDir}: cluster ${clusterId}, generation ` +
      `${generation}.\n${next}\n${grantsText(flags)}${datalessText(datalessIds)}`,
  });
}

export async function rebuild(
  context: CliContext,
  config: ServerConfig,
  flags: RestoreFlags,
): Promise<void> {
  const { cluster, server } = config;
  refuseJoining(config);
  const choices = choicesOf(flags);
  if (choices.waitForNodes.length === 0) {
    throw usageError(
      "no storage node was named",
      "give --wait-for-node ID for every node with local data; `cadastre status` lists those " +
        "that call an empty cluster",
    );
  }
  const dataDir = path.resolve(context.cwd, server.dataDir);
  const servers = new ClusterServers(config).configured;
  const identity = { clusterId: cluster.id, name: cluster.name, servers };
  const image = emptyImage({ ...identity, shardGroups: shardGroups(config) });
  const targets = [{ serverId: server.id as ServerId, dataDir }];
  const options = { ...choices, ...identity, targets, timers: systemTimers };
  const { generation, lineage } = await restoreImage(image, options);
  await writeClusterName(new NodeFileStore(dataDir), { id: cluster.id, name: cluster.name });
  const start =
    servers.length === 1
      ? "Start the server."
      : `Prepare every other server alike (each must print this checksum: ${lineage}), ` +
        "and start them all.";
  context.print({
    json: () => ({ serverId: server.id, dataDir, clusterId: cluster.id, generation, lineage }),
    text: () =>
      `Prepared server ${server.id} in ${dataDir}: cluster ${cluster.id}, generation ` +
      `${generation}.\n${start}\nThen create each keyspace with its former name, kind and hash ` +
      "function, and restart the storage nodes.\nThen check your data, and run `cadastre " +
      `backup resume --accept-data-loss\`, so that new keyspaces can start.\n${grantsText(flags)}`,
  });
}

function refuseJoining({ cluster }: ServerConfig): void {
  if (!cluster.join) return;
  throw usageError(
    "a server with cluster.join cannot be restored",
    "list all servers of the new cluster in cluster.servers, and restore each of them",
  );
}
