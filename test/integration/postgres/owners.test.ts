// Counters stay exact while real owner processes are frozen and killed around their transactions.
import { once } from "node:events";
import { afterAll, afterEach, beforeEach, expect, test } from "vitest";
import { connect } from "../../../src/index.ts";
import { AGED_FENCE_SQL } from "../../library/postgres/aged-fence.ts";
import { ROOT, scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { pace, until } from "../../kit/processes/waiting.ts";
import { admin, countOf, server } from "./database.ts";

const PATIENCE_MS = 60_000;
const FAULTS = [
  { signal: "SIGSTOP", at: "inside" },
  { signal: "SIGSTOP", at: "before" },
  { signal: "SIGKILL", at: "after" },
  { signal: "SIGKILL", at: "inside" },
];

const cluster = await RealCluster.start(1);
const cadastre = connect(cluster.endpoints);
beforeEach(() =>
  admin.query(`DROP TABLE IF EXISTS steps;
    CREATE TABLE steps (key text, count integer, epoch bigint, owner text, id serial)`),
);
afterEach(cleanUp);
afterAll(() => cadastre.close());

async function startOwners(keyspace: string): Promise<Running[]> {
  await cadastre.ensureKeyspace(keyspace, { kind: "range", data: "shared", leaseMs: 2_000 });
  const owners = (await freePorts(3)).map((port, at) => {
    const args = [cluster.endpoints.join(), keyspace, `${keyspace}${at}`, `${port}`];
    const options = { cwd: freshFolder(), env: server.env, ipc: true };
    return start(scriptPath("postgres/owner.mjs"), args, options);
  });
  await Promise.all(owners.map((owner) => owner.says("joined")));
  return owners;
}

function untilSteps(where: string): Promise<void> {
  return until(async () => (await countOf(`steps WHERE ${where}`)) >= 3, where, PATIENCE_MS);
}

/** A frozen owner wakes up only after its successor has written the key that it was working on. */
async function disturb(keyspace: string, owners: readonly Running[]): Promise<void> {
  await untilSteps("true");
  for (const fault of FAULTS) {
    const { rows } = await admin.query<{ owner: string }>("TABLE steps ORDER BY id DESC LIMIT 1");
    const victim = owners[Number(rows[0]?.owner.at(-1))]?.child;
    if (victim === undefined) throw new Error("no owner has written");
    victim.send(fault);
    const [{ epoch, key }] = (await once(victim, "message")) as [{ key: string; epoch: number }];
    await untilSteps(`key = '${key}' AND epoch > ${epoch}`);
    // The frozen owner's token is then that of a range which no longer exists.
    if (fault.at === "before") await split(keyspace);
    victim.kill("SIGCONT");
  }
}

async function split(keyspace: string): Promise<void> {
  const args = [
    "split",
    "a",
    "--keyspace",
    keyspace,
    "--at",
    "b",
    "--endpoints",
    cluster.endpoints.join(),
  ];
  const command = start(`${ROOT}/src/cli/cadastre.cjs`, args);
  expect((await command.ended).code, command.output()).toBe(0);
}

async function expectUnbrokenSteps(): Promise<void> {
  const { rows } = await admin.query(`SELECT * FROM (
    SELECT *, row_number() OVER own AS place, lag(epoch) OVER own AS earlier FROM steps
    WINDOW own AS (PARTITION BY key ORDER BY id)
  ) numbered WHERE count <> place OR epoch < earlier LIMIT 5`);
  expect(rows).toEqual([]);
}

test("every routed request counts exactly once", async () => {
  await admin.query(AGED_FENCE_SQL);
  const owners = await startOwners("requests");
  const routes = await cadastre.routes("requests");
  const done = new AbortController();
  const clients = ["a", "b", "c", "d"].map(async (key) => {
    let count = 0;
    while (!done.signal.aborted) {
      const response = await routes.fetch(key, { method: "POST", deadlineMs: PATIENCE_MS });
      expect(await response.text()).toBe(`${++count}`);
      await pace(30);
    }
    return { key, count };
  });
  const disturbed = disturb("requests", owners).finally(() => done.abort());
  const [answered] = await Promise.all([Promise.all(clients), disturbed]);
  expect((await admin.query("TABLE counters ORDER BY key")).rows).toEqual(answered);
  await expectUnbrokenSteps();
});

test("workers skip and repeat no number", async () => {
  await disturb("workers", await startOwners("workers"));
  await expectUnbrokenSteps();
});
