/** What operators do to a cluster while it works; it ends by itself, and nothing is undone. */

import type { GroupId, ServerId } from "../../src/common/base/brands.ts";
import type { Prng } from "../../src/common/base/prng.ts";
import { grpcChannel } from "../../src/library/client/grpc/grpc-channel.ts";
import { delay } from "../kit/processes/waiting.ts";
import type { ChaosCluster } from "./chaos-cluster.ts";
import { type Disturbance, drawServer, operated } from "./faults/disturbance.ts";
import { STORE_ROLLED_BACK, STORE_WIPED } from "./host/lost-stores.ts";

const MOVE_MS = 2_000;
/** Under faults a move is often refused, or its end is not told: then another is tried. */
const TRIES_MS = 5_000;
const AGAIN_MS = 300;

/** Changes of members take turns in this order, two a round: so each round loses one store. */
export const OPERATIONS: readonly Disturbance[] = [
  {
    name: "leader-moved",
    kind: "operation",
    inject: async ({ cluster }, prng) => {
      const endMs = performance.now() + TRIES_MS;
      for (;;) {
        const what = await moveLeader(cluster, prng);
        if (what !== undefined || performance.now() > endMs) return operated(what);
        await delay(AGAIN_MS);
      }
    },
  },
  {
    name: "server-replaced",
    kind: "operation",
    needsSpare: true,
    inject: async (field, prng) =>
      operated(await field.members.replace(await drawServer(field, prng), prng)),
  },
  STORE_ROLLED_BACK,
  {
    name: "server-added-and-removed",
    kind: "operation",
    needsSpare: true,
    inject: async (field, prng) =>
      operated(await field.members.addAndRemove(await drawServer(field, prng), prng)),
  },
  STORE_WIPED,
];

/** Answers what was done, if the leader says that it was. */
async function moveLeader(cluster: ChaosCluster, prng: Prng): Promise<string | undefined> {
  const group = prng.pick([0, 1]) as GroupId;
  const to = prng.chance(0.5) ? (prng.pick(cluster.ids) as ServerId) : undefined;
  const leader = await cluster.processes.leaderOf(group);
  const address = cluster.processes.servers.find(({ id }) => id === leader)?.grpc;
  if (leader === undefined || address === undefined || leader === to) return undefined;
  const channel = grpcChannel(address);
  const request = { group, toServerId: to };
  const moved = await channel.services.cluster.transferLeader(request, { timeoutMs: MOVE_MS });
  channel.close();
  if (!moved.ok) return undefined;
  return `group ${group} from server ${leader} to server ${moved.value.leaderServerId}`;
}
