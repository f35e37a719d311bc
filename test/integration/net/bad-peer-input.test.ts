/**
 * What anybody who reaches the peer port can send there, to a real server: it is refused, costs
 * little, and the cluster goes on. Hellos with wrong ids are in
 * test/directory/net/peer-network.test.ts.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectHttp2, type IncomingHttpHeaders } from "node:http2";
import { connect, type Socket } from "node:net";
import os from "node:os";
import path from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { ChaosCluster } from "../../chaos/chaos-cluster.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { until } from "../../kit/processes/waiting.ts";

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const EMPTY_SETTINGS = frame({ type: 4, stream: 0, payload: Buffer.alloc(0) });
const EXCHANGE = "/cadastre.peer.v1.Peer/Exchange";
const FORWARD = "/cadastre.peer.v1.Peer/Forward";
const FETCH = "/cadastre.peer.v1.Peer/FetchSnapshot";
/** Of a server that has no more to do than this. */
const RESIDENT_GROWTH_BYTES_MAX = 150_000_000;

const logFolder = mkdtempSync(path.join(os.tmpdir(), "cadastre-test-"));
let cluster: ChaosCluster;
let client: Client;
let keyspaces = 0;

beforeAll(async () => {
  cluster = await ChaosCluster.start({ servers: 3, prng: Prng.fromSeed(1), logFolder });
  client = realClient(cluster.endpoints, "bad-peer-input");
});

afterAll(async () => {
  client.close();
  await cluster.stop();
  rmSync(logFolder, { recursive: true, force: true });
});

function peerPort(): number {
  return Number(cluster.processes.servers[0]?.peer.split(":")[1]);
}

/** The cluster takes a write, the server that was ill-treated included, and nobody complains. */
async function isWell(): Promise<void> {
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  const lease = { leaseDurationMs: 60_000, renewIntervalMs: 1_000 } as const;
  const name = `bad-input-${keyspaces++}`;
  await client.keyspaces.createKeyspace({ name, ...kind, dataKind: "none", ...lease });
  await cluster.processes.waitReady();
  expect(cluster.violations).toEqual([]);
}

function frame(of: { type: number; stream: number; flags?: number; payload: Buffer }): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(of.payload.length, 0, 3);
  head.writeUInt8(of.type, 3);
  head.writeUInt8(of.flags ?? 0, 4);
  head.writeUInt32BE(of.stream, 5);
  return Buffer.concat([head, of.payload]);
}

function random(bytes: number, seed: number): Buffer {
  const prng = Prng.fromSeed(seed);
  return Buffer.from(Array.from({ length: bytes }, () => prng.nextInteger(0, 255)));
}

// ---- Bytes that are no HTTP/2

async function opened(): Promise<Socket> {
  const socket = connect(peerPort(), "127.0.0.1");
  socket.on("error", () => {});
  socket.on("data", () => {});
  await new Promise<void>((resolve) => socket.once("connect", resolve));
  return socket;
}

test.each<[string, Buffer]>([
  ["random bytes", random(4_096, 1)],
  ["a request in HTTP/1.1", Buffer.from("GET / HTTP/1.1\r\nHost: a\r\n\r\n")],
  ["the beginning of TLS", Buffer.from("160301020001000 1fc0303".replaceAll(" ", ""), "hex")],
  ["the preface and random bytes", Buffer.concat([PREFACE, random(4_096, 2)])],
  [
    "a frame that says to be the longest there is",
    Buffer.concat([PREFACE, EMPTY_SETTINGS, Buffer.from("ffffff0000000000ff", "hex")]),
  ],
  [
    "headers that are no HPACK",
    Buffer.concat([
      PREFACE,
      EMPTY_SETTINGS,
      frame({ type: 1, flags: 4, stream: 1, payload: random(600, 3) }),
    ]),
  ],
  [
    "a header that goes on for ever",
    Buffer.concat([
      PREFACE,
      EMPTY_SETTINGS,
      frame({ type: 1, stream: 1, payload: Buffer.alloc(0) }),
      ...Array.from({ length: 2_000 }, () => frame({ type: 9, stream: 1, payload: random(64, 4) })),
    ]),
  ],
])("%s at the peer port cost the cluster nothing", async (_, bytes) => {
  const socket = await opened();
  const isSeen = new Promise<void>((resolve) => {
    socket.once("data", () => resolve());
    socket.once("close", () => resolve());
  });
  socket.write(bytes);
  await isSeen;
  await isWell();
  socket.destroy();
});

