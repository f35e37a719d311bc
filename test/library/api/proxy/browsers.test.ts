// What browsers need of the proxy: an EventSource that reconnects, and answers to CORS preflights.
import http from "node:http";
import { text } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { FACES, fleet, type Handler, listen, open, OPTIONS, send } from "./fleet.ts";

const origin = "https://app.example";
const EVENT_SOURCE = { accept: "text/event-stream", origin, connection: "keep-alive" };
const PREFLIGHT = {
  method: "OPTIONS",
  headers: { origin, "access-control-request-method": "PUT" },
};

describe.each(FACES)("%s", (face) => {
  test.each([
    ["is down", "not-applied", 503],
    ["breaks every connection", "unknown", 502],
  ])("an EventSource gets a broken stream if the owner %s", async (fault, outcome, status) => {
    const { a, b } = await fleet(face, ({ socket }) => socket.destroy(), { deadlineMs: 3_000 });
    if (fault === "is down") a.kill();
    const response = await open(b, undefined, { headers: EVENT_SOURCE });
    expect([response.statusCode, response.headers]).toMatchObject([
      200,
      {
        "content-type": "text/event-stream",
        "access-control-allow-origin": origin,
        "cadastre-outcome": outcome,
      },
    ]);
    await expect(text(response)).rejects.toThrow("aborted");
    const others = [
      await send(b, undefined, { method: "POST", headers: EVENT_SOURCE }),
      await send(b, undefined, { headers: { accept: "application/json, text/event-stream" } }),
    ];
    expect(others).toMatchObject([{ status }, { status }]);
  });

  test("an EventSource is told of an error that will not pass", async () => {
    const { b } = await fleet(face);
    expect((await send(b, "/t/%ff", { headers: EVENT_SOURCE })).status).toBe(400);
  });

  async function withGateway(handle?: Handler) {
    const key = { header: "x-tenant" };
    const it = await fleet(face, handle, { key, partitions: 8 });
    const listener = it.world.cadastre.gateway({ ...OPTIONS, key });
    return { ...it, gateway: await listen(http.createServer(listener)) };
  }

  test("a gateway passes a preflight to a service, and no other request without a key", async () => {
    const { gateway, seen } = await withGateway((_, response) => response.writeHead(204).end());
    expect((await send(gateway, "/orders", PREFLIGHT)).status).toBe(204);
    expect((await send(gateway, "/orders", { method: "OPTIONS" })).status).toBe(400);
    expect(seen.map(({ request }) => request.headers)).toMatchObject([PREFLIGHT.headers]);
    expect(Object.keys(seen[0].request.headers).join()).not.toContain("cadastre");
  });

  test.each(["is down", "is frozen"])("a preflight avoids a service that %s", async (fault) => {
    const { a, gateway } = await withGateway((_, response, id) => id === "a" || response.end(id));
    if (fault === "is down") a.service.kill();
    // Each goes to an instance at random.
    const answers = await Promise.all(
      Array.from({ length: 16 }, () => send(gateway, "/", PREFLIGHT)),
    );
    expect(new Set(answers.map(({ body }) => body))).toEqual(new Set(["b"]));
  });

  test("a preflight gets 503 when no instance can be reached", async () => {
    const { a, b, gateway } = await withGateway();
    for (const { kill } of [a, b]) kill();
    expect((await send(gateway, "/", PREFLIGHT)).status).toBe(503);
  });
});
