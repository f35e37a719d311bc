// The storage node of docs/examples/python-node, started by the commands of its guide. A client of
// the library writes and reads throughout, and no call may fail or read a wrong value.
import { execFileSync } from "node:child_process";
import { cpSync, symlinkSync } from "node:fs";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/index.ts";
import { codeBlocks } from "../../docs/markdown.ts";
import { readPage } from "../../docs/pages.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../there.ts";
import { findPython } from "./python.ts";

/** One key in each range of the guide's keyspace. */
const KEYS = ["apple", "grape", "plum", "tomato"];
const [PROTOC = "", CREATE = ""] = there(
  codeBlocks(readPage("build/other-languages.md"))[0],
).body.split("\n");

async function setUp() {
  const [python, cluster, folder] = [await findPython(), await RealCluster.start(3), freshFolder()];
  const cwd = path.join(folder, "docs/examples/python-node");
  cpSync(path.join(ROOT, "docs/examples/python-node"), cwd, { recursive: true });
  symlinkSync(path.join(ROOT, "proto"), path.join(folder, "proto"));
  execFileSync("bash", ["-c", PROTOC], { cwd });
  const verbs = cluster.verbs;
  await verbs.must(CREATE.replace("npx cadastre ", ""));
  const env = { CADASTRE_ENDPOINTS: cluster.endpoints.join() };
  const spawn = async (id: string, keyspace = "py") => {
    const [port] = await freePorts(1);
    const running = startProgram(python, ["node.py", id, String(port), keyspace], { cwd, env });
    return { ...running, port };
  };
  const start = async (id: string) => {
    const node = await spawn(id);
    await node.says("is up");
    return node;
  };
  const cadastre = connect(cluster.endpoints.join());
  onTestFinished(() => cadastre.close());
  const routes = await cadastre.routes("py");
  const rangeOf = async (key: string) =>
    (await cadastre.client.directory.lookup({ keyspace: "py", key })).route.descriptor;
  const owners = async () =>
    new Set((await Promise.all(KEYS.map(rangeOf))).map(({ owner }) => owner?.nodeId));
  const ownersAre = (...ids: string[]) =>
    until(
      async () => isDeepStrictEqual(await owners(), new Set(ids)),
      `${ids.join()} own all`,
      WAIT_MS,
    );
  const program =
    "import sqlite3, sys; sqlite3.connect('values.sqlite').executescript(sys.argv[1])";
  const sqlite = (sql: string) => execFileSync(python, ["-c", program, sql], { cwd });
  return { cluster, env, ownersAre, rangeOf, routes, spawn, sqlite, start, verbs };
}

