// Repeats behind the proxy: their limits in virtual time, certificates, and what a service is told.
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";
import { Pki } from "../../../common/tls/pki.ts";
import { fleet, type Handler, listen, open, OPTIONS, PATHS, realWorld, send } from "./fleet.ts";

const REPEATABLE = { repeatable: true };

function post(to: { address: string }, headers = {}, more: http.RequestOptions = {}) {
  return send(to, undefined, {
    method: "POST",
    headers: { "cadastre-operation": "op", ...headers },
    ...more,
  });
}

describe.each(PATHS)("%s, entered at %s", (face, entry) => {
  /** The first request is never answered unless the test does it, and its caller has left. */
  async function withOrphan() {
    let runs = 0;
    const made = await fleet(
      face,
      (_, response) => ++runs > 1 && response.end("again"),
      REPEATABLE,
    );
    const caller = new AbortController();
    const first = post(made[entry], {}, { signal: caller.signal }).catch(() => {});
    await made.world.until(() => runs === 1);
    caller.abort();
    await first;
    return { ...made, port: made[entry] };
  }

  test("a repeat waits for a write whose caller left long ago, and times out as unknown", async () => {
    const { port, seen, world } = await withOrphan();
    await world.pass(15_000);
    expect(await post(port)).toMatchObject({
      status: 502,
      headers: { "cadastre-outcome": "unknown" },
    });
    there(seen[0]).response.end();
    expect([(await post(port)).body, seen.length]).toEqual(["again", 2]);
  });

  test("a write that never ends frees its id in the end", { timeout: 60_000 }, async () => {
    const { port, world } = await withOrphan();
    await world.pass(965_000);
    expect((await post(port)).body).toBe("again");
  });

  test.each(["text/plain", "text/event-stream"])(
    "a repeat waits for an abandoned %s response that has begun",
    async (type) => {
      let runs = 0;
      const made = await fleet(
        face,
        (_, response) =>
          ++runs > 1
            ? response.end("again")
            : response.setHeader("content-type", type).write("begun"),
        REPEATABLE,
      );
      (
        await open(made[entry], undefined, {
          method: "POST",
          headers: { "cadastre-operation": "op" },
        })
      ).destroy();
      const repeat = post(made[entry]);
      await made.world.pass(2_000);
      there(made.seen[0]).response.write("more");
      await made.world.pass(2_000);
      expect(runs).toBe(1);
      there(made.seen[0]).response.end();
      expect((await repeat).body).toBe("again");
    },
  );

  test.each<[string, Handler]>([
    ["its response", (_, response) => response.destroy()],
    ["its response with an error", (_, response) => response.destroy(new Error("no source"))],
    ["its socket", ({ socket }, response) => response.write("begun", () => socket.destroy())],
  ])("a handler that has destroyed %s holds up no repeat", async (_, fail) => {
    let runs = 0;
    const made = await fleet(
      face,
      (...args) => (++runs > 1 ? args[1].end("again") : fail(...args)),
      { deadlineMs: 8_000, ...REPEATABLE },
    );
    await post(made[entry]).catch(() => {});
    expect((await post(made[entry])).body).toBe("again");
  });

  test("a service that is not repeatable gets a POST once, and a PUT again", async () => {
    const made = await fleet(face);
    const aged = { "cadastre-operation": "new", "cadastre-age": "5" };
    expect((await post(made[entry])).status).toBe(200);
    for (const headers of [{}, aged]) {
      const refused = await post(made[entry], headers);
      expect(refused).toMatchObject({ status: 409, headers: { "cadastre-outcome": "unknown" } });
      expect(refused.body).toContain("--repeatable");
    }
    expect(made.seen).toHaveLength(1);
    for (const headers of [{}, {}, aged])
      expect((await post(made[entry], headers, { method: "PUT" })).status).toBe(200);
  });

  test("a POST that the service has put off may come again", async () => {
    const statuses = [503, 429, 500];
    const made = await fleet(face, (_, response) =>
      response.writeHead(there(statuses.shift())).end(),
    );
    const answers = [];
    for (let n = 0; n < 4; n++) answers.push((await post(made[entry])).status);
    expect(answers).toEqual([503, 429, 500, 409]);
  });

  test("a caller that was turned down may come back with other credentials", async () => {
    const made = await fleet(face, ({ headers }, response) =>
      response.writeHead(headers.authorization === "expired" ? 401 : 200).end(),
    );
    const statuses = [];
    for (const authorization of ["expired", "fresh", "other"])
      statuses.push((await post(made[entry], { authorization })).status);
    expect(statuses).toEqual([401, 200, 409]);
  });

  test("a service is told the same route and caller on every way in, and the age", async () => {
    const { a, seen, ...rest } = await fleet(face, undefined, REPEATABLE);
    const port = { a, ...rest }[entry];
    await post(a, { cookie: "secret" });
    await post(port, {
      cookie: "secret",
      "cadastre-age": "5000",
      "cadastre-caller": "library:none",
      "cadastre-certificate": "mine",
    });
    const [first, again] = seen.map(({ request }) => request.headers);
    expect([first?.["cadastre-caller"], first?.["cadastre-age"]]).toEqual([
      expect.stringMatching(/^outside:[\w-]{22}$/),
      undefined,
    ]);
    for (const name of ["cadastre-caller", "cadastre-route"])
      expect(again?.[name]).toBe(there(first?.[name]));
    expect(Number(again?.["cadastre-age"])).toBeGreaterThanOrEqual(5_000);
    expect((await post(port, { "cadastre-age": "soon" })).status).toBe(400);
  });
});

