/**
 * A server comes back with less than it promised (law 30, decision 0012): its data directory is
 * empty, or its log store is an older image. It must say so and take no part, and runs on until an
 * operator has replaced it. That is a change of members, so no two stores are lost at a time.
 *
 * A whole data directory is never put back: only peers that have not restarted could tell.
 */

import { cp, readdir, rm } from "node:fs/promises";
import path from "node:path";
import { readAcknowledged } from "../../../src/directory/storage/log/acknowledged-file.ts";
import { raftDirOf } from "../../../src/directory/storage/data-dir.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import { comesTrue, delay } from "../../kit/processes/waiting.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { ChaosServer } from "../chaos-server.ts";
import { type Disturbance, drawServer, operated } from "../faults/disturbance.ts";

interface Loss {
  /** What the server may give as the reason why it takes no part. */
  readonly reasons: readonly string[];
  /** Answers what to do to its files while it is down; undefined: it has nothing to lose. */
  readonly prepare: (server: ChaosServer) => Promise<(() => Promise<void>) | undefined>;
}

interface Status {
  readonly abstention: { readonly reason: string } | null;
}

/** For what takes a second or two, unless other faults hit the same server again and again. */
const PATIENCE_MS = 30_000;
const LOOK_MS = 200;
const TAKES_PART = "that it takes part";

export const STORE_WIPED: Disturbance = disturbanceOf("store-wiped", {
  reasons: ["notAdmitted", "notAdded", "disowned", "removed"],
  prepare: ({ dataDir }) => Promise.resolve(() => empty(dataDir)),
});

export const STORE_ROLLED_BACK: Disturbance = disturbanceOf("store-rolled-back", {
  reasons: ["regressed"],
  prepare: async (server) => {
    const [store, image] = [raftDirOf(server.dataDir), `${server.dataDir}.image`];
    await server.restart(() => copyOver({ from: store, to: image }));
    return (await promisesMore(server)) ? () => copyOver({ from: image, to: store }) : undefined;
  },
});

function disturbanceOf(name: string, loss: Loss): Disturbance {
  const inject: Disturbance["inject"] = async (field, prng) => {
    const { cluster, members } = field;
    const harm = (id: number): Promise<boolean> => lose(cluster, cluster.server(id), loss);
    return operated(await members.replaceHarmed(await drawServer(field, prng), harm, prng));
  };
  return { name, kind: "operation", needsSpare: true, inject };
}

/** Answers whether the store is lost, once its server has said what it makes of that. */
async function lose(cluster: ChaosCluster, server: ChaosServer, loss: Loss): Promise<boolean> {
  const { prepare, reasons } = loss;
  while (server.isAiling && !server.isRetired) await delay(LOOK_MS);
  server.ail();
  const harm = await prepare(server);
  if (harm === undefined) {
    server.recover();
    return false;
  }
  await server.restart(() => {
    server.ail(new RegExp(`"event":"quarantined","reason":"(${reasons.join("|")})"`));
    return harm();
  });
  const said = new Set<string>();
  void hearUntilRetired(cluster, server, (reason) => {
    const isWrong = !reasons.includes(reason) && !said.has(reason);
    if (isWrong) server.accuse(`has lost its store, and says ${reason}`);
    said.add(reason);
  });
  const hasSpoken = await comesTrue(() => said.size > 0, PATIENCE_MS);
  if (!hasSpoken) server.accuse(`has lost its store, and says nothing for ${PATIENCE_MS} ms`);
  return true;
}

async function hearUntilRetired(
  { processes }: ChaosCluster,
  server: ChaosServer,
  onReason: (reason: string) => void,
): Promise<void> {
  while (!server.isRetired) {
    const status = await processes.status<Status>(server.id);
    if (status !== undefined) onReason(status.abstention?.reason ?? TAKES_PART);
    await delay(LOOK_MS);
  }
}

/**
 * Whether the shard's second record gets ahead of the log that the server has just started with.
 * It has to change twice: the first time it may only catch up with that log.
 */
function promisesMore({ dataDir }: ChaosServer): Promise<boolean> {
  const files = new NodeFileStore(dataDir);
  const seen = new Set<string>();
  return comesTrue(async () => {
    const record = await readAcknowledged(files, dataDir);
    return seen.add(JSON.stringify(record?.slot.groups.at(-1))).size > 2;
  }, PATIENCE_MS);
}

async function empty(dir: string): Promise<void> {
  for (const name of await readdir(dir)) await rm(path.join(dir, name), { recursive: true });
}

async function copyOver({ from, to }: Record<"from" | "to", string>): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await cp(from, to, { recursive: true });
}
