// Server-sent events and WebSockets through a proxy or a middleware.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Sender, WebSocketServer } from "ws";
import { FrameScanner } from "../../../../src/library/proxy/websocket/frames.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { StorageNode } from "../../../../src/index.ts";
import type { World } from "../../../kit/virtual/world.ts";
import {
  FACES,
  fleet,
  type Handler,
  listen,
  open,
  APP_OPTIONS,
  PATHS,
  realWorld,
  webSocket,
} from "./fleet.ts";

const events: Handler = (_request, response) =>
  response.writeHead(200, { "Content-Type": "text/event-stream" }).flushHeaders();

async function handOver(world: World, at: number, { node }: { node: StorageNode }) {
  const range = (await world.ranges())[at];
  const items = [{ ...expectedOf(range), nodeId: node.id }];
  await world.cadastre.client.ownership.grant({
    group: range.group,
    items,
    handOver: true,
    onlyUnowned: false,
  });
  await world.until(() => node.ranges().some(({ rangeId }) => rangeId === range.rangeId));
}

describe.each(PATHS)("%s, entered at %s", (face, entry) => {
  test("streams outlive the deadline, and close before `releasing` without delaying it", async () => {
    const it = await fleet(face, events, { deadlineMs: 1_000 });
    const [stream, room] = [await open(it[entry]), await webSocket(it[entry])];
    const closedAtService = once([...it.a.rooms.clients][0], "close");
    await it.world.pass(5_000);
    it.seen[0].response.write("data: 1\n\n");
    await once(stream, "readable");
    for (const data of [randomBytes(5), randomBytes(3 << 20)])
      expect(data.equals(await room.echo(data))).toBe(true);
    const counts = [it.a.front.stats().streams];
    it.a.node.on("releasing", () => {
      counts.push(it.a.front.stats().streams);
      it.seen[0].response.write("data: late\n\n");
    });
    await it.world.grant(it.b.node);
    expect([await text(stream), await room.closed, (await closedAtService)[0]]).toEqual([
      "data: 1\n\n",
      1012,
      1012,
    ]);
    expect([counts, it.warnings]).toEqual([[2, 0], []]);
    await it.world.until(() => it.a.front.stats().open + it.b.front.stats().open === 0);
  });

  test("a lost lease breaks an event stream, and gives code 1012 even inside a frame", async () => {
    const it = await fleet(face, events);
    const [stream, room] = [await open(it[entry]), await webSocket(it[entry])];
    (Reflect.get([...it.a.rooms.clients][0], "_socket") as NodeJS.WritableStream).write(
      Uint8Array.of(0x82, 100, 1, 2),
    );
    await it.world.pass(200);
    void it.a.node.abandon();
    await expect(text(stream)).rejects.toThrow("aborted");
    expect(await room.closed).toBe(1012);
  });

  test("a service's own close code and its rejection of a handshake reach the caller", async () => {
    const it = await fleet(face);
    const room = await webSocket(it[entry]);
    [...it.a.rooms.clients][0].close(4001);
    expect(await room.closed).toBe(4001);
    (await webSocket(it[entry])).socket.terminate();
    await it.world.until(() => it.a.rooms.clients.size === 0);
    it.a.rooms.options.verifyClient = () => false;
    await expect(webSocket(it[entry])).rejects.toThrow("401");
    await it.world.until(() => it.a.front.stats().open + it.b.front.stats().open === 0);
  });

  test.each(["hand-over", "drain"])("a %s lets a new WebSocket finish its upgrade", async (how) => {
    const it = await fleet(face);
    const room = await webSocket(it[entry]);
    if (how === "drain") void it[entry].front.drain();
    else await it.world.ask(it.b.node);
    await it.world.pass(150);
    expect(await Promise.race([room.echo("probe").then(String), room.closed])).toBe("probe");
    expect(await room.closed).toBe(1012);
  });

  test("a proxy that drains answers no handshake, not even one that was waiting", async () => {
    const it = await fleet(face);
    it.a.node.on("releasing", (): unknown => it.world.pass(900));
    await it.world.ask(it.b.node);
    await it.world.pass(200);
    const waiting = webSocket(it[entry]);
    await it.world.until(() => it[entry].front.stats().waiting === 1);
    void it[entry].front.drain();
    await expect(waiting).rejects.toThrow("socket hang up");
    await it.world.until(() => it.b.node.ranges().length === 1);
    await expect(webSocket(it[entry])).rejects.toThrow("socket hang up");
    expect(it.b.rooms.clients.size).toBe(0);
  });

  test("a node that leaves closes the streams that pass it", async () => {
    const it = await fleet(face, events);
    const [stream, room] = [await open(it[entry]), await webSocket(it[entry])];
    await it[entry].node.leave();
    expect([await text(stream), await room.closed]).toEqual(["", 1012]);
  });
});

