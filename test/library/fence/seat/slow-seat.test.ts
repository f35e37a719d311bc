// A seat keeps a lease of 10 s while its process blocks in steps, or its servers are slow (law 43).
import { describe, expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { inSteps, slowWays } from "../../client/slow-ways.ts";
import { refuse } from "../../client/support.ts";
import { there } from "../../../kit/there.ts";
import { ADDRESSES, FakeDirectory } from "../fake-directory.ts";
import { threadOf } from "../fake-thread.ts";

const KEY = utf8ToBytes("a");

/** With a thread, the ways are those of the thread, which never pauses. */
async function world(hasThread: boolean, firstMs = 4) {
  const directory = new FakeDirectory();
  const { network } = directory;
  directory.model.leaseMs = 10_000;
  const own = new ProcessClock(directory.clock);
  const ways = { ms: (_address: string): number => firstMs };
  slowWays(network, (address) => ways.ms(address), hasThread ? undefined : own);
  const pass = (ms: number): Promise<void> => directory.pass(ms, 250);
  const client = network.client(ADDRESSES, "client-1", 7, own);
  const openSender = hasThread ? threadOf(directory, own) : undefined;
  const taking = directory.seat({ client, clock: own, timers: own, openSender });
  await pass(100 + 6 * firstMs);
  const seat = await taking;
  await directory.grant(0);
  await pass(100 + 3 * firstMs);
  expect(seat.isHeld("k", KEY)).toBe(true);
  const expectKept = (): void => {
    expect(directory.kinds()).not.toContain("expired");
    expect(seat.isHeld("k", KEY)).toBe(true);
  };
  const renewedAt = (): string[] => network.addressesOf("renew");
  return { directory, expectKept, own, pass, renewedAt, seat, ways };
}

/** When a fault begins, after a renewal. */
const PHASES_MS = [0, 700, 1_400, 2_100, 2_800];

test.each([
  ...[100, 600, 1_500, 2_000, 3_000, 3_100].map((stepMs) => [stepMs, false] as const),
  ...[3_000, 6_000].map((stepMs) => [stepMs, true] as const),
])("steps of %i ms cost no lease (thread: %s)", async (stepMs, hasThread) => {
  for (const phaseMs of PHASES_MS) {
    const { expectKept, own, pass } = await world(hasThread);
    await pass(phaseMs);
    await inSteps(own, pass, { stepMs, forMs: 30_000 });
    expectKept();
  }
});

test("a process that has paused renews at once, because more pauses may follow", async () => {
  const { own, pass, renewedAt } = await world(false);
  const before = renewedAt().length;
  await inSteps(own, pass, { stepMs: 2_000, forMs: 2_000 });
  expect(renewedAt()).toHaveLength(before + 1);
});

test.each(PHASES_MS)("one pause of 6.2 s costs no lease, %i ms after a renewal", async (ms) => {
  const { expectKept, own, pass } = await world(false);
  await pass(ms);
  await inSteps(own, pass, { stepMs: 6_200, forMs: 6_200 });
  await pass(10_000);
  expectKept();
});

describe.each([false, true])("thread: %s", (hasThread) => {
  test.each([1_200, 2_000, 3_000, 4_000])("all answers come to take %i ms", async (ms) => {
    const { directory, expectKept, pass, renewedAt, ways } = await world(hasThread);
    ways.ms = () => ms;
    await pass(20_000);
    const before = renewedAt().length;
    await pass(30_000);
    expectKept();
    // One in each interval, and few hedges.
    expect(renewedAt().length - before).toBeLessThan(20);
    expect(directory.kinds()).not.toContain("sessionClosed");
  });

  test("a seat joins, accepts and releases while every answer takes 3 s", async () => {
    const { directory, pass, seat } = await world(hasThread, 3_000);
    await Promise.all([seat.release("all"), pass(5_000)]);
    expect(directory.model.ranges[0]?.node).toBeUndefined();
    expect(directory.kinds()).not.toContain("refused");
  });

  test.each(PHASES_MS)(
    "answers take 2 s, and an election of 2 s begins after %i ms",
    async (ms) => {
      const { directory, expectKept, pass, ways } = await world(hasThread);
      ways.ms = () => 2_000;
      await pass(20_000 + ms);
      const elected = new Promise<void>((resolve) => void directory.clock.after(2_000, resolve));
      directory.override = () => elected.then(() => refuse("UNCERTAIN"));
      await pass(1_900);
      directory.override = undefined;
      await pass(20_000);
      expectKept();
    },
  );

  test.each([1_000, 2_500, 5_000, Infinity])("a server that takes %d ms is left", async (ms) => {
    const { expectKept, pass, renewedAt, ways } = await world(hasThread);
    const slow = there(renewedAt().at(-1));
    ways.ms = (address) => (address === slow ? ms : 4);
    await pass(5_000);
    const before = renewedAt().length;
    await pass(60_000);
    expectKept();
    expect(
      renewedAt()
        .slice(before)
        .filter((one) => one === slow).length,
    ).toBeLessThanOrEqual(2);
  });

  test("a late answer counts from its request's first transmission (law 10)", async () => {
    const { directory, pass, seat, ways } = await world(hasThread);
    let sentMs: number | undefined;
    ways.ms = () => {
      if (sentMs !== undefined) return Infinity;
      sentMs = directory.clock.nowMs();
      return 5_000;
    };
    await pass(10_000);
    const endMs = there(sentMs) + (10_000 * 0.99) / 1.01 - 250;
    await pass(endMs - directory.clock.nowMs() - 1);
    expect(seat.isHeld("k", KEY)).toBe(true);
    await pass(2);
    expect(seat.isHeld("k", KEY)).toBe(false);
  });

  test.each([2_000, 4_000])("a session's end is noticed when answers take %i ms", async (ms) => {
    const { directory, pass, ways } = await world(hasThread);
    ways.ms = () => ms;
    await pass(10_000);
    directory.isSessionOpen = false;
    await pass(20_000);
    expect(directory.kinds().filter((kind) => kind === "sessionOpened")).toHaveLength(2);
  });
});
