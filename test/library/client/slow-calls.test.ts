// A call's waits follow measured answers, and leave out the caller's own pauses (law 43).
import { expect, test } from "vitest";
import type { GroupId, Incarnation } from "../../../src/common/base/brands.ts";
import type { CallOptions } from "../../../src/library/client/calls/call.ts";
import { despiteLoad } from "../../../src/library/client/until-available.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { there } from "../../kit/there.ts";
import { inSteps, slowWays } from "./slow-ways.ts";
import { answer, errorOf, FakeNetwork, refuse } from "./support.ts";

const ADDRESSES = ["a:1", "b:1", "c:1"];
const OWNER = { nodeId: "n1", incarnation: 1 as Incarnation };

/** After one fast call, which `first` has answered. */
async function world(addresses = ADDRESSES) {
  const network = new FakeNetwork();
  const own = new ProcessClock(network.clock);
  const ways = { ms: (_address: string): number => 4 };
  network.serve(addresses, () => answer());
  slowWays(network, (address) => ways.ms(address), own);
  const client = network.client(addresses, "client-1", 7, own);
  const pass = (ms: number): Promise<void> => network.clock.advance(ms);
  /** Answers how long the call took, or throws its error. */
  const start = async (options?: CallOptions): Promise<number> => {
    const startMs = own.nowMs();
    await client.ownership.openSession({ owner: OWNER, group: 1 as GroupId }, options);
    return Math.round(own.nowMs() - startMs);
  };
  const timed = async (options?: CallOptions): Promise<number> =>
    (await Promise.all([start(options), pass(6_000)]))[0];
  await timed();
  const first = there(network.calls.splice(0)[0]).address;
  const asked = (): string[] => network.addressesOf("openSession");
  return { asked, first, network, own, pass, start, timed, ways };
}

test.each([600, 1_500, 3_000, 6_000])("an answer is read after a pause of %i ms", async (ms) => {
  const { asked, first, own, pass, start, timed, ways } = await world();
  ways.ms = () => 400;
  const running = start();
  await inSteps(own, pass, { stepMs: ms, forMs: ms });
  expect(await running).toBe(ms);
  expect(asked()).toEqual([first]);
  // The pause was not taken for the cluster's speed.
  ways.ms = (address) => (address === first ? Infinity : 4);
  expect(await timed()).toBe(504);
});

test("a pause does not count towards the hedge", async () => {
  const { asked, first, own, pass, start, ways } = await world();
  ways.ms = () => 1_100;
  const running = start();
  await inSteps(own, pass, { stepMs: 1_000, forMs: 1_000 });
  await pass(1_000);
  expect(await running).toBe(1_100);
  expect(asked()).toEqual([first]);
});

test("a given deadline and a given attempt time run during a pause", async () => {
  const { asked, own, pass, start, ways } = await world();
  ways.ms = () => Infinity;
  const ending = errorOf(start({ deadlineMs: 2_500, attemptMs: 1_000 }));
  await inSteps(own, pass, { stepMs: 1_400, forMs: 2_800 });
  expect(await ending).toMatchObject({ reason: "UNCERTAIN" });
  expect(asked()).toHaveLength(2);
});

test.each([1, 3])("%i servers that are slow alike are waited for", async (count) => {
  const { asked, timed, ways } = await world(ADDRESSES.slice(0, count));
  ways.ms = () => 2_400;
  await timed();
  await timed();
  const before = asked().length;
  ways.ms = () => 4_500;
  expect(await timed()).toBe(4_500);
  expect(asked()).toHaveLength(before + 1);
});

test("a server that has become slow gradually is left for a faster one", async () => {
  const { first, timed, ways } = await world();
  for (const ms of [450, 800, 1_500, 1_500, 1_500]) {
    ways.ms = (address) => (address === first ? ms : 4);
    await timed();
  }
  expect(await timed()).toBe(4);
});

test.each([
  [240, 240],
  [260, 4],
  [400, 4],
  [490, 4],
  [700, 4],
])("with one server that answers in %i ms, calls come to take %i ms", async (slowMs, endMs) => {
  const { first, timed, ways } = await world();
  ways.ms = (address) => (address === first ? slowMs : 4);
  for (let count = 0; count < 3; count++) await timed();
  expect(await timed()).toBe(endMs);
});

test.each([
  ["a cluster that is busy for 20 s", 20_000, false, "answered"],
  ["a cluster that stays silent", Infinity, false, 30],
  ["a cluster that is down", Infinity, true, 5],
])("the first read of a join meets %s", async (_, busyMs, isDown, outcome) => {
  const { network, own, pass, start, ways } = await world();
  const startMs = own.nowMs();
  ways.ms = () => (own.nowMs() - startMs < busyMs ? Infinity : 4);
  if (isDown) network.serve(ADDRESSES, () => refuse("TRANSIENT"));
  const ending = despiteLoad(() => start(), { timers: own }).then(
    () => "answered",
    () => Math.round((own.nowMs() - startMs) / 1_000),
  );
  await pass(40_000);
  expect(await ending).toBe(outcome);
});