describe.each(FACES)("%s", (face) => {
  test("a stream follows its key through a split, and ends when two epochs merge", async () => {
    const { a, b, world } = await fleet(face);
    const [left, right] = [await webSocket(b), await webSocket(b, "/t/pear")];
    await world.split("m");
    await world.merge();
    await world.until(async () => (await world.ranges()).length === 1);
    await world.split("m");
    await handOver(world, 1, b);
    expect([await right.closed, String(await left.echo("here"))]).toEqual([1012, "here"]);
    await handOver(world, 1, a);
    const newer = await webSocket(b, "/t/pear");
    await world.merge();
    expect([await left.closed, await newer.closed]).toEqual([1012, 1012]);
  });

  test.each(["dies", "freezes"])(
    "a forwarded WebSocket gets 1012 when its owner %s",
    async (fault) => {
      const { a, b, world } = await fleet(face);
      const room = await webSocket(b);
      if (fault === "dies") a.kill();
      else
        for (const socket of a.sockets) Object.assign(socket, { write: () => true, end: () => {} });
      await world.grant(b.node, "a test");
      await world.until(() => b.front.stats().streams === 0);
      expect(await room.closed).toBe(1012);
    },
  );
});

test("frame boundaries are found however the bytes are cut", async () => {
  const frame = fc.tuple(fc.constantFrom(0, 1, 125, 126, 65_535, 65_536), fc.boolean());
  await fc.assert(
    fc.property(fc.array(frame), fc.constantFrom(3, 7, 130, 70_000), (shapes, step) => {
      const frames = shapes.map(([bytes, mask]) =>
        Buffer.concat(
          (Sender as { frame(data: Buffer, options: object): Buffer[] }).frame(
            Buffer.alloc(bytes, 0x88),
            { fin: true, opcode: 2, mask },
          ),
        ),
      );
      let total = 0;
      const ends = frames.map(({ length }) => (total += length));
      const [all, scanner, found] = [Buffer.concat(frames), new FrameScanner(), []];
      for (let at = 0; at < total; at += step) {
        const boundary = scanner.scan(all.subarray(at, at + step));
        if (boundary > 0) found.push(at + boundary);
      }
      expect(found).toEqual(
        ends.filter((end, i) => Math.ceil(end / step) !== Math.ceil(ends[i + 1] / step)),
      );
      expect(scanner.hasClosed).toBe(false);
    }),
  );
});

test("a WebSocket at the node's port is routed, although nobody has attached its server", async () => {
  const world = await realWorld();
  const start = async (id: string) => {
    const port = await listen();
    const node = await world.join(id, { address: port.address });
    const sharded = node.middleware(APP_OPTIONS);
    port.server.on("request", (request, response) => sharded(request, response, () => {}));
    const rooms = new WebSocketServer({ server: port.server });
    rooms.on("connection", (socket) => socket.on("message", () => socket.send(id)));
    return { ...port, node };
  };
  const [a, b] = [await start("a"), await start("b")];
  await world.grant(a.node);
  expect(String(await (await webSocket(b)).echo("who"))).toBe("a");
});
