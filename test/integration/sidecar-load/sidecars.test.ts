// Sidecars and gateways as real processes, while owners change and fail under plain HTTP callers.
import { createHash } from "node:crypto";
import http from "node:http";
import { pipeline } from "node:stream/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { memoryMbOf } from "../../kit/processes/usage.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { answerOf, call, type Load, openStreams, responseOf, type Streams } from "./callers.ts";
import { ProxiedKeyspace, type Pod } from "./proxied-keyspace.ts";

/** For the tests that wait for a lease to expire. */
const SHORT_LEASE_MS = 4_000;
/** For the tests in which none may expire, however busy the machine is. */
const LONG_LEASE_MS = 30_000;

// Each test has its own server. A shared one would stop balancing for a minute whenever the end of
// a test has killed all of its nodes.
let cluster: RealCluster;
beforeEach(async () => {
  cluster = await RealCluster.start(1);
});
afterEach(cleanUp);

async function startFleet(keyspace: string, leaseMs: number) {
  const fleet = await ProxiedKeyspace.create(cluster.endpoints, keyspace, leaseMs);
  const [gateway, a, b] = await Promise.all([fleet.gateway(), fleet.pod("a"), fleet.pod("b")]);
  const [keyOfA = "", keyOfB = ""] = await fleet.balanced(a, b);
  return { fleet, gateway, a, b, keyOfA, keyOfB };
}

function expectConsistent(fleet: ProxiedKeyspace, load: Load): void {
  expect(load.wrong).toEqual([]);
  const run = fleet.postsRun().toSorted((one, other) => one.localeCompare(other));
  expect(run.filter((url, at) => url === run[at - 1])).toEqual([]);
  const distinct = new Set(run);
  expect(load.acknowledgedPosts.filter((url) => !distinct.has(url))).toEqual([]);
}

test("adding, draining and restarting sidecars fails no request and repeats no POST", async () => {
  const { fleet, gateway, a, b } = await startFleet("planned", LONG_LEASE_MS);
  const load = fleet.load(gateway, a, b);
  await load.untilServedBy(a, b);

  const c = await fleet.pod("c");
  load.fronts.add(c.origin);
  await load.untilServedBy(a, b, c);

  // A drained sidecar still takes requests, and forwards all of them.
  await fleet.verbs.must(`node drain ${a.name} --wait`);
  await load.untilServedBy(b, c);

  for (const pod of [b, c]) {
    load.fronts.delete(pod.origin);
    pod.proxy.child.kill("SIGTERM");
    expect(await pod.proxy.ended, pod.proxy.output()).toEqual({ code: 0, signal: null });
    await pod.restartSidecar();
    load.fronts.add(pod.origin);
    await load.untilServedBy(b, c);
  }
  await load.stop();
  expect(load.failed.slice(0, 10)).toEqual([]);
  expectConsistent(fleet, load);
});

interface Fault {
  readonly target: "proxy" | "service";
  readonly signal: NodeJS.Signals;
  readonly heal: (pod: Pod) => unknown;
}

test.each<Fault>([
  { target: "proxy", signal: "SIGKILL", heal: (pod) => pod.restartSidecar() },
  { target: "proxy", signal: "SIGSTOP", heal: (pod) => pod.proxy.child.kill("SIGCONT") },
  { target: "service", signal: "SIGKILL", heal: (pod) => pod.restartService() },
])(
  "after $signal to an owner's $target its keys move, and only POSTs fail, as unknown",
  async ({ target, signal, heal }) => {
    const keyspace = `${target}-${signal.toLowerCase()}`;
    const { fleet, gateway, a, b, keyOfA } = await startFleet(keyspace, SHORT_LEASE_MS);
    const load = fleet.load(gateway, b, ...(target === "service" ? [a] : []));
    await load.untilServedBy(a, b);
    // These two are certain to be at the service when the fault comes.
    const path = `/tenants/${keyOfA}/held?at=${a.name}`;
    const [get, post] = [call(b.origin + path), call(gateway.origin + path, { method: "POST" })];
    for (const method of ["GET", "POST"]) await a.service.says(`holding ${method}`);

    a[target].child.kill(signal);
    await load.untilServedBy(b);
    expect(await get).toEqual({ outcome: "200", body: expect.stringContaining(b.name) as string });
    expect(await post).toMatchObject({ outcome: "502 unknown" });

    await heal(a);
    load.fronts.add(a.origin);
    await load.untilServedBy(a, b);
    await load.stop();
    const others = load.failed.filter(
      (one) => `${one.method} ${one.outcome}` !== "POST 502 unknown",
    );
    expect(others.slice(0, 10)).toEqual([]);
    expectConsistent(fleet, load);
  },
);

async function streamsTo(owner: Pod, key: string, front: { origin: string }): Promise<Streams> {
  const streams = await openStreams(front.origin, key);
  expect(streams.first).toMatchObject([{ name: owner.name }, { name: owner.name, echo: "hello" }]);
  return streams;
}

