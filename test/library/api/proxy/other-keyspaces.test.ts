// A request for a range that was granted to a node of another service.
import { once } from "node:events";
import { expect, test } from "vitest";
import type { Middleware } from "../../../../src/index.ts";
import { FACES, fleet, listen, send } from "./fleet.ts";

const CASES = FACES.flatMap((face) => ["/t/:key", "/hello/:key"].map((key) => ({ face, key })));

test.each(CASES)("a $face that reads $key keeps it from its service", async ({ face, key }) => {
  const { a, b, world } = await fleet(face);
  await world.cadastre.ensureKeyspace("hello", { data: "none", placement: "manual" });
  const [port, service] = [await listen(), await listen()];
  const node = await world.join("other", { address: port.address, keyspaces: ["hello"] });
  node.on("warning", () => {});
  const options = { keyspace: "hello", key };
  const front: Middleware =
    face === "proxy"
      ? node.proxy({ memory: "keep", ...options, upstream: service.address })
      : node.middleware({ ...options, memory: "keep" });
  service.server.on("request", (_request, response) => response.end("other"));
  port.server.on("request", (request, response) =>
    front(request, response, () => response.end("other")),
  );
  await world.grant(node);

  const { epoch } = await world.rangeOf();
  const headers = {
    "cadastre-node": "other",
    "cadastre-keyspace": "kv",
    "cadastre-key": "apple",
    "cadastre-epoch": epoch,
  };
  const { body, status } = await send(port, undefined, { headers });
  expect([status, body]).toEqual([503, expect.stringContaining("did not join for keyspace kv")]);
  expect((await send(port, "/no-key")).body).toBe("other");

  const arrived = once(port.server, "request");
  const writing = send(b, undefined, { method: "POST", body: "x" });
  await arrived;
  await world.grant(a.node);
  expect(await writing).toMatchObject({ status: 200, body: "a" });
});