test("a hundred connections that say nothing, or half a preface, keep no server from its peers", async () => {
  const sockets = await Promise.all(Array.from({ length: 100 }, opened));
  for (const [at, socket] of sockets.entries())
    if (at % 2 === 0) socket.write(PREFACE.subarray(0, 9));
  await isWell();
  for (const socket of sockets) socket.destroy();
});

// ---- Calls that are no calls of a peer

interface Ended {
  readonly httpStatus: number | undefined;
  readonly grpcStatus: string | undefined;
}

/** One call of raw bytes, and how it ended. */
async function call(
  at: string,
  body: readonly Buffer[],
  headers: Readonly<Record<string, string>> = {},
): Promise<Ended> {
  const session = connectHttp2(`http://127.0.0.1:${peerPort()}`);
  session.on("error", () => {});
  try {
    const request = session.request({
      ":method": "POST",
      ":path": at,
      "content-type": "application/grpc",
      te: "trailers",
      ...headers,
    });
    let [httpStatus, grpcStatus]: [number | undefined, string | undefined] = [undefined, undefined];
    const ended = new Promise<void>((resolve) => request.once("close", () => resolve()));
    request.on("response", (answer) => {
      httpStatus = answer[":status"];
      grpcStatus = answer["grpc-status"] as string | undefined;
    });
    request.on("trailers", (trailers: IncomingHttpHeaders) => {
      grpcStatus = trailers["grpc-status"] as string | undefined;
    });
    request.on("error", () => {});
    request.resume();
    for (const bytes of body) request.write(bytes);
    request.end();
    await ended;
    return { httpStatus, grpcStatus };
  } finally {
    session.destroy();
  }
}

/** With the five bytes that go before a message. */
function message(bytes: Buffer, options: { isCompressed?: boolean; says?: number } = {}): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt8(options.isCompressed === true ? 1 : 0, 0);
  head.writeUInt32BE(options.says ?? bytes.length, 1);
  return Buffer.concat([head, bytes]);
}

const OK = "0";

test.each([EXCHANGE, FORWARD, FETCH])(
  "%s refuses what is no message, an empty one, and none at all",
  async (at) => {
    const bodies = [[message(random(500, 5))], [message(Buffer.alloc(0))], []];
    for (const body of bodies) expect((await call(at, body)).grpcStatus).not.toBe(OK);
    await isWell();
  },
);

test.each([EXCHANGE, FORWARD, FETCH])(
  "%s refuses a message that is too long, says to be, or unpacks to be, and keeps none of it",
  async (at) => {
    const residentBytes = await resident();
    const bomb = gzipSync(Buffer.alloc(256 * 1024 * 1024));
    const packed = { "grpc-encoding": "gzip" };
    const ends = [
      await call(at, [message(Buffer.alloc(6 * 1024 * 1024))]),
      await call(at, [message(Buffer.alloc(10), { says: 0xffff_ffff })]),
      await call(at, [message(bomb, { isCompressed: true })], packed),
      await call(at, [message(random(400, 6), { isCompressed: true })], packed),
    ];
    for (const { grpcStatus } of ends) expect(grpcStatus).not.toBe(OK);
    await isWell();
    expect((await resident()) - residentBytes).toBeLessThan(RESIDENT_GROWTH_BYTES_MAX);
  },
);

test("a stream whose first frames are random is refused, however many there are", async () => {
  const frames = Array.from({ length: 500 }, (_, seed) => message(random(100, seed)));
  expect((await call(EXCHANGE, frames)).grpcStatus).not.toBe(OK);
  await isWell();
});

test("methods that no peer has, and content that no gRPC has, are refused", async () => {
  expect((await call("/cadastre.peer.v1.Peer/Nothing", [])).grpcStatus).not.toBe(OK);
  // The public API is on another port.
  const at = "/cadastre.v1.Directory/Lookup";
  expect((await call(at, [message(Buffer.alloc(0))])).grpcStatus).not.toBe(OK);
  const { httpStatus } = await call(EXCHANGE, [], { "content-type": "text/html" });
  expect(httpStatus).toBe(415);
  await isWell();
});

async function resident(): Promise<number> {
  let bytes: number | undefined;
  await until(async () => {
    bytes = await cluster.processes.metric(1, "process_resident_memory_bytes");
    return bytes !== undefined;
  });
  return bytes ?? 0;
}