async function expectClosed({ ends }: Streams, events: "ended" | "broken"): Promise<void> {
  await until(() => Object.keys(ends).length === 2, "both streams are closed", WAIT_MS);
  expect(ends).toEqual({ events, socket: 1012 });
}

test("a drain closes the streams of the ranges that leave, and no others", async () => {
  const { fleet, gateway, a, b, keyOfA, keyOfB } = await startFleet("streams", LONG_LEASE_MS);
  const fronts = [gateway, a, b];
  const leaving = await Promise.all(fronts.map((front) => streamsTo(a, keyOfA, front)));
  const staying = await Promise.all(fronts.map((front) => streamsTo(b, keyOfB, front)));

  await fleet.verbs.must(`node drain ${a.name} --wait`);
  for (const streams of leaving) await expectClosed(streams, "ended");
  for (const front of fronts) await streamsTo(b, keyOfA, front);
  expect(staying.map(({ ends }) => ends)).toEqual([{}, {}, {}]);
});

test("a frozen owner's streams are closed, and it completes no answer when it wakes", async () => {
  const { gateway, a, b, keyOfA } = await startFleet("frozen", SHORT_LEASE_MS);
  const forwarded = await Promise.all([gateway, b].map((front) => streamsTo(a, keyOfA, front)));
  const direct = await streamsTo(a, keyOfA, a);
  const held = `/tenants/${keyOfA}/held?at=${a.name}`;
  const [get, post] = [call(a.origin + held), call(a.origin + held, { method: "POST" })];
  const partly = [`${held}&partly`, `${held}&partly&sized`];
  const begun = partly.map((path) => responseOf(http.get(a.origin + path, { agent: false })));
  const unfinished = begun.map(answerOf);
  const requests = [`POST ${held}`, ...[held, ...partly].map((path) => `GET ${path}`)];
  for (const request of requests) await a.service.says(`holding ${request};`);
  await Promise.all(begun);

  a.proxy.child.kill("SIGSTOP");
  for (const streams of forwarded) await expectClosed(streams, "broken");
  for (const front of [gateway, b]) await streamsTo(b, keyOfA, front);

  // The old owner wakes with its service's complete answers waiting in its sockets.
  a.service.child.kill("SIGUSR2");
  for (const request of requests) await a.service.says(`answered ${request};`);
  a.proxy.child.kill("SIGCONT");
  await expectClosed(direct, "broken");
  expect(await get).toEqual({ outcome: "200", body: expect.stringContaining(b.name) as string });
  expect(await post).toMatchObject({ outcome: "502 unknown" });
  for (const answer of unfinished) expect(await answer).toMatchObject({ outcome: "ECONNRESET" });
});

const MEBIBYTES = 1_024;
/** Each reader begins slowly. A proxy without backpressure would take in hundreds of MB by then. */
const SLOW_MS = 4_000;
/** V8 lets about 64 MB of dead buffers gather before it collects them. */
const GROWTH_MB_MAX = 150;

test("a gibibyte goes up and down through a gateway and a sidecar in bounded memory", async () => {
  const fleet = await ProxiedKeyspace.create(cluster.endpoints, "large", LONG_LEASE_MS);
  const [gateway, a] = await Promise.all([fleet.gateway(), fleet.pod("a")]);
  const url = `${gateway.origin}/tenants/k0`;
  expect(await call(`${url}/echo`)).toMatchObject({ outcome: "200" });
  const before = [gateway, a].map(({ proxy: { pid } }) => ({ pid, mb: memoryMbOf(pid, "VmRSS") }));

  // A PUT of unknown length may be repeated, so a proxy begins by keeping its body.
  const upload = http.request(`${url}/upload?slowMs=${SLOW_MS}`, { method: "PUT", agent: false });
  const answer = answerOf(responseOf(upload));
  const sent = createHash("sha1");
  await pipeline(function* blocks() {
    for (let at = 0; at < MEBIBYTES; at++) {
      const block = Buffer.alloc(2 ** 20, `${at},`);
      sent.update(block);
      yield block;
    }
  }, upload);
  const digest = sent.digest("hex");
  expect(await answer).toEqual({ outcome: "200", body: digest });

  const download = await responseOf(http.get(`${url}/download?mebibytes=${MEBIBYTES}`));
  const [received, slowUntilMs] = [createHash("sha1"), performance.now() + SLOW_MS];
  for await (const chunk of download) {
    received.update(chunk as Buffer);
    if (performance.now() < slowUntilMs) await pace(100);
  }
  expect(received.digest("hex")).toBe(digest);
  const growthsMb = before.map(({ pid, mb }) => memoryMbOf(pid, "VmHWM") - mb);
  expect(Math.max(...growthsMb)).toBeLessThan(GROWTH_MB_MAX);
});
