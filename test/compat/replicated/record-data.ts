/**
 * Writes test/compat/replicated/data with release 0.2.0: a server whose shard has split, three demo
 * nodes that have each owned every range, and a backup from before the last hand-over. The
 * directories are as SIGKILL leaves them. The committed data must keep opening, so run this only to
 * cover more, never to make a failing test pass:
 *
 *     node --import ./test/typescript.mjs test/compat/replicated/record-data.ts
 */

import path from "node:path";
import { libraryOf, releasedBuild } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { DevCluster } from "../dev-cluster.ts";
import { KEYS } from "../stored-contents.ts";
import { BASE_PORT, DATA, type Expected, ONE_SERVER } from "./contents.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "./nodes.ts";
import { killAndSave } from "./recording.ts";

const build = await releasedBuild("0.2.0");
const { connect, DemoClient, NodeStubs } = libraryOf(build);
const folder = freshFolder();
const cluster = await DevCluster.start(build, path.join(folder, "dev"), BASE_PORT, ONE_SERVER);
const client = connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
const nodes = new ReplicatedNodes(client, cluster.endpoints, folder);
const stubs = new NodeStubs();

try {
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, build)));
  await cluster.must(`keyspace create ${KEYSPACE} --split-at g,m,t --placement auto --replicas 3`);
  await nodes.untilCopied();
  await cluster.must("balancer pause --for 1h");
  const written = await writeHistory();
  await killAndSave({ client, cluster, folder, nodes }, DATA, written);
} finally {
  stubs.close();
  client.close();
  await cleanUp();
}

/** In each round, the new owner of each range overwrites one key and adds another. */
async function writeHistory(): Promise<Omit<Expected, "directory">> {
  const routes = await client.routes({ keyspace: KEYSPACE });
  const values: Record<string, string> = {};
  const put = (clientId: string, key: string, value: string) => {
    values[key] = value;
    return new DemoClient({ routes, nodes: stubs, clientId }).put(
      Buffer.from(key),
      Buffer.from(value),
    );
  };
  const round = async (name: string, owners: readonly string[]): Promise<void> => {
    await nodes.handOver(owners);
    for (const key of KEYS.flatMap((one) => [one, `${one}-${name}`])) {
      await put(`${name}-${key}`, key, `${key} in the ${name} round`);
    }
  };
  await round("first", ["a"]);
  await round("second", ["b"]);
  await cluster.must(`shard split --keyspace ${KEYSPACE} --at m --yes --wait`);
  await round("third", ["c"]);
  await cluster.must("backup save", path.join(folder, "cluster.backup"));
  await round("fourth", NODE_IDS);
  const [clientId, key] = ["once", "quince"];
  const { value } = await put(clientId, key, "written once");
  return { values, receipt: { clientId, key, epoch: value.epoch } };
}