test(
  "it serves through a failover, a drain, a shard split and a stop",
  { timeout: 300_000 },
  async () => {
    const { cluster, env, ownersAre, rangeOf, routes, start, verbs } = await setUp();
    const [p1, p2] = [await start("p1"), await start("p2")];
    const client = path.join(ROOT, "docs/examples/python-node/client.mjs");
    const printed = await outputOf(
      startProgram(process.execPath, [client, "apple", "red"], { env }),
    );
    expect(printed).toMatch(/^200 red from p[12]\n/);

    const state = { isRunning: true, rounds: 0, failure: undefined as unknown };
    const load = (async () => {
      for (; state.isRunning; state.rounds++) {
        for (const key of KEYS) {
          const options = { deadlineMs: 60_000 };
          const before = await (await routes.fetch(key, options)).text();
          if (state.rounds > 0) expect(before).toBe(String(state.rounds - 1));
          const put = await routes.fetch(key, {
            ...options,
            method: "PUT",
            body: `${state.rounds}`,
          });
          expect(put.status).toBe(200);
        }
      }
    })().catch((error: unknown) => (state.failure = error));
    onTestFinished(() => void (state.isRunning = false));
    const keepsServing = async (): Promise<void> => {
      const wanted = state.rounds + 2;
      await until(
        () => state.failure !== undefined || state.rounds >= wanted,
        "all keys are served",
        WAIT_MS,
      );
      expect(state.failure).toBeUndefined();
    };
    const causesOf = async (key: string): Promise<string[]> => {
      const json = await verbs.must(`range history ${key} --keyspace py -o json`);
      return (JSON.parse(json) as { events: { cause: string }[] }).events.map(({ cause }) => cause);
    };
    const expiries = async () =>
      (await Promise.all(KEYS.map(causesOf))).flat().filter((cause) => cause === "expired").length;

    await ownersAre("p1", "p2");
    await p1.stop("SIGKILL");
    await ownersAre("p2");
    await keepsServing();
    const expired = await expiries();
    expect(expired).toBeGreaterThan(0);

    const p3 = await start("p3");
    await verbs.must("node drain p2 --wait");
    await ownersAre("p3");
    await keepsServing();

    const before = await rangeOf("plum");
    await verbs.must("shard split --keyspace py --at m --wait --yes");
    await cluster.kill(there(await cluster.leaderOf(before.group)));
    // Longer than a lease, so the ranges are served only if both shards renew them.
    const laterMs = performance.now() + 15_000;
    while (performance.now() < laterMs) await keepsServing();
    const after = await rangeOf("plum");
    expect(after.group).not.toBe(before.group);
    expect([after.owner, after.epoch]).toEqual([before.owner, before.epoch]);

    await verbs.must("split plum --keyspace py --at q --now");
    await verbs.must("node undrain p2");
    expect(await p3.stop("SIGTERM")).toEqual({ code: 0, signal: null });
    await ownersAre("p2");
    await keepsServing();
    // Everything since the kill was planned, so no further lease has run out.
    expect(await expiries()).toBe(expired);

    state.isRunning = false;
    await load;
    expect([state.failure, p2.isRunning()]).toEqual([undefined, true]);
  },
);

test(
  "it and its store check epochs, and it stops at its deadline without the cluster",
  { timeout: 300_000 },
  async () => {
    const { cluster, ownersAre, rangeOf, routes, spawn, sqlite, start, verbs } = await setUp();
    expect((await (await spawn("p0", "missing")).ended).code).toBe(1);
    await verbs.must("keyspace update py --placement manual");
    const p1 = await start("p1");
    await until(
      async () => (await verbs.run("grant --keyspace py --all --to p1")).exit === 0,
      "granted",
    );
    await ownersAre("p1");
    expect((await routes.fetch("apple", { method: "PUT", body: "red" })).status).toBe(200);
    // A late repeat must not undo the write that followed it.
    for (const body of ["green", "red", "green"]) {
      await routes.fetch("apple", { method: "PUT", body, operationId: body });
    }
    const { epoch } = await rangeOf("apple");
    const ask = async (key: string, sent: number = epoch): Promise<string> => {
      const headers = {
        "cadastre-keyspace": "py",
        "cadastre-key": key,
        "cadastre-epoch": `${sent}`,
      };
      const text = await (await fetch(`http://127.0.0.1:${p1.port}`, { headers })).text();
      return /"reason": "(\w+)"/.exec(text)?.[1] ?? text;
    };
    expect([
      await ask("apple"),
      await ask("apple", epoch - 1),
      await ask("apple", epoch + 1),
    ]).toEqual(["red", "STALE_EPOCH", "TRANSIENT"]);

    // A successor that this node has not heard of raises the mark of "tomato".
    sqlite("INSERT INTO marks VALUES ('py', x'746f', x'', 1 << 50)");
    expect([await ask("apple"), await ask("tomato")]).toEqual(["red", "STALE_EPOCH"]);

    // No cluster has issued that epoch, so the range's next owner stops and says why.
    const p2 = await start("p2");
    const handOver = "grant --keyspace py --span t.. --to p2 --hand-over";
    await until(async () => (await verbs.run(handOver)).exit === 0, "asked");
    expect((await p2.ended).code).toBe(1);
    expect(p2.stderr()).toContain("the store has epochs of another cluster");

    for (const { id } of cluster.servers) await cluster.kill(id);
    await until(async () => (await ask("apple")) === "LOST_AUTHORITY", "the lease ends", WAIT_MS);
  },
);
