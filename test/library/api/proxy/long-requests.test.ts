// Long polls, streamed answers and requests that crash their service, while ranges move.
import http from "node:http";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { openCallsOf } from "../../../../src/library/proxy/listeners.ts";
import type { ProxyListener } from "../../../../src/index.ts";
import { IN_FLIGHT_MAX } from "../../../../src/library/fence/guard/request-queue.ts";
import { eventually } from "../../../cli/sidecar/support.ts";
import { there } from "../../../kit/there.ts";
import {
  FACES,
  fleet,
  type Handler,
  listen,
  open,
  OPTIONS,
  PATHS,
  realWorld,
  send,
} from "./fleet.ts";

const SLOW = { drainMs: 10_000, leaseMs: 10_000 };
const UNKNOWN = { status: 502, headers: { "cadastre-outcome": "unknown" } };

/** The test answers the polls itself. */
const polls: Handler = ({ url = "" }, response, id) => url.endsWith("/poll") || response.end(id);

describe.each(PATHS)("%s, entered at %s", (face, entry) => {
  test("a hand-over waits for the events that answer a POST", async () => {
    const events: Handler = (_request, response) =>
      response.writeHead(200, { "content-type": "text/event-stream" }).write("data: 1\n\n");
    const it = await fleet(face, events, SLOW);
    const answer = text(await open(it[entry], undefined, { method: "POST" }));
    await it.world.ask(it.b.node);
    await it.world.pass(3_000);
    expect(it.b.node.ranges()).toEqual([]);
    there(it.seen[0]).response.end("data: 2\n\n");
    expect(await answer).toBe("data: 1\n\ndata: 2\n\n");
    await it.world.until(() => it.b.node.ranges().length === 1);
  });

  test.each([
    { name: "without a response", begin: () => {} },
    { name: "whose response has begun", begin: (out: http.ServerResponse) => out.write("begun") },
  ])("balancing waits for an abandoned write $name, and stalls no other", async ({ begin }) => {
    const writes: Handler = ({ method }, response, id) =>
      method === "POST" ? begin(response) : response.end(id);
    const it = await fleet(face, writes, { ...SLOW, partitions: 2 });
    await it.world.cadastre.client.ownership.drainNode({ nodeId: "b" });
    await it.world.until(() => it.a.node.ranges().length === 2);
    const caller = new AbortController();
    const paths = Array.from({ length: 8 }, (_, at) => `/t/k${at}`);
    const sent = paths.map((path) =>
      send(it[entry], path, { method: "POST", signal: caller.signal }).catch(() => {}),
    );
    await it.world.until(() => it.seen.length === paths.length);
    await it.world.pass(1_000);
    caller.abort();
    await Promise.all(sent);
    await it.world.cadastre.client.ownership.drainNode({ nodeId: "b", undrain: true });
    await it.world.pass(90_000);
    for (const path of paths) expect((await send(it[entry], path)).body).toBe("a");
    for (const { response } of it.seen) response.end();
    await it.world.until(() => it.b.node.ranges().length === 1);
    expect(it.warnings).toEqual([]);
  });

  test("a long poll follows its key through more hand-overs than any limit allows", async () => {
    const it = await fleet(face, polls, { ...SLOW, deadlineMs: 3_000 });
    const sent = send(it[entry], "/t/apple/poll");
    const owners = ["a", "b", "a", "b", "a", "b", "a"] as const;
    for (const [at, id] of owners.entries()) {
      if (at > 0) await it.world.grant(it[id].node);
      await it.world.until(() => it.seen.length > at);
      it[id].node.once("releasing", (): unknown => it.world.pass(1_000));
    }
    for (const [at, { response }] of it.seen.entries()) response.end(at < 6 ? "stale" : "news");
    expect(await sent).toMatchObject({ status: 200, body: "news" });
    expect([it.seen.map(({ id }) => id), it.warnings]).toEqual([owners, []]);
  });

  test("a GET that is answered early in a drain, or has begun to be, runs once", async () => {
    const it = await fleet(face, polls, SLOW);
    const sent = send(it[entry], "/t/apple/poll");
    await it.world.until(() => it.seen.length === 1);
    await it.world.pass(5_000);
    await it.world.ask(it.b.node);
    await it.world.pass(1_000);
    there(it.seen[0]).response.write("begun, ");
    await it.world.pass(3_000);
    there(it.seen[0]).response.end("ended");
    expect([(await sent).body, it.seen.length]).toEqual(["begun, ended", 1]);
  });
});

