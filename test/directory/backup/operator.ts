// What an operator does and sees around a restore of a virtual cluster.
import { bytesToUtf8 } from "../../../src/common/base/bytes.ts";
import type { GroupId } from "../../../src/common/base/brands.ts";
import type { RestoreStatus } from "../../../src/common/wire/api.ts";
import type { VirtualClusterOptions } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

export const STOPPED = { ownersStopped: true };

export function status(placed: VirtualNodes): Promise<RestoreStatus> {
  return placed.run(placed.client.cluster.getRestoreStatus({}));
}

export async function expected(placed: VirtualNodes, at = 0) {
  const { descriptorRevision, epoch, rangeId } = there((await placed.ranges())[at]).descriptor;
  return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
}

export async function grantRequest(placed: VirtualNodes, nodeId: string, at = 0) {
  return {
    group: there((await placed.ranges())[at]).descriptor.group,
    onlyUnowned: false,
    items: [{ ...(await expected(placed, at)), nodeId, incarnation: undefined }],
  };
}

export async function whyNotGranted(placed: VirtualNodes, nodeId: string): Promise<string> {
  const request = await grantRequest(placed, nodeId);
  return (await placed.error(placed.client.ownership.grant(request))).message;
}

/** The node comes to hold the range's data, as after a move. */
export async function give(placed: VirtualNodes, at: number, nodeId: string): Promise<void> {
  const { owner, rangeId } = there((await placed.ranges())[at]).descriptor;
  if (owner) await placed.run(there(placed.nodes.get(owner.nodeId)).seat.release([rangeId]));
  const request = await grantRequest(placed, nodeId, at);
  await placed.run(placed.client.ownership.grant({ ...request, reOnboard: true }));
  await placed.pass(500);
}

/** Keyspace "kv" with local data, placed by hand, and its one range on node a. */
export async function localOnA(options: VirtualClusterOptions = {}): Promise<VirtualNodes> {
  const placed = new VirtualNodes(options);
  for (const id of ["a", "b"]) await placed.join(id);
  await placed.create({ data: "local", partitions: undefined, kind: "range", placement: "manual" });
  await give(placed, 0, "a");
  return placed;
}

export async function makeAutomatic(placed: VirtualNodes): Promise<void> {
  // Without a read after a restore, the request id would be from before it (law 5).
  await placed.run(placed.client.keyspaces.listKeyspaces({}));
  await placed.run(placed.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
}

export async function owners(placed: VirtualNodes): Promise<string[]> {
  return (await placed.ranges()).map(({ descriptor: { owner, span } }) => {
    return `${bytesToUtf8(span.startKey)}:${owner?.nodeId ?? "-"}`;
  });
}

/** Hands the ranges of "kv" from this position on to a new shard, and waits for the end. */
export async function splitShard(placed: VirtualNodes, at: number): Promise<GroupId> {
  const { keyspaces } = placed.client;
  const key = there((await placed.ranges())[at]).descriptor.span.startKey;
  const { group } = await placed.run(keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
  do await placed.pass(500);
  while ((await placed.run(keyspaces.listShards({}))).split !== undefined);
  return group;
}