describe("a gateway in front of node.http", () => {
  async function start(before: () => unknown = () => {}) {
    const [world, port] = [await realWorld(), await listen()];
    const node = await world.join("a", { address: port.address });
    let runs = 0;
    port.server.on(
      "request",
      node.http(async (_, { headers }) => {
        await before();
        return { status: headers.authorization === "expired" ? 401 : 200, body: `run ${++runs}` };
      }),
    );
    await world.grant(node);
    const listener = world.cadastre.gateway({ ...OPTIONS, deadlineMs: 600_000 });
    return { world, listener, gateway: await listen(http.createServer(listener)) };
  }

  test("does not share a running read between callers", async () => {
    const [started, held] = [latch(), latch()];
    const { gateway } = await start(() => (started.open(), held.opened));
    const first = post(gateway, { cookie: "alice" }, { method: "GET" });
    await started.opened;
    expect((await post(gateway, { cookie: "bob" }, { method: "GET" })).status).toBe(409);
    held.open();
    expect((await first).body).toBe("run 1");
  });

  test("replays a denial only to the credentials that were turned down", async () => {
    const { gateway } = await start();
    const bodies = [];
    for (const authorization of ["expired", "expired", "fresh"])
      bodies.push((await post(gateway, { authorization })).body);
    expect(bodies).toEqual(["run 1", "run 1", "run 2"]);
  });

  test("gives an outsider a result of the library only for the same credentials", async () => {
    const { gateway, world } = await start();
    const [routes, headers] = [await world.cadastre.routes("kv"), { cookie: "alice" }];
    await routes.fetch("apple", { method: "POST", path: "/t/apple", operationId: "op", headers });
    expect([(await post(gateway)).status, (await post(gateway, headers)).body]).toEqual([
      409,
      "run 1",
    ]);
  });

  test("shares nothing between an anonymous caller and a program without credentials", async () => {
    const { gateway, world } = await start();
    const routes = await world.cadastre.routes("kv");
    const call = (operationId: string) =>
      routes.fetch("apple", { method: "POST", path: "/t/apple", operationId });
    await call("op");
    expect((await post(gateway, { "cadastre-library": "1" })).status).toBe(409);
    await post(gateway, { "cadastre-operation": "taken" });
    await expect(call("taken")).rejects.toMatchObject({ reason: "EXPIRED_ID" });
  });

  test("tells callers apart by their certificates", async () => {
    const pki = await Pki.create();
    onTestFinished(() => pki.remove());
    const read = async (name: string) => {
      const { cert, key } = await pki.issue(`reader/${name}`);
      return { cert: readFileSync(cert), key: readFileSync(key), rejectUnauthorized: false };
    };
    const [alice, bob] = [await read("alice"), await read("bob")];
    const { address } = await listen(
      https.createServer({ ...bob, requestCert: true }, (await start()).listener),
    );
    const answers = [];
    for (const tls of [alice, bob, { rejectUnauthorized: false }, alice]) {
      const options = {
        ...tls,
        agent: false,
        method: "POST",
        headers: { "cadastre-operation": "op" },
      };
      const response = await new Promise<http.IncomingMessage>((resolve) =>
        https.request(`https://${address}/t/apple`, options, resolve).end(),
      );
      answers.push(response.statusCode === 200 ? await text(response) : response.statusCode);
    }
    expect(answers).toEqual(["run 1", 409, 409, "run 1"]);
  });
});
