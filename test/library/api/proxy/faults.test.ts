// Requests through a proxy or a middleware while ranges move and owners fail.
import { randomBytes } from "node:crypto";
import type { Writable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import type { Admission } from "../../../../src/library/fence/index.ts";
import type { StorageNode } from "../../../../src/index.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { FACES, fleet, type Handler, open, PATHS, send } from "./fleet.ts";

const UNKNOWN = { status: 502, headers: { "cadastre-outcome": "unknown" } };
const NOT_APPLIED = {
  status: 503,
  headers: { "cadastre-outcome": "not-applied", "retry-after": "1" },
};
/** Node a's application leaves its requests to the test. */
const stuckAtA: Handler = async (request, response, id) => {
  const { length } = await buffer(request);
  if (id !== "a") response.end(`${id} ${length}`);
};

/** The lease ends as after a pause of the process: no timer or event has told anybody yet. */
function silentExpiry({ seat }: StorageNode) {
  const [guard, admissions] = [seat.guard.bind(seat), [] as Admission[]];
  seat.guard = (request) => {
    const admitted = guard(request);
    if (admitted.ok) admissions.push(admitted.value);
    return admitted;
  };
  return () => {
    for (const one of admissions) one.assertStillHeld = () => ({ ok: false });
  };
}

describe.each(PATHS)("%s, entered at %s", (face, entry) => {
  test.each([10, 5 << 20])(
    "a POST of %i bytes waits through a hand-over, and runs once",
    async (bytes) => {
      const body = randomBytes(bytes);
      const it = await fleet(face, async (request, response) =>
        response.end(`${body.equals(await buffer(request))}`),
      );
      const [releasing, flushed] = [latch(), latch()];
      it.a.node.on("releasing", (): unknown => (releasing.open(), flushed.opened));
      await it.world.ask(it.b.node);
      await releasing.opened;
      const sent = send(it[entry], undefined, { method: "POST", body });
      await it.world.pass(600);
      expect(it[entry].front.stats().waiting).toBe(1);
      flushed.open();
      expect((await sent).body).toBe("true");
      expect(it.seen.map(({ id }) => id)).toEqual(["b"]);
    },
  );

  test.each([false, true])(
    "a hand-over waits for a running write (its caller has left: %s)",
    async (leaves) => {
      const it = await fleet(face, stuckAtA);
      const caller = new AbortController();
      const sent = send(it[entry], undefined, { method: "POST", signal: caller.signal }).catch(
        () => ({ body: "left" }),
      );
      await it.world.until(() => it.seen.length === 1);
      if (leaves) caller.abort();
      await it.world.ask(it.b.node);
      await it.world.pass(600);
      expect(it.b.node.ranges()).toEqual([]);
      it.seen[0].response.end("done");
      expect((await sent).body).toBe(leaves ? "left" : "done");
      await it.world.until(() => it.b.node.ranges().length === 1);
      expect(it.warnings).toEqual([]);
    },
  );

  // An application in the same process has read the body itself, so there is no copy.
  const hasCopy = face === "proxy" || entry === "b";
  test.each([
    ["GET", 0, true],
    ["PUT", 1 << 20, hasCopy],
    ["PUT", (1 << 20) + 1, false],
    ["POST", 0, false],
  ])(
    "when the owner loses the range, a %s of %i bytes is repeated: %s",
    async (method, bytes, isRepeated) => {
      const it = await fleet(face, stuckAtA);
      const sent = send(it[entry], undefined, { method, body: Buffer.alloc(bytes) });
      await it.world.until(() => it.seen[0]?.request.readableEnded);
      it.seen[0].response.setHeader("x-stale", "1");
      await it.world.grant(it.b.node, "a test");
      const answer = await sent;
      it.seen[0].response.setHeader("x-late", "1").writeHead(200).end("stale");
      expect(answer).toMatchObject(isRepeated ? { status: 200, body: `b ${bytes}` } : UNKNOWN);
      expect(answer.headers).not.toHaveProperty("x-stale");
      const [first, second = answer] = it.seen.map(({ request }) => request);
      expect(second.headers["cadastre-operation"]).toBe(first.headers["cadastre-operation"]);
      expect(it.seen).toHaveLength(isRepeated ? 2 : 1);
    },
  );

  test.each([
    [
      "the last bytes of a known length",
      { "content-length": 2 },
      (response: Writable) => response.write("2"),
    ],
    ["the end of a chunked body", {}, (response: Writable) => response.end()],
  ])("without the lease, the caller never gets %s", async (_name, headers, finish) => {
    const it = await fleet(face, (_request, response) =>
      response.writeHead(200, headers).write("1"),
    );
    const expire = silentExpiry(it.a.node);
    const response = await open(it[entry]);
    expire();
    finish(it.seen[0].response);
    await expect(text(response)).rejects.toThrow("aborted");
  });

  test("without the lease, the caller never gets a response that has only headers", async () => {
    const it = await fleet(face, (_request, response) => {
      expire();
      response.writeHead(204).flushHeaders();
    });
    const expire = silentExpiry(it.a.node);
    expect(await send(it[entry], undefined, { method: "POST" })).toMatchObject(UNKNOWN);
  });
});

describe.each(FACES)("%s", (face) => {
  test("a POST waits through a failover if it never reached the dead owner", async () => {
    const { a, b, world } = await fleet(face, stuckAtA);
    a.kill();
    await a.node.abandon();
    const sent = send(b, undefined, { method: "POST", body: "x" });
    await world.grant(b.node);
    expect((await sent).body).toBe("b 1");
  });

  test.each([false, true])(
    "a frozen owner is left when the map changes (it had accepted: %s)",
    async (accepts) => {
      const { a, b, world } = await fleet(face);
      a.server
        .removeAllListeners("request")
        .on("request", (_request, response) => accepts && response.writeProcessing());
      await a.node.abandon();
      const sent = ["GET", "POST"].map((method) => send(b, undefined, { method }));
      await world.grant(b.node);
      expect(await Promise.all(sent)).toMatchObject([{ body: "b" }, UNKNOWN]);
      expect(b.front.stats()).toMatchObject({ repeated: 1, unknown: 1 });
    },
  );

  test("waiting is bounded in number and in time", async () => {
    const { a, b, world } = await fleet(face, undefined, { maxWaiting: 2, deadlineMs: 2_000 });
    a.kill();
    const waiting = [send(b), send(b, undefined, { method: "POST" })];
    await world.until(() => b.front.stats().waiting === 2);
    expect((await send(b)).headers["cadastre-reason"]).toBe("OVERLOADED");
    expect(await Promise.all(waiting)).toMatchObject([NOT_APPLIED, NOT_APPLIED]);
    expect(b.front.stats()).toMatchObject({ waiting: 0, refused: 3 });
  });

  test("a node that leaves finishes the requests that it forwards", async () => {
    const { b, seen, world } = await fleet(face, stuckAtA);
    const sent = send(b, undefined, { headers: { connection: "keep-alive" } });
    await world.until(() => seen.length === 1);
    expect(await Promise.race([b.node.leave(), world.pass(2_000).then(() => "waits")])).toBe(
      "waits",
    );
    seen[0].response.end("done");
    expect(await sent).toMatchObject({ body: "done", headers: { connection: "close" } });
  });

  test("a request that breaks its service is repeated three times", async () => {
    const { b, seen, world } = await fleet(face, ({ socket }): unknown =>
      world.pass(500).then(() => socket.destroy()),
    );
    expect(await send(b)).toMatchObject(UNKNOWN);
    expect(seen).toHaveLength(4);
  });
});

test.each(["a", "b"] as const)(
  "a large POST at %s waits while the owner's service is down",
  async (entry) => {
    const errors: unknown[] = [];
    const it = await fleet("proxy", stuckAtA, { onUpstreamError: ({ code }) => errors.push(code) });
    it.a.service.kill();
    const sent = send(it[entry], undefined, { method: "POST", body: Buffer.alloc(3_000_000) });
    await it.world.until(() => errors.length > 2);
    await it.world.grant(it.b.node);
    expect([(await sent).body, errors[0]]).toEqual(["b 3000000", "ECONNREFUSED"]);
    expect(await send(it.a, "/health")).toMatchObject(NOT_APPLIED);
  },
);
