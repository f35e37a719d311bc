// Responses from an owner's address that no node has marked as its service's.
import type { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { fleet, OPTIONS, send } from "./fleet.ts";

const HANDSHAKE = { connection: "Upgrade", upgrade: "websocket" };
const whole = (status: number, body = ""): string =>
  `HTTP/1.1 ${status} X\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`;

/** Node a owns the key, but something else answers at its port. */
async function withStranger(answer: string) {
  const it = await fleet("middleware");
  const answered: Duplex[] = [];
  it.a.server.removeAllListeners("connection").on("connection", (socket: Duplex) => {
    socket.on("error", () => {}).once("data", () => answered.push(socket.end(answer)));
  });
  return { ...it, answered };
}

test.each([
  ["status 200", whole(200), {}],
  ["status 404", whole(404), {}],
  ["status 500", whole(500), {}],
  ["a large body", whole(200, "x".repeat(300_000)), {}],
  ["half a body", whole(200, "ab").slice(0, -1), {}],
  ["an upgrade", "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", HANDSHAKE],
])("a GET that is answered with %s is sent four times", async (_name, answer, headers) => {
  const { answered, b } = await withStranger(answer);
  expect([(await send(b, undefined, { headers })).status, answered.length]).toEqual([502, 4]);
});

test.each([
  ["another program", whole(404), 4],
  ["a mesh, which runs nothing,", whole(503), 6],
  ["a guard that lacks the lease", whole(409, '{"error":{"reason":"NOT_OWNER"}}'), 6],
])("while %s answers for the owner, a GET waits for the next one", async (_name, text, sent) => {
  const { answered, b, world } = await withStranger(text);
  const answer = send(b);
  await world.until(() => answered.length >= sent);
  await world.grant(b.node, "a test");
  expect((await answer).body).toBe("b");
});

test("a caller hears that another instance answers at the owner's address", async () => {
  const { b, world } = await fleet("proxy", undefined, { deadlineMs: 12_000 });
  await world.grant(await world.join("c", { address: b.address }));
  let answer: Awaited<ReturnType<typeof send>> | undefined;
  void send(b).then((one) => (answer = one));
  await world.until(() => answer !== undefined);
  expect(answer?.status).toBe(503);
  expect(answer?.body).toContain(
    "at the address of node c, so check the address that it advertises",
  );
  expect(answer?.body).not.toContain(b.address);
  // Another proxy that tries the address must not take the answer for the owner's.
  world.cadastre.gateway(OPTIONS);
  await world.until(async () => {
    const { problems } = await world.cadastre.client.directory.getVerdict({});
    return problems.every(({ kind }) => kind !== "linkSuspect");
  });
  const verdict = await world.cadastre.client.directory.getVerdict({});
  expect(JSON.stringify(verdict)).toContain("node c is unreachable");
});
