/**
 * Opens a node's data directory, and makes sure that the cluster is the one that its data belongs
 * to. A trial restore and another lineage are noticed before the store is changed, even if the
 * marks are kept elsewhere.
 */

import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { keyspacesByName } from "../client/shards/keyspace-list.ts";
import { despiteLoad, untilAvailable } from "../client/until-available.ts";
import { untilAdmitted } from "../fence/lineage/admission.ts";
import { NodeLineage } from "../fence/lineage/node-lineage.ts";
import { namedKeyspaces } from "../fence/served-keyspaces.ts";
import type { NodeData } from "../fence/stores/node-data.ts";
import type { Host } from "../host/host.ts";
import { lineageStoreOf } from "../replication/store/store-lineage.ts";
import { checkNoOtherData } from "./implied-keyspace.ts";
import { checkCanReplicate, dataDirOf, type JoinOptions, neededKeyspaces } from "./join-options.ts";

type Records = ReadonlyMap<string, KeyspaceRecord>;

export interface OwnData {
  readonly data: NodeData;
  /** undefined: the directory cannot record one. */
  readonly lineage: NodeLineage | undefined;
  readonly records: Records;
}

export async function openOwnData(
  host: Host,
  options: JoinOptions,
  { implied, isWorker }: { readonly implied: string | undefined; readonly isWorker: boolean },
): Promise<OwnData> {
  const { client, clock, closing, timers } = host;
  const world = { ...options, client, clock, closing, timers };
  let records = await readKeyspaces(host, options);
  // An empty cluster lacks the node's keyspaces too, and the advice to create them would mislead.
  const lacksKeyspace = namedKeyspaces(options.keyspaces).some((name) => !records.has(name));
  const mayBeOther = lacksKeyspace ? options.dataDir : undefined;
  const data = await host.openNodeData(mayBeOther ?? dataDirOf(options, records, isWorker));
  try {
    if (client.clusterId) await data.enterCluster?.(client.clusterId);
    const lineage = await lineageOf(host, options, data);
    if (lineage !== undefined && (await untilAdmitted(lineage, world))) {
      if (client.clusterId) await data.enterCluster?.(client.clusterId);
      records = await readKeyspaces(host, options);
    }
    dataDirOf(options, records, isWorker);
    checkCanReplicate(options, records);
    if (implied !== undefined) {
      const store = await lineageStoreOf(options.mover, data);
      const epochs = options.epochs ?? data;
      const read = (names: readonly string[]): Promise<Records> =>
        readKeyspaces(host, options, names);
      await checkNoOtherData(options.id, implied, { epochs, read, store });
    }
    return { data, lineage, records };
  } catch (error) {
    await data.close();
    throw error;
  }
}

async function lineageOf(
  { client }: Host,
  options: JoinOptions,
  data: NodeData,
): Promise<NodeLineage | undefined> {
  const { dataUuid, lineage: memory } = data;
  if (memory === undefined) return undefined;
  const store = await lineageStoreOf(options.mover, data);
  const epochs = options.epochs ?? data;
  const { id: nodeId, keyspaces } = options;
  return new NodeLineage({ client, nodeId, keyspaces, dataUuid, memory, epochs, store });
}

function readKeyspaces(
  { client, timers }: Host,
  options: JoinOptions,
  names = neededKeyspaces(options),
): Promise<Records> {
  const { signal, wait } = options;
  const read = (): Promise<Records> =>
    despiteLoad(() => keyspacesByName(client, { names, signal }), { signal, timers, wait });
  return untilAvailable(read, { ...options, timers });
}