describe.each(FACES)("%s, placed automatically", (face) => {
  async function withPolls(keys: readonly string[]) {
    const it = await fleet(face, polls, { ...SLOW, partitions: 16 });
    const sent = keys.map((key) => send(it.a, `/t/${key}/poll`));
    await it.world.until(() => it.seen.length === keys.length);
    await it.world.pass(3_000);
    /** The longest that a write has taken, while the condition was false. */
    const slowestUntil = async (condition: () => boolean) => {
      const times: Promise<number>[] = [];
      for (let at = 0; !condition(); at++, await it.world.pass(100)) {
        expect(at).toBeLessThan(300);
        const startMs = it.world.clock.nowMs();
        const answer = send(it.a, `/t/${keys[at % keys.length]}`, { method: "POST" });
        times.push(answer.then(() => it.world.clock.nowMs() - startMs));
      }
      return Math.max(...(await Promise.all(times)));
    };
    const finish = async () => {
      await it.world.until(() => it.a.front.stats().waiting === 0);
      for (const { response } of it.seen) if (!response.writableEnded) response.end();
      return new Set((await Promise.all(sent)).map(({ status }) => status));
    };
    return { ...it, slowestUntil, finish };
  }
  const KEYS = Array.from({ length: 64 }, (_, at) => `k${at}`);

  test("long polls keep no range from a new node, nor in a drain, and stall nobody", async () => {
    const it = await withPolls(KEYS);
    const c = await it.start("c");
    expect(await it.slowestUntil(() => c.node.ranges().length >= 5)).toBeLessThan(1_800);
    void it.b.node.leave();
    const count = () => it.a.node.ranges().length + c.node.ranges().length;
    expect(await it.slowestUntil(() => count() === 16)).toBeLessThan(1_800);
    expect([await it.finish(), it.warnings]).toEqual([new Set([200]), []]);
  });

  test("a GET that makes its service hang is given to two instances, and no third", async () => {
    const it = await fleet(face, (_request, _response, id) => nodes[id]?.sicken(), {
      ...SLOW,
      partitions: 16,
      deadlineMs: 60_000,
    });
    const nodes: Record<string, typeof it.a> = { a: it.a, b: it.b, c: await it.start("c") };
    expect(await send(it.a)).toMatchObject(UNKNOWN);
    expect(it.seen).toHaveLength(2);
  });

  test("the first attempt at balance moves no poll", async () => {
    const it = await withPolls(KEYS);
    await it.start("c");
    const startMs = it.world.clock.nowMs();
    await it.world.until(() => it.seen.length > KEYS.length);
    // The planner waits 3 s for a new node, and each attempt takes 2 s.
    expect(it.world.clock.nowMs() - startMs).toBeGreaterThan(6_500);
    expect(it.world.clock.nowMs() - startMs).toBeLessThan(SLOW.drainMs);
    await it.finish();
  });
});

test("an owner sends a poll back with a reason that no release counts as a failure", async () => {
  const { a, b, seen, world } = await fleet("proxy", polls);
  const headers = {
    "cadastre-keyspace": "kv",
    "cadastre-key": "apple",
    "cadastre-node": "a",
    "cadastre-epoch": String((await world.rangeOf("apple")).epoch),
    "cadastre-hops": "1",
  };
  const sent = send(a, "/t/apple/poll", { headers });
  await world.until(() => seen.length === 1);
  await world.grant(b.node);
  expect((await sent).headers["cadastre-reason"]).toBe("TRANSIENT");
});

