// The verbs of backups as an operator runs them, and a replica that really differs, on real
// processes.
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { CLUSTER_ID, RealCluster } from "../../kit/processes/cluster.ts";
import { freeClusterPort } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const STORED = fileURLToPath(new URL("../../directory/backup/format-1.backup", import.meta.url));
const offline = new Verbs(BINARY, []);
const folder = freshFolder();

test("dev --restore runs a backup under a new id, and --fresh spares the data if it is damaged", async () => {
  const [port, dataDir] = [await freeClusterPort(), path.join(folder, "dev")];
  const line = `dev --servers 1 --base-port ${port} --data-dir`;
  const dev = offline.spawn(line, dataDir, "--restore", STORED, "--generation=5");
  await dev.says("is ready");
  const verbs = new Verbs(BINARY, [`127.0.0.1:${port}`]);
  const json = async (words: string, ...more: string[]): Promise<unknown> =>
    JSON.parse(await verbs.must(words, ...more, "-o", "json"));
  expect(await verbs.must("backup status")).toMatch(/another 9m.*\n.*the epochs of a, b;/);
  expect(await verbs.must("status")).toMatch(
    /^degraded.*\n.*\ngrants wait after a restore: wait, or .*\n {2}cause: leases of the old/,
  );
  expect(await json("backup resume --owners-stopped")).toEqual({
    generation: 5,
    waitMs: 0,
    awaitedNodeIds: ["a", "b"],
    conflict: null,
  });
  const saved = path.join(folder, "again.backup");
  expect(await json("backup save", saved)).not.toMatchObject({ clusterId: CLUSTER_ID });
  expect(await json("backup verify", saved)).toMatchObject({ generation: 5, rangeCount: 14 });
  expect((await verbs.run("backup save", saved)).stderr).toContain("add --yes");
  dev.child.kill("SIGTERM");
  await dev.ended;

  writeFileSync(saved, readFileSync(saved).subarray(0, -1));
  const refused = await offline.run(line, dataDir, "--fresh", "--restore", saved);
  expect([refused.exit, refused.stderr]).toEqual([1, expect.stringMatching(/^.*cut short.*\n$/)]);
  expect(existsSync(path.join(dataDir, "s1", "raft"))).toBe(true);
}, 300_000);

test("a server that was restored differently is kept out, and quarantined if it is forced in", async () => {
  const real = await RealCluster.prepare(3, { integrity: { checkEveryMs: 500 } });
  await Promise.all(
    real.servers.map(({ id }) => {
      const file = path.join(folder, `${id}.yaml`);
      const settings = { name: "test", id: CLUSTER_ID, servers: real.servers };
      writeFileSync(
        file,
        JSON.stringify({ server: { id, dataDir: real.dataDir(id) }, cluster: settings }),
      );
      const odd = id === 3 ? ["--owners-stopped"] : [];
      return offline.must(
        "backup restore --generation 1 --old-cluster-dead --config",
        file,
        STORED,
        ...odd,
      );
    }),
  );
  for (const { id } of real.servers) await real.startServer(id);
  await until(() => real.output.join("").includes("cluster mismatch"), WAIT_MS);

  await real.kill(3);
  copyFileSync(path.join(real.dataDir(1), "generation"), path.join(real.dataDir(3), "generation"));
  const says = async (id: number): Promise<string> =>
    (await (await real.get(id, "/readyz"))?.text()) ?? "";
  await real.startServer(3);
  await until(async () => /diverged: the state of group 1/.test(await says(3)), WAIT_MS);
  await until(() => existsSync(path.join(real.dataDir(3), "disowned")), WAIT_MS);
  await real.kill(3);
  await real.startServer(3);
  await until(async () => /disowned: .*on a majority of the servers/.test(await says(3)), WAIT_MS);
  await real.waitReady([1, 2]);
}, 300_000);

test("scheduled backups that fail are a problem with its cause, until one succeeds", async () => {
  const dir = path.join(folder, "scheduled");
  writeFileSync(dir, "a file is in the way");
  const cluster = await RealCluster.start(1, { backup: { dir, everyMs: 1_000, keep: 2 } });
  const verbs = cluster.inProcessVerbs;
  const shown = (line: string) => expect.poll(() => verbs.must(line), { timeout: WAIT_MS });
  await shown("status").toMatch(/^degraded: the scheduled backups of server 1 fail\n/);
  expect(await verbs.must("backup status")).toMatch(
    /^the scheduled backups of server 1 fail: .*\n {2}cause: E\w+: .*scheduled/,
  );
  expect(JSON.parse(await verbs.must("backup status -o json"))).toMatchObject({
    failingBackups: [{ kind: "backupsFail", subject: "1" }],
  });
  rmSync(dir);
  await shown("status").toMatch(/^healthy/);
  expect(await verbs.must("backup status")).not.toContain("fail");
});
