// Routed chaos's recovery bound, in virtual time: no client stays at a dead node for longer than
// its lease and 2 s, although a busy cluster answers slowly and ends the lease late.
import { expect, test } from "vitest";
import { LEASE_MS, LEFT, REFUSED_CONNECTION, RoutingBench } from "./routing-bench.ts";

const KEYS = ["", "c", "f", "i", "l", "o", "r", "u"];

test.each([
  [100, 1_400],
  [300, 1_000],
  [500, 0],
])("lookups of %i ms, and a lease that ends %i ms late", async (lookupMs, lateMs) => {
  const world = new RoutingBench();
  const grant = (to: object): void =>
    world.commit(
      ...KEYS.map((start, at) => ({
        ...LEFT,
        id: `r${at}`,
        start,
        end: KEYS[at + 1] ?? "",
        ...to,
      })),
    );
  grant({});
  const caches = [await world.warm()];
  while (caches.length < 20) caches.push(await world.warm());
  const diedMs = world.clock.nowMs();
  world.lookupMs = lookupMs;
  world.nodes = ({ nodeId }) => (nodeId === "n1" ? REFUSED_CONNECTION : undefined);
  world.clock.after(LEASE_MS + lateMs, () => grant({ epoch: 20, node: "n2" }));
  await world.run(
    Promise.all(caches.flatMap((cache) => KEYS.map((key) => world.begin(cache, key)))),
  );
  const lastMs = world.sent.findLast(({ nodeId }) => nodeId === "n1")?.atMs ?? Infinity;
  expect(lastMs - diedMs).toBeLessThan(LEASE_MS + 2_000);
});

test("a cache whose watch no server can serve tries rarely, and returns (law 51)", async () => {
  const world = new RoutingBench();
  await world.open({ watch: true });
  const count = (): number => world.network.callsOf("watch").length;
  world.isUp = false;
  await world.clock.advance(10_000);
  const before = count();
  await world.clock.advance(60_000);
  expect(count() - before).toSatisfy((streams: number) => streams > 10 && streams < 25);
  world.isUp = true;
  await world.clock.advance(5_000);
  const after = count();
  await world.clock.advance(20_000);
  expect(count()).toBe(after);
});
