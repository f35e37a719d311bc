// Counters behind `cadastre gateway` stay exact while their owners are killed under heavy writes.
// Callers repeat a request that got 502 or 503, with the same operation id and credentials.
import { randomBytes } from "node:crypto";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { type Cadastre, connect } from "../../../src/index.ts";
import {
  COUNTER_KEYS,
  counterNode,
  Counters,
  CREDENTIALS,
  newOperation,
  type Operation,
  type Send,
  startGateway,
  throughGateway,
} from "../../compat/counters/counters.ts";
import { TODAY } from "../../kit/processes/builds.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import type { NodeProgram } from "../../kit/processes/nodes.ts";
import { comesTrue, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { KEYSPACE, NODE_IDS, ReplicatedNodes } from "../../compat/replicated/nodes.ts";
import { AGED_FENCE_SQL } from "../../library/postgres/aged-fence.ts";
import { startPostgres } from "../../library/postgres/server.ts";

const MEBIBYTE = randomBytes(1 << 19).toString("hex");
/** Twice what the change log of `cadastre/level` holds. */
const OTHER_MEBIBYTES = 64;
const OTHER_WRITERS = 4;
const OTHER_KEYS = Array.from({ length: 100 }, (_, at) => `other${at}`);
const LONG = { timeout: 300_000 };

test("counters on three replicas of cadastre/level stay exact", LONG, async () => {
  expect(await faultsAfterKills(counterNode(), { replicas: 3, minInSync: 2 })).toEqual([]);
});

test("counters in PostgreSQL stay exact", LONG, async () => {
  const server = await startPostgres();
  onTestFinished(() => server.stop());
  const admin = new pg.Client(server.url);
  await admin.connect();
  await admin.query("CREATE TABLE kv (key text PRIMARY KEY, value text)");
  await admin.query(AGED_FENCE_SQL);
  await admin.end();
  const terms = { data: "shared", leaseMs: 5_000 } as const;
  expect(await faultsAfterKills(counterNode(server.url), terms)).toEqual([]);
});

async function faultsAfterKills(
  program: NodeProgram,
  terms: NonNullable<Parameters<Cadastre["ensureKeyspace"]>[1]>,
): Promise<string[]> {
  const cluster = await RealCluster.start(1);
  const cadastre = connect(cluster.endpoints);
  const counters = new Counters();
  onTestFinished(async () => {
    await Promise.allSettled([counters.stop(), cadastre.close(), cleanUp()]);
  });
  const nodes = new ReplicatedNodes(cadastre.client, cluster.endpoints, freshFolder(), program);
  await Promise.all(NODE_IDS.map((id) => nodes.start(id, TODAY)));
  await cadastre.ensureKeyspace(KEYSPACE, { partitions: 6, ...terms });
  const routes = await cadastre.routes(KEYSPACE);
  const url = await startGateway(cluster.verbs);
  const send = throughGateway(url);
  counters.startWriters(send, 10);

  for (const key of COUNTER_KEYS.slice(0, 2)) {
    await Promise.all(nodes.ended().map((id) => nodes.start(id, TODAY)));
    if (terms.replicas !== undefined) await nodes.untilCopied();
    await counters.incrementEach(send);
    const unanswered = newOperation(key);
    await until(() => killOwner(url, unanswered, nodes), "the owner has died", WAIT_MS);
    const isServed = (other: string) => !nodes.ended().includes(routes.peek(other)?.nodeId ?? "");
    await writeOthers(send, [...OTHER_KEYS.filter(isServed), ...OTHER_KEYS]);
    // The other callers repeat at once. This one is sure to come after all the other writes.
    await counters.increment(send, unanswered);
  }
  return counters.faults(send);
}

/** Sends an increment whose owner commits it and then kills itself. False: no owner took it. */
async function killOwner(
  url: string,
  { key, operationId }: Operation,
  nodes: ReplicatedNodes,
): Promise<boolean> {
  const headers = { ...CREDENTIALS, "cadastre-operation": operationId, "x-die": "1" };
  const answer = await fetch(url + key, { method: "POST", headers });
  expect([502, 503], await answer.text()).toContain(answer.status);
  return comesTrue(() => nodes.ended().length > 0, 5_000);
}

/** Each writer overwrites one of the first keys. */
async function writeOthers(send: Send, keys: readonly string[]): Promise<void> {
  let left = OTHER_MEBIBYTES;
  const write = async (key: string): Promise<void> => {
    while (left-- > 0) await send("PUT", newOperation(key), MEBIBYTE);
  };
  await Promise.all(keys.slice(0, OTHER_WRITERS).map(write));
}