test.each(["/t/apple/poll", "/poll"])("a planned cut of %s is no failure", async (path) => {
  const { a, seen, world } = await fleet("proxy", polls);
  const sent = send(a, path);
  for (let count = 1; count < 7; count++) {
    await world.until(() => seen.length === count);
    for (const { upstream } of there(openCallsOf(a.front as ProxyListener)).all.toArray())
      upstream?.cut("a restart", true);
  }
  await world.until(() => seen.length === 7);
  there(seen[6]).response.end("news");
  expect((await sent).body).toBe("news");
});

describe.each(FACES)("%s, behind a gateway", (face) => {
  /** Sends a request, and lets each step happen to one run of it. The run after them succeeds. */
  async function runThrough(method: string, steps: readonly string[]) {
    const it = await fleet(face, polls);
    const gateway = await listen(http.createServer(it.world.cadastre.gateway(OPTIONS)));
    const sent = send(gateway, "/t/apple/poll", { method });
    let [owner, isAnswered] = [it.a, false];
    void sent.then(() => (isAnswered = true));
    for (const [at, step] of steps.entries()) {
      await it.world.until(() => it.seen.length > at);
      await it.world.pass(300);
      if (step === "reset") {
        there(it.seen[at]).request.socket.destroy();
        continue;
      }
      if (step === "crash") owner.service.kill();
      owner = await it.start(`n${at}`);
      await it.world.grant(owner.node);
    }
    await it.world.until(() => isAnswered || it.seen.length > steps.length);
    it.seen[steps.length]?.response.end();
    return sent;
  }

  test.each([
    ["GET", ["crash", "crash"]],
    ["PUT", ["crash", "reset", "crash"]],
    ["GET", ["crash", "move", "crash"]],
  ])("a %s is not repeated after %j", async (method, steps) => {
    const answer = await runThrough(method, steps);
    expect(answer).toMatchObject(UNKNOWN);
    expect(answer.body).toContain("two instances died");
  });

  test.each([
    ["GET", ["reset", "reset", "crash"]],
    ["GET", ["crash", "reset", "move", "move"]],
    ["PUT", ["move", "crash", "move"]],
  ])("a %s is still repeated after %j", async (method, steps) => {
    expect((await runThrough(method, steps)).status).toBe(200);
  });
});

test.each([
  ["by default, old long polls leave room for other requests", undefined, IN_FLIGHT_MAX, 200],
  ["a limit that the user has set counts them too", 4, 4, 503],
])("%s", async (_, maxInFlight, count, status) => {
  const world = await realWorld();
  const held: http.ServerResponse[] = [];
  const service = await listen(
    http.createServer(({ url }, response) => {
      if (url?.endsWith("/poll")) held.push(response);
      else response.end();
    }),
  );
  const port = await listen();
  const node = await world.join("a", { address: port.address, maxInFlight });
  port.server.on("request", node.proxy({ memory: "keep", ...OPTIONS, upstream: service.address }));
  await world.grant(node);
  const sent = [];
  while (sent.length < count) {
    for (let at = 0; at < Math.min(count, 64); at++) sent.push(send(port, "/t/apple/poll"));
    await eventually(() => expect(held).toHaveLength(sent.length));
  }
  expect((await send(port)).status).toBe(status);
  for (const response of held) response.end();
  expect(new Set((await Promise.all(sent)).map((one) => one.status))).toEqual(new Set([200]));
});

test.each<[string, Handler]>([
  ["a piped stream", (_, response) => new PassThrough().pipe(response).write("begun")],
  ["events", (_, response) => response.setHeader("content-type", "text/event-stream").write("a")],
])("a write that answers with %s ends when its caller leaves", async (_, handler) => {
  const it = await fleet("middleware", handler, SLOW);
  (await open(it.a, undefined, { method: "POST" })).destroy();
  await it.world.grant(it.b.node);
  expect(it.warnings).toEqual([]);
});
