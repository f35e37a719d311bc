/** The last step of a recorder of replicated data. */

import { cpSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Client } from "../../../src/library/client/index.ts";
import { isAlive } from "../../kit/processes/child.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import type { DevCluster } from "../dev-cluster.ts";
import { isData, toJson } from "../stored-contents.ts";
import { clusterContents } from "./contents.ts";
import { NODE_IDS, type ReplicatedNodes } from "./nodes.ts";

interface Recording {
  readonly client: Client;
  readonly cluster: DevCluster;
  readonly nodes: ReplicatedNodes;
  /** Holds the directories of the server and the nodes. */
  readonly folder: string;
}

/** Kills every process, and replaces `target` with their data. `written` goes to expected.json. */
export async function killAndSave(
  { client, cluster, folder, nodes }: Recording,
  target: string,
  written: object,
): Promise<void> {
  await Promise.all(NODE_IDS.map((id) => nodes.stop(id, "SIGKILL")));
  // Once the leases have ended, the contents no longer depend on when a test reads them.
  const hasNoSession = async (): Promise<boolean> =>
    (await client.directory.listNodes({})).nodes.every(({ sessionOpen }) => !sessionOpen);
  // From 0.7.0 on, a shard keeps the leases of a silent fleet for a minute (law 59).
  await until(hasNoSession, "all sessions have ended", 2 * WAIT_MS);
  await nodes.untilEach("all leases have ended", ({ owner }) => owner === undefined);
  const expected = { directory: await clusterContents(client), ...written };
  const pids = [...cluster.file.servers, cluster.launcher].map(({ pid }) => pid);
  for (const pid of pids) process.kill(pid, "SIGKILL");
  await until(() => !pids.some(isAlive), "the server has ended");
  rmSync(target, { recursive: true, force: true });
  cpSync(folder, target, { recursive: true, filter: isData });
  writeFileSync(path.join(target, "expected.json"), `${toJson(expected)}\n`);
}
