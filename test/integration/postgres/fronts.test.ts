// The fence behind the middleware, and its SQL behind the proxy that a sidecar runs.
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import express from "express";
import { expect, onTestFinished, test } from "vitest";
import { connect, type RequestContext } from "../../../src/index.ts";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { admin, increment, newPool, range } from "./database.ts";

async function serve(port: number, listener: RequestListener): Promise<void> {
  const server = createServer(listener).listen(port, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
}

test("the middleware's context and the proxy's headers name the same operation and mark", async () => {
  const cluster = await RealCluster.start(1);
  const cadastre = connect(cluster.endpoints);
  onTestFinished(async () => {
    await cadastre.close();
    await cleanUp();
  });
  const [app = 0, proxy = 0, service = 0] = await freePorts(3);
  await cadastre.ensureKeyspace("kv", { partitions: 2, data: "shared" });
  const node = await cadastre.join({
    id: "a",
    address: `127.0.0.1:${app}`,
    keyspaces: ["kv"],
    dataDir: freshFolder(),
    leaveOnSignals: false,
  });
  const [fence, connection] = [postgresFence(newPool()), newPool({ max: 1 })];
  const options = { keyspace: "kv", key: "/counters/:key", repeatable: true };
  const withLibrary = express().use(
    node.middleware({ ...options, memory: "keep" }),
    express.text(),
    async (request, response) => {
      response.json(await fence.transaction(request.cadastre as RequestContext, increment));
    },
  );
  let toldCluster: unknown;
  const attempts = new Set<unknown>();
  const withSql = express().use(async ({ headers }, response) => {
    toldCluster = headers["cadastre-cluster"];
    attempts.add(headers["cadastre-attempt"]);
    await connection.query("CALL cadastre.raise_epoch($1)", [headers]);
    await connection.query("BEGIN");
    const { rows } = await connection.query("SELECT cadastre.enter($1) AS stored", [headers]);
    await connection.query("SELECT cadastre.finish('77'); COMMIT");
    response.json(rows[0]);
  });
  await serve(app, withLibrary);
  await serve(service, withSql);
  await serve(proxy, node.proxy({ memory: "keep", ...options, upstream: `127.0.0.1:${service}` }));
  const send = async (
    port: number,
    id: string,
    method = "POST",
    body?: string,
  ): Promise<unknown> => {
    const init = { method, body, headers: { "cadastre-operation": id } };
    const response = await fetch(`http://127.0.0.1:${port}/counters/%C3%A9`, init);
    return response.ok ? response.json() : response.status;
  };

  expect([await send(app, "x"), await send(app, "x")]).toEqual([1, 1]);
  expect(await send(proxy, "x")).toEqual({ stored: "1" });
  expect([await send(proxy, "y"), await send(app, "y")]).toEqual([{ stored: null }, 77]);
  expect(attempts.size).toBe(2);
  const pay = (id: string, amount: string) => send(app, id, "POST", amount);
  expect([await pay("p", "10"), await pay("p", "99"), await pay("p", "10")]).toEqual([2, 409, 2]);
  // The SQL routines store no digest.
  expect(await pay("y", "99")).toBe(77);
  expect(await send(app, "a-write-in-a-read", "GET")).toBe(500);
  const { clusterId } = cadastre.client;
  const bound = await admin.query("SELECT cluster FROM cadastre.bindings");
  expect(bound.rows).toEqual([{ cluster: clusterId }]);
  expect([toldCluster, node.ranges()[0]?.fenceToken.clusterId]).toEqual([clusterId, clusterId]);
  await fence.transaction(range("-", 2 ** 44), increment);
  expect(await send(app, "z")).toBe(503);
});
