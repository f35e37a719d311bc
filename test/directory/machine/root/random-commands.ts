/** Random commands for the root, in all their kinds, of which many are refused. */

import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import type { Prng } from "../../../../src/common/base/prng.ts";
import { REMOVAL_STEPS } from "../../../../src/directory/machine/root/servers.ts";
import type { RootCommand } from "../../../../src/directory/machine/root/commands.ts";
import { CLUSTER, SETTINGS } from "./harness.ts";

export function randomCommand(prng: Prng): RootCommand {
  const roll = prng.nextInteger(0, 12);
  if (roll > 9) return randomServerCommand(prng);
  if (roll < 2) return { kind: "initCluster", cluster: CLUSTER };
  if (roll < 5) {
    const settings = { ...SETTINGS, name: prng.pick(["a", "b", "c", "d", "e", "f", "g"]) };
    return { kind: "createKeyspace", settings, group: prng.nextInteger(1, 3) as GroupId };
  }
  const keyspaceId = prng.nextInteger(1, 6);
  if (roll < 6) return { kind: "markKeyspaceReady", keyspaceId };
  if (roll < 7) {
    const leaseDurationMs = prng.pick([3_000, 10_000]);
    return { kind: "updateKeyspace", keyspaceId, leaseDurationMs, renewIntervalMs: 1_000 };
  }
  const nodeId = prng.pick(["n1", "n2", "n3"]);
  return {
    kind: "registerNode",
    nodeId,
    dataUuid: prng.chance(0.8) ? nodeId : "other",
    start: prng.chance(0.9)
      ? { bootId: "b", lockFile: "1:2", startCount: prng.nextInteger(1, 4) }
      : undefined,
    addresses: [`${nodeId}:${prng.nextInteger(1, 3)}`],
    zone: prng.pick(["", "z"]),
    labels: [],
    capacity: prng.nextInteger(0, 3),
  };
}

function randomServerCommand(prng: Prng): RootCommand {
  const serverId = prng.nextInteger(1, 9) as ServerId;
  const storeUuid = prng.pick(["", "s1", "s2"]);
  if (prng.chance(0.1)) return { kind: "recordStore", serverId, storeUuid };
  const step = prng.pick(REMOVAL_STEPS);
  if (prng.chance(0.3)) return { kind: "removeServer", serverId, step };
  const [grpcAddress, peerAddress, httpAddress] = ["g", "p", "h"].map(
    (name) => `${name}:${prng.nextInteger(1, 2)}`,
  ) as [string, string, string];
  const server = { serverId, grpcAddress, peerAddress, httpAddress };
  return { kind: "addServer", server, storeUuid };
}
