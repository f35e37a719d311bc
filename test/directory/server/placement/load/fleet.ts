// Whole servers and real storage nodes, with traffic.
import type { JoinOptions } from "../../../../../src/library/node/join-options.ts";
import { MemoryStore } from "../../../../../src/testing/index.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { Traffic } from "../../../../kit/virtual/traffic.ts";

export const TIMEOUT_MS = 120_000;

export async function fleetOf(
  ids: string,
  more: (id: string) => Partial<JoinOptions> = () => ({}),
) {
  const placed = new VirtualNodes();
  for (const id of ids) await placed.join(id, more(id));
  const traffic = new Traffic(placed);
  const status = (keyspace = "kv") => placed.run(placed.client.keyspaces.getBalancer({ keyspace }));
  return { placed, traffic, status };
}

export const withMover = () => ({ mover: new MemoryStore() });
