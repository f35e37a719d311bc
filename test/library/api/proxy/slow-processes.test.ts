// Writes that cannot be repeated, while a hand-over meets a slow owner or a paused proxy.
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Pool } from "../../../../src/library/http-client/pool.ts";
import { HELD_HEADER } from "../../../../src/library/proxy/headers.ts";
import { there } from "../../../kit/there.ts";
import { FACES, fleet, send } from "./fleet.ts";

const POST = { method: "POST", body: "x" };

/** Node b forwards a write to node a, which reads it only when the test says so. */
async function unreadWrite(face: (typeof FACES)[number], refusesForMs = 0) {
  const it = await fleet(face, undefined, { leaseMs: 60_000 });
  const { a, b, world } = it;
  const serve = a.server.listeners("request")[0] as RequestListener;
  const unread: [IncomingMessage, ServerResponse][] = [];
  const untilMs = world.clock.nowMs() + refusesForMs;
  a.server.removeAllListeners("request").on("request", (request, response) => {
    if (world.clock.nowMs() >= untilMs) unread.push([request, response]);
    else response.writeHead(503).end('{"error":{"reason":"TRANSIENT"}}');
  });
  const sent = send(b, undefined, POST);
  await world.until(() => unread.length === 1);
  const [request, response] = there(unread[0]);
  return { ...it, sent, response, read: (): unknown => serve(request, response) };
}

describe.each(FACES)("%s", (face) => {
  test.each([
    [2_000, 200, ["b"]],
    [18_000, 200, ["b"]],
    [20_200, 502, []],
  ])("a write that its former owner reads after %i ms gets %i", async (ms, status, ranAt) => {
    const { b, read, seen, sent, world } = await unreadWrite(face);
    await Promise.all([world.grant(b.node), world.pass(ms)]);
    read();
    expect([(await sent).status, seen.map(({ id }) => id)]).toEqual([status, ranAt]);
  });

  test("the proxy's own pause does not count against the owner", async () => {
    const { read, sent, world } = await unreadWrite(face);
    world.clock.freeze(21_000);
    await world.pass(500);
    read();
    expect(await sent).toMatchObject({ status: 200, body: "a" });
  });

  test.each([
    [4_500, 200],
    [5_200, 502],
  ])("a write that is sent near its deadline and read after %i ms gets %i", async (ms, status) => {
    const { read, sent, world } = await unreadWrite(face, 17_000);
    await world.pass(ms);
    read();
    expect((await sent).status).toBe(status);
  });

  test.each([
    [5_000, 200],
    [21_500, 502],
  ])("a write that is held for a restart and sent back after %i ms gets %i", async (ms, status) => {
    const { b, read, response, sent, world } = await unreadWrite(face);
    response.socket?.write(`HTTP/1.1 102 Processing\r\n${HELD_HEADER}: 1\r\n\r\n`);
    await Promise.all([world.grant(b.node), world.pass(ms)]);
    read();
    expect((await sent).status).toBe(status);
  });

  test.each([
    [3_000, 3_000, 200],
    [3_000, 4_000, 502],
    [9_000, 200, 502],
  ])(
    "in a drain of 4 s, a pause of %i ms and %i ms of work give %i",
    async (pauseMs, workMs, status) => {
      const { a, b, seen, world } = await fleet(face, () => {}, {
        drainMs: 4_000,
        leaseMs: 60_000,
      });
      const sent = send(a, undefined, POST);
      await world.until(() => seen.length === 1);
      await world.ask(b.node);
      await world.pass(500);
      world.clock.freeze(pauseMs);
      await world.pass(workMs);
      there(seen[0]).response.end();
      expect((await sent).status).toBe(status);
    },
  );
});

test.each([
  ["POST", true],
  ["PUT", false],
])("both hops tell their pool whether a %s is unrepeatable", async (method, isUnrepeatable) => {
  const { b } = await fleet("proxy");
  const added = vi.spyOn(Pool.prototype, "take");
  onTestFinished(() => added.mockRestore());
  await send(b, undefined, { method });
  expect(added.mock.calls.map(([, told]) => told)).toEqual([isUnrepeatable, isUnrepeatable]);
});
