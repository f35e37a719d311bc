// A call to a silent server is also sent to another one, once, and only where that is harmless.
import { expect, test } from "vitest";
import type { GroupId, Incarnation } from "../../../src/common/base/brands.ts";
import type { CallOptions } from "../../../src/library/client/calls/call.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { there } from "../../kit/there.ts";
import {
  type Answer,
  answer,
  errorOf,
  FakeNetwork,
  type Handler,
  refuse,
  status,
} from "./support.ts";

const ADDRESSES = ["a:1", "b:1", "c:1"];
const OWNER = { nodeId: "n1", incarnation: 1 as Incarnation };

const read = (client: Client, options?: CallOptions): Promise<unknown> =>
  client.directory.lookup({ keyspace: "k", key: "x", hashKey: false }, options);
const mutate = (client: Client, options?: CallOptions): Promise<unknown> =>
  client.ownership.openSession({ owner: OWNER, group: 1 as GroupId }, options);

/** The client's preferred server is `first`. Then each server does as it is told. */
async function world() {
  const network = new FakeNetwork();
  network.serve(ADDRESSES, (method) => (method === "getStatus" ? status(ADDRESSES) : answer()));
  const client = network.client(ADDRESSES);
  await read(client);
  await network.clock.advance(1_000);
  const first = there(network.calls[0]).address;
  const others = ADDRESSES.filter((address) => address !== first);
  network.calls.length = 0;
  const startMs = network.clock.nowMs();
  const after =
    (ms: number, what: Answer): Handler =>
    (method) =>
      method === "getStatus"
        ? status(ADDRESSES)
        : new Promise((resolve) => void network.clock.after(ms, () => resolve(what)));
  const sent = () =>
    network.calls
      .filter(({ method }) => method !== "getStatus")
      .map(({ address, atMs }) => [address === first ? "first" : "other", atMs - startMs]);
  /** Runs the clock, and answers when the call ended. */
  const finish = async (call: Promise<unknown>): Promise<number> => {
    const endedMs = call.catch(() => {}).then(() => network.clock.nowMs() - startMs);
    await network.clock.advance(10_000);
    return endedMs;
  };
  return { network, client, first, others, after, sent, finish };
}

test.each([read, mutate])("a frozen server costs half a second (%#)", async (call) => {
  const { client, finish, first, network, sent } = await world();
  let signal: AbortSignal | undefined;
  network.serve([first], (_method, _request, context) => {
    signal ??= context.signal;
    return new Promise(() => {});
  });
  const running = call(client).then(() => call(client));
  expect(await finish(running)).toBe(500);
  await running;
  expect(sent()).toEqual([
    ["first", 0],
    ["other", 500],
    ["other", 500],
  ]);
  expect(signal?.aborted).toBe(true);
});

test.each([
  { patienceMs: 2_000, agoMs: 29_000, deadlineMs: 9_000, hedgeMs: 2_000 },
  { patienceMs: 2_000, agoMs: 30_000, deadlineMs: 9_000, hedgeMs: 500 },
  { patienceMs: 2_000, agoMs: 0, deadlineMs: 1_500, hedgeMs: 1_000 },
  { patienceMs: 60_000, agoMs: 0, deadlineMs: 9_000, hedgeMs: 3_000 },
])("the patience that a crowded server has asked for delays a hedge: %j", async (given) => {
  const { agoMs, deadlineMs, hedgeMs, patienceMs } = given;
  const { client, finish, first, network, sent } = await world();
  network.serve([first], () => answer({ patienceMs }));
  await read(client);
  await network.clock.advance(agoMs);
  network.serve([first], () => new Promise(() => {}));
  await finish(read(client, { deadlineMs }));
  expect(sent().slice(1)).toEqual([
    ["first", agoMs],
    ["other", agoMs + hedgeMs],
  ]);
});

test("with patience, a call still gets past two frozen servers", async () => {
  const { client, finish, first, network, others } = await world();
  network.serve([first], () => answer({ patienceMs: 3_000 }));
  await read(client);
  let asked = 0;
  network.serve([first, ...others], (method) =>
    method !== "getStatus" && ++asked === 3 ? answer() : new Promise(() => {}),
  );
  const reading = read(client, { deadlineMs: 10_000 });
  expect(await finish(reading)).toBeLessThan(7_000);
  await reading;
});

test("a slow server's answer still counts when the others are down", async () => {
  const { after, client, finish, first, network, others, sent } = await world();
  network.serve([first], after(1_500, answer()));
  network.serve(others, () => refuse("TRANSIENT"));
  const running = mutate(client);
  expect(await finish(running)).toBe(1_500);
  await running;
  expect(sent().filter(([to]) => to === "first")).toHaveLength(1);
});

test("a server that answers other calls is busy and not silent, so it is waited for", async () => {
  const { after, client, finish, first, network, sent } = await world();
  const slow = after(1_200, answer());
  network.serve([first], (method, ...rest) =>
    method === "openSession" ? slow(method, ...rest) : answer(),
  );
  for (const atMs of [300, 700]) network.clock.after(atMs, () => void read(client));
  expect(await finish(mutate(client))).toBe(1_200);
  expect(sent().filter(([to]) => to === "other")).toEqual([]);
});

test("a cluster that is slow for everybody is asked twice only once", async () => {
  const { after, client, finish, network, sent } = await world();
  network.serve(ADDRESSES, after(800, answer()));
  await finish(read(client).then(() => read(client).then(() => read(client))));
  expect(sent()).toHaveLength(4);
});

test.each([
  ["the hedge", refuse("NOT_FOUND"), answer()],
  ["the first attempt", answer(), refuse("NOT_FOUND")],
])("a mutation succeeds if only %s does, although it answers last", async (_, early, late) => {
  const { after, client, finish, first, network, others } = await world();
  network.serve([first], after(early.ok ? 900 : 600, early));
  network.serve(others, after(late.ok ? 400 : 100, late));
  const running = mutate(client);
  expect(await finish(running)).toBe(900);
  await running;
});

test.each([
  ["notApplied", refuse("NOT_FOUND")],
  ["unknown", refuse("UNCERTAIN")],
])("a refused mutation's outcome is %s, by both attempts", async (outcome, ofFirst) => {
  const { after, client, finish, first, network, others } = await world();
  network.serve([first], after(900, ofFirst));
  network.serve(others, () => refuse("NOT_FOUND"));
  const running = mutate(client);
  expect(await finish(running)).toBe(900);
  expect(await errorOf(running)).toMatchObject({ reason: "NOT_FOUND", outcome });
});

test("a refused read does not wait for the silent server", async () => {
  const { client, finish, first, network, others } = await world();
  network.handlers.delete(first);
  network.serve(others, () => refuse("NOT_FOUND"));
  const running = read(client);
  expect(await finish(running)).toBe(500);
  expect(await errorOf(running)).toMatchObject({ reason: "NOT_FOUND" });
});

test.each([
  ["when the caller says so", (client: Client) => mutate(client, { hedgeMs: Infinity })],
  ["with a limit for each attempt", (client: Client) => mutate(client, { attemptMs: 2_000 })],
  [
    "if a late copy could undo the next call",
    (client: Client) => client.keyspaces.abortImport({ keyspace: "k", importId: "i" }),
  ],
])("a call is not hedged %s", async (_, call) => {
  const { client, finish, first, network } = await world();
  network.handlers.delete(first);
  expect(await finish(call(client))).toBe(2_000);
});
