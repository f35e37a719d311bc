/** A hash keyspace of 16 equal ranges on a virtual cluster. */

import { partitionBounds } from "../../../src/keys/partitions.ts";
import type { HashFunction } from "../../../src/wire/api.ts";
import { SHARD, type VirtualCluster } from "../../sim/virtual-cluster.ts";
import { freshId, services, SETTINGS, WAIT } from "./harness.ts";

export async function addHashKeyspace(
  cluster: VirtualCluster,
  name: string,
  hashFunction: HashFunction,
): Promise<void> {
  const { keyspaces } = services(cluster, await cluster.leader(SHARD));
  const create = { ...SETTINGS, requestId: freshId(), name, kind: "hash", hashFunction } as const;
  await cluster.answer(keyspaces.createKeyspace(create, WAIT));
  const splitKeys = partitionBounds(hashFunction, 16);
  const define = { requestId: freshId(), keyspace: name, splitKeys };
  await cluster.answer(keyspaces.defineRanges(define, WAIT));
}
