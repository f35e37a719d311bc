// The hooks `incoming` and `cancelled`, between a real HTTP service and its sidecar's node.
import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { ServiceNode } from "../../../src/cli/sidecar/service-node.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { eventually, type HookBody, Service } from "./support.ts";

type Body = HookBody & { readonly preparation?: string; readonly prepared?: string };

const quiet = (): void => {};

/** A library node owns all ranges, and is drained when the sidecar's service has heard `reset`. */
async function drainTo(events: string | undefined, partitions = 1) {
  const [cluster, service] = [createTestCluster(), await Service.start()];
  const cadastre = cluster.connect();
  const { keyspaces, ownership } = cadastre.client;
  await cadastre.ensureKeyspace("t", { kind: "hash", partitions, data: "shared" });
  await keyspaces.updateBalancing({ keyspace: "t", adviseOnly: true });
  const owner = await cadastre.join({ id: "a", address: "a:1", keyspaces: ["t"] });
  await eventually(() => expect(owner.ranges()).toHaveLength(partitions));
  const held: ServerResponse[] = [];
  service.handle = (what, response) => {
    if (what === "reset" && events !== undefined) response.setHeader("cadastre-events", events);
    return what === "incoming" ? new Promise(() => held.push(response)) : undefined;
  };
  const sidecar = new ServiceNode({
    id: "b",
    routing: { keyspace: "t", key: "/t/:key" },
    upstream: service.address,
    hooksPath: "/hooks",
    hookConcurrency: 2,
    healthTimeoutMs: 60_000,
    hookTimeoutMs: 60_000,
    drainMs: 60_000,
    logger: { debug: quiet, info: quiet, warn: quiet, error: quiet },
    signal: new AbortController().signal,
    check: async () => {},
    join: (own) => cadastre.join({ ...own, address: "b:1" }),
  });
  onTestFinished(() => sidecar.close().then(() => cluster.close()));
  const reports = vi.spyOn(ownership, "reportReadiness");
  await sidecar.start();
  await eventually(() => expect(sidecar.facts().hooks.ok).toBe(1));
  // The leader has heard what the service wants once it has answered a report made since.
  const isOffer = ([{ incomingMax }]: (typeof reports.mock.calls)[0]) => incomingMax !== undefined;
  if (/incoming/i.test(events ?? "")) {
    await eventually(() => expect(reports.mock.calls.some(isOffer)).toBe(true));
    await reports.mock.results[reports.mock.calls.findIndex(isOffer)]?.value;
  }
  await eventually(() => ownership.drainNode({ nodeId: "a" }));
  const heard = (event: string): Body[] => service.hooks.filter((one) => one.event === event);
  const until = async (event: string, count = 1): Promise<Body> => {
    await eventually(() => expect(heard(event)).toHaveLength(count));
    return there(heard(event).at(-1));
  };
  return { heard, held, owner, service, sidecar, until };
}

test.each([undefined, "outgoing"])("a service that answers %s is not asked", async (events) => {
  const { service, until } = await drainTo(events);
  expect(await until("acquired")).not.toHaveProperty("prepared");
  expect(service.heard).toEqual(["reset", "acquired"]);
});

test("a service that has asked hears incoming, and its id again in acquired", async () => {
  const { held, owner, service, until } = await drainTo("later, Incoming");
  const { preparation, ...body } = await until("incoming");
  const range = owner.ranges()[0]?.rangeId;
  expect(body).toEqual({
    event: "incoming",
    node: "b",
    keyspace: "t",
    range,
    span: "-",
    epochFloor: "0",
  });
  held[0]?.end();
  expect((await until("acquired")).prepared).toBe(there(preparation));
  expect(service.heard).toEqual(["reset", "incoming", "acquired"]);
});

test("a failed incoming is cancelled, and the range comes unprepared", async () => {
  const { held, until } = await drainTo("incoming");
  const { preparation } = await until("incoming");
  held[0]?.writeHead(500).end();
  const cancelled = { event: "cancelled", node: "b", keyspace: "t", preparation };
  expect(await until("cancelled")).toEqual(cancelled);
  expect(await until("acquired")).not.toHaveProperty("prepared");
});

test("loads that hang hold up no acquired, and are closed when their owner is out of time", async () => {
  const { heard, held, owner, sidecar, until } = await drainTo("incoming", 3);
  await until("incoming", 2);
  held[0]?.end();
  await until("incoming", 3);
  await until("acquired");
  await owner.leave({ timeoutMs: 2_000 });
  await until("acquired", 3);
  await until("cancelled", 2);
  const ids = heard("incoming").map(({ preparation }) => preparation);
  expect(heard("acquired").map(({ prepared }) => prepared)).toEqual([ids[0], undefined, undefined]);
  expect(new Set(heard("cancelled").map((one) => one.preparation))).toEqual(new Set(ids.slice(1)));
  await eventually(() => expect(held.slice(1).every(({ destroyed }) => destroyed)).toBe(true));
  expect(sidecar.facts().hooks.failed).toBe(0);
});

test("a service that has restarted is not told of its earlier process's load", async () => {
  const { held, owner, service, sidecar, until } = await drainTo("incoming");
  let endFlush = quiet;
  const flush: () => unknown = () => new Promise<void>((resolve) => (endFlush = resolve));
  owner.on("releasing", flush);
  await until("incoming");
  held[0]?.end();
  await eventually(() => expect(endFlush).not.toBe(quiet));
  service.stop();
  await eventually(() => expect(sidecar.facts().problem).toBeDefined());
  await service.listen();
  await until("reset", 2);
  endFlush();
  expect(await until("acquired")).not.toHaveProperty("prepared");
  expect(service.heard).not.toContain("cancelled");
});
