/**
 * Measures what the hooks for logs, spans and metrics cost a request when nobody uses them, next to
 * the cheapest HTTP request that there is: in one process, without sockets, to an empty handler.
 */

import { NodeObserver } from "../../src/library/node/node-observer.ts";
import { RouteObserver } from "../../src/library/routes/route-observer.ts";
import { traceHeaders } from "../../src/library/observe/tracing.ts";
import { systemClock as clock } from "../../src/directory/server/transport/system.ts";
import { createTestCluster } from "../../src/testing/index.ts";

async function report(what: string, count: number, run: () => Promise<unknown>): Promise<void> {
  const rounds: number[] = [];
  while (rounds.length < 5) {
    const before = process.cpuUsage();
    for (let left = count; left > 0; left--) await run();
    const { system, user } = process.cpuUsage(before);
    rounds.push((system + user) / count);
  }
  process.stdout.write(`${what}: ${Math.min(...rounds).toFixed(2)} µs of processor time\n`);
}

const cluster = createTestCluster();
const cadastre = cluster.connect();
await cadastre.ensureKeyspace("kv", { data: "none", partitions: 1 });
(await cadastre.join({ id: "a", address: "a:80", keyspaces: ["kv"] })).http(() => ({}));
const kv = await cadastre.routes("kv");
await report("a request", 2_000, () => kv.fetch("apple"));
await cluster.close();

const routes = new RouteObserver({ clock }, "kv");
const node = new NodeObserver({ clock }, "a", () => []);
const done = Promise.resolve(undefined as never);
const nothing = (): Promise<never> => done;
await report("its hooks", 1_000_000, () => {
  void routes.request(nothing, nothing);
  return node.request({ headers: traceHeaders() }, nothing, nothing);
});
