/** Calls straight to the services of a virtual cluster's servers, without a client. */

import type { GroupId, Revision, ServerId } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { partitionBounds } from "../../../src/common/keys/partitions.ts";
import type {
  CreateKeyspaceRequest,
  GrantAnswer,
  GrantItem,
  GrantRequest,
  HashFunction,
  ListRangesAnswer,
  ListRangesRequest,
  Owner,
  RangeRecord,
  RegisterRequest,
  RequestId,
} from "../../../src/common/wire/api.ts";
import { firstRequestId, grantItem, registration } from "../values.ts";
import {
  ROOT,
  SHARD,
  SHORT_LEASES,
  VirtualCluster,
  type VirtualClusterOptions,
  WAIT,
} from "./cluster.ts";

export { grantItem };

export const LINEARIZABLE = { kind: "linearizable" } as const;
export const LOCAL = { kind: "local" } as const;

export const SETTINGS = {
  ...SHORT_LEASES,
  leaseDurationMs: 6_000,
  renewIntervalMs: 2_000,
} as const;

let clients = 0;

/** A request id of a client of its own. */
export function freshId(more: Partial<RequestId> = {}): RequestId {
  return { ...firstRequestId(`c${++clients}`), ...more };
}

/** A running cluster with one keyspace, cut at these keys. */
export async function clusterWith(
  splitKeys: readonly string[] = [],
  options: VirtualClusterOptions = {},
): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(options);
  await cluster.until(() =>
    cluster.runningIds.every((id) => cluster.core(id).groups.rootState.version > 1),
  );
  await addKeyspace(cluster, "demo", splitKeys);
  return cluster;
}

export async function addKeyspace(
  cluster: VirtualCluster,
  name: string,
  splitKeys: readonly string[] = [],
  more: Partial<Pick<CreateKeyspaceRequest, "dataKind">> = {},
): Promise<void> {
  const { keyspaces } = cluster.at(await cluster.leader(SHARD));
  const create = { requestId: freshId(), name, ...SETTINGS, ...more };
  await cluster.answer(keyspaces.createKeyspace(create, WAIT));
  if (splitKeys.length === 0) return;
  const define = { requestId: freshId(), keyspace: name, splitKeys: splitKeys.map(utf8ToBytes) };
  await cluster.answer(keyspaces.defineRanges(define, WAIT));
}

/** It has 16 equal ranges. */
export async function addHashKeyspace(
  cluster: VirtualCluster,
  name: string,
  hashFunction: HashFunction,
): Promise<void> {
  const { keyspaces } = cluster.at(await cluster.leader(SHARD));
  const create = { ...SETTINGS, requestId: freshId(), name, kind: "hash", hashFunction } as const;
  await cluster.answer(keyspaces.createKeyspace(create, WAIT));
  const splitKeys = partitionBounds(hashFunction, 16);
  const define = { requestId: freshId(), keyspace: name, splitKeys };
  await cluster.answer(keyspaces.defineRanges(define, WAIT));
}

/** Servers other than these. */
export function others(cluster: VirtualCluster, ...ids: readonly ServerId[]): ServerId[] {
  return cluster.runningIds.filter((id) => !ids.includes(id));
}

/** A server that leads neither group, and one that leads the shard. */
export async function followerAndLeader(
  cluster: VirtualCluster,
): Promise<{ readonly follower: ServerId; readonly leader: ServerId }> {
  const leader = await cluster.leader(SHARD);
  const [first] = others(cluster, leader, await cluster.leader(ROOT));
  if (first === undefined) throw new Error("three servers have a follower of both groups");
  return { follower: first, leader };
}

/** The cluster of `clusterWith`, beside the servers of `followerAndLeader`. */
export async function electedCluster(...given: Parameters<typeof clusterWith>) {
  const cluster = await clusterWith(...given);
  return { cluster, ...(await followerAndLeader(cluster)) };
}

export function registerRequest(nodeId: string): RegisterRequest {
  return { ...registration(nodeId), requestId: freshId(), start: undefined };
}

export async function register(
  cluster: VirtualCluster,
  at: ServerId,
  nodeId: string,
  more: Partial<RegisterRequest> = {},
): Promise<Owner> {
  const request = { ...registerRequest(nodeId), ...more };
  const answer = await cluster.answer(cluster.at(at).ownership.register(request, WAIT));
  return { nodeId, incarnation: answer.incarnation };
}

/** Registers a storage node and opens its session. */
export async function join(cluster: VirtualCluster, at: ServerId, nodeId: string): Promise<Owner> {
  const owner = await register(cluster, at, nodeId);
  const open = cluster.at(at).ownership.openSession({ owner, group: SHARD }, WAIT);
  await cluster.answer(open);
  return owner;
}

export function listRequest(more: Partial<ListRangesRequest> = {}): ListRangesRequest {
  return {
    keyspace: "demo",
    span: WHOLE_SPAN,
    nodeId: undefined,
    unownedOnly: false,
    pageSize: 0,
    pageToken: "",
    read: LINEARIZABLE,
    ...more,
  };
}

export function list(
  cluster: VirtualCluster,
  at: ServerId,
  more: Partial<ListRangesRequest> = {},
): Promise<ListRangesAnswer> {
  const { directory } = cluster.at(at);
  return cluster.answer(directory.listRanges(listRequest(more), WAIT));
}

/** All ranges, from as many pages as it takes. */
export async function ranges(cluster: VirtualCluster, at: ServerId): Promise<RangeRecord[]> {
  const records: RangeRecord[] = [];
  let pageToken = "";
  do {
    const page = await list(cluster, at, { pageToken });
    records.push(...page.ranges);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return records;
}

/** A plain grant of these, under a request id of its own. */
export function grantOf(items: readonly GrantItem[]): GrantRequest {
  const manner = { onlyUnowned: false, handOver: false, nowWhy: undefined, reOnboard: false };
  return { requestId: freshId(), group: SHARD, items, ...manner };
}

/** Grants the ranges at these positions of the key order, as they stand now. */
export async function grant(
  cluster: VirtualCluster,
  at: ServerId,
  positions: readonly number[],
  owner: { readonly nodeId: string },
): Promise<GrantAnswer> {
  const known = await ranges(cluster, at);
  const items = positions.map((position) => {
    const record = known[position];
    if (record === undefined) throw new Error(`there is no range ${position}`);
    return grantItem(record.descriptor, owner);
  });
  return cluster.answer(cluster.at(at).ownership.grant(grantOf(items), WAIT));
}

export function revisionAt(cluster: VirtualCluster, id: ServerId, group: GroupId): Revision {
  const { groups } = cluster.core(id);
  if (group === ROOT) return groups.rootState.revision;
  const shard = groups.shards.get(group);
  if (shard === undefined) throw new Error(`there is no group ${group}`);
  return shard.state.revision;
}

/** Ascending spans that leave no key out: -inf to +inf. */
export function tiles(records: readonly Pick<RangeRecord, "descriptor">[]): boolean {
  let next: Uint8Array | undefined = new Uint8Array(0);
  for (const { descriptor } of records) {
    const { startKey, endKey } = descriptor.span;
    if (next === undefined || Buffer.compare(startKey, next) !== 0) return false;
    next = endKey;
  }
  return next === undefined && records.length > 0;
}
