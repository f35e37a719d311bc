// What a seat sends while its servers are late or silent, and before that (law 51).
import { describe, expect, test } from "vitest";
import { failed } from "../../../../src/common/base/result.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { slowWays } from "../../client/slow-ways.ts";
import { refusal, refuse } from "../../client/support.ts";
import { ADDRESSES, FakeDirectory } from "../fake-directory.ts";
import { threadOf } from "../fake-thread.ts";

async function world(hasThread = false, firstMs = 4) {
  const directory = new FakeDirectory();
  const { network } = directory;
  directory.model.leaseMs = 10_000;
  const own = new ProcessClock(directory.clock);
  const ways = { ms: firstMs };
  slowWays(network, () => ways.ms);
  const pass = (ms: number): Promise<void> => directory.pass(ms, 250);
  const client = network.client(ADDRESSES, "client-1", 7, own);
  const openSender = hasThread ? threadOf(directory, own) : undefined;
  const taking = directory.seat({ client, clock: own, timers: own, openSender });
  await pass(100 + 6 * firstMs);
  await taking;
  await directory.grant(0);
  await pass(1_000 + 3 * firstMs);
  network.calls.length = 0;
  return { directory, network, own, pass, ways };
}

describe.each([false, true])("thread: %s", (hasThread) => {
  test("silent servers get one copy of one renewal each, until its deadline", async () => {
    const { directory, network, pass, ways } = await world(hasThread);
    ways.ms = Infinity;
    await pass(60_000);
    for (const address of ADDRESSES) {
      const copies = network.callsOf("renew").filter((one) => one.address === address);
      expect(copies.length).toBeOneOf([5, 6]);
      for (const [at, { atMs, timeoutMs }] of copies.slice(0, -1).entries())
        expect(copies[at + 1]?.atMs).toBeGreaterThanOrEqual(atMs + timeoutMs - 10);
    }
    // Two checks at first and then one in 10 s, with two status reads each.
    expect(network.callsOf("getStatus").length).toBeLessThanOrEqual(18);
    // The application hears of it as early as if each renewal had failed.
    const kinds = directory.kinds();
    expect(kinds.indexOf("renewalFailed")).toBeLessThan(kinds.indexOf("expired"));
  });

  test("a holder that pauses while its renewal is open gets no second one", async () => {
    const { network, own, pass, ways } = await world(hasThread);
    ways.ms = 8_000;
    while (network.callsOf("renew").length === 0) await pass(50);
    await pass(1_200);
    own.pause();
    await pass(6_000);
    const pairs = network.callsOf("renew").map(({ request }) => JSON.stringify(request));
    expect(new Set(pairs).size).toBe(1);
  });
});

test("servers that refuse everything are searched ever more rarely", async () => {
  const { directory, network, pass } = await world();
  directory.override = () => refuse("TRANSIENT");
  await pass(30_000);
  const before = network.callsOf("getStatus").length;
  expect(before).toBeGreaterThan(2 * ADDRESSES.length);
  await pass(60_000);
  expect(network.callsOf("getStatus").length - before).toBeOneOf([15, 18]);
});

test("a watch that no server can serve is begun twice in a lease", async () => {
  const { directory, network, pass } = await world();
  for (const address of ADDRESSES)
    network.watches.set(address, async function* () {
      yield failed(refusal("TRANSIENT"));
    });
  directory.cut(ADDRESSES);
  await pass(20_000);
  const before = network.callsOf("watch").length;
  await pass(60_000);
  expect(network.callsOf("watch").length - before).toBeOneOf([11, 12]);
  expect(directory.kinds()).toContain("renewalFailed");
});

test("a calm node connects to every server, and again to one that has restarted", async () => {
  const { network, pass } = await world();
  await pass(15_000);
  expect(network.connected).toEqual(new Set(ADDRESSES));
  await pass(120_000);
  expect(network.dials).toHaveLength(ADDRESSES.length);
  network.connected.delete("b:1");
  await pass(15_000);
  expect(network.connected).toContain("b:1");
});

test("with a renewal thread, the holder's own client connects to every server too", async () => {
  const { network, pass } = await world(true);
  network.connected.add = () => network.connected;
  await pass(14_000);
  expect(new Set(network.dials.map(({ channel }) => channel)).size).toBe(2 * ADDRESSES.length);
});

test("a server that stays down is dialled ever more rarely", async () => {
  const { directory, network, pass } = await world();
  directory.cut(["b:1"]);
  await pass(600_000);
  const count = network.dials.filter(({ address }) => address === "b:1").length;
  expect(count).toSatisfy((dials: number) => dials >= 8 && dials <= 24);
});

test("a node whose renewals are late makes no spare connections", async () => {
  const { network, pass } = await world(false, 1_200);
  await pass(60_000);
  expect(network.dials).toEqual([]);
});
