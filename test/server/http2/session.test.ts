// The client port's HTTP/2, frame by frame: flow control, shutdown, and clients that break rules.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeTrailers } from "../../../src/server/transport/http2/header-encoder.ts";
import {
  CODE,
  FLAG,
  FRAME,
  PREFACE,
  SETTING,
  UINT31_MAX,
  uint32,
} from "../../../src/server/transport/http2/protocol.ts";
import type { Stream } from "../../../src/server/transport/http2/stream.ts";
import { BLOCK, frame, HELLO, opening, Peer, setting } from "./peer.ts";

const PING = frame(FRAME.ping, 0, 0, Buffer.alloc(8));
const UNFINISHED = frame(FRAME.headers, 0, 1, BLOCK);
const FULL = Buffer.alloc(16_384);
const widen = (id: number, bytes: number) => frame(FRAME.windowUpdate, 0, id, uint32(bytes));
const cancel = (id: number) => frame(FRAME.reset, 0, id, uint32(8));
const block = (...bytes: number[]) => opening(1, 0, Buffer.from(bytes));
const withFields = (fields: Record<string, string | string[]>) =>
  opening(1, 0, Buffer.concat([BLOCK, encodeTrailers(fields)]));
const times = (count: number, make: (id: number) => Buffer | Buffer[]) =>
  Array.from({ length: count }, (_, at) => make(2 * at + 1)).flat();

function answer(stream: Stream, bytes: number): void {
  stream.respond({});
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
  stream.write(Buffer.alloc(bytes));
  stream.end();
}

const ELABORATE_CALL = Buffer.concat([
  frame(FRAME.headers, FLAG.padded | FLAG.priority, 1, Buffer.of(2, 0, 0, 0, 0, 9, 0, 7, 7)),
  frame(FRAME.continuation, FLAG.endHeaders, 1, BLOCK.subarray(1)),
  frame(99, 0, 1, Buffer.from("an extension")),
  frame(FRAME.data, FLAG.padded, 1, Buffer.from("\x03body...")),
  opening(1, FLAG.endStream, encodeTrailers({ a: "b" })),
]);

test("a request may come byte by byte, with padding, priority, continuation and trailers", async () => {
  const seen: unknown[] = [];
  const peer = new Peer((stream, headers) => {
    seen.push(headers[":path"]);
    stream.on("data", (chunk) => seen.push(String(chunk))).on("end", () => seen.push("end"));
    stream.resume();
  });
  await peer.send(...[...HELLO, ...ELABORATE_CALL].map((byte) => Buffer.of(byte)));
  expect(seen).toEqual(["/a", "body", "end"]);
});

test.each(["GET / HTTP/1.1\r\n", PREFACE + String(PING)])("%j is no way to begin", async (text) => {
  const peer = new Peer();
  await peer.send(Buffer.from(text));
  expect([peer.goAwayCode(), peer.session.socket.writableEnded]).toEqual([CODE.protocol, true]);
});

test.each<[string, number, Buffer[]]>([
  ["an oversized frame", CODE.frameSize, [frame(99, 0, 0, Buffer.alloc(16_385))]],
  ["a short window update", CODE.frameSize, [frame(FRAME.windowUpdate, 0, 0, Buffer.of(1))]],
  ["half a setting", CODE.frameSize, [frame(FRAME.settings, 0, 0, Buffer.of(0, 4, 0))]],
  ["an even stream id", CODE.protocol, [opening(2)]],
  ["data before headers", CODE.protocol, [frame(FRAME.data, 0, 1)]],
  ["a push", CODE.protocol, [opening(1), frame(FRAME.pushPromise, 0, 1)]],
  ["too much padding", CODE.protocol, [opening(1, FLAG.padded, Buffer.of(1))]],
  ["an interrupted header block", CODE.protocol, [UNFINISHED, PING]],
  ["a stray continuation", CODE.protocol, [frame(FRAME.continuation, 0, 1)]],
  [
    "a ninth continuation",
    CODE.enhanceYourCalm,
    [UNFINISHED, ...times(9, () => frame(FRAME.continuation, 0, 1))],
  ],
  [
    "an oversized header block",
    CODE.enhanceYourCalm,
    [UNFINISHED, ...times(4, () => frame(FRAME.continuation, 0, 1, FULL))],
  ],
  ["a window of 2 GiB", CODE.flowControl, [widen(0, UINT31_MAX)]],
  ["an initial window of 2 GiB", CODE.flowControl, [setting(SETTING.initialWindowSize, 2 ** 31)]],
  ["header index 0", CODE.compression, [block(0x80)]],
  ["the index of an evicted header", CODE.compression, [block(0x20, 0x41, 1, 97, 0x80 + 62)]],
  ["an oversized header table", CODE.compression, [block(0x3f, 0xe2, 0x1f)]],
  ["an endless integer", CODE.compression, [block(0x3f, 0x80, 0x80, 0x80, 0x80, 0)]],
  ["a cut string", CODE.compression, [block(1, 2, 97)]],
  ["Huffman padding of zeros", CODE.compression, [block(1, 0x81, 0)]],
  ["Huffman's end-of-string code", CODE.compression, [block(1, 0x84, 255, 255, 255, 255)]],
  ["a flood of resets", CODE.enhanceYourCalm, times(1_001, (id) => [opening(id), cancel(id)])],
  [
    "a flood of stream errors",
    CODE.enhanceYourCalm,
    times(1_001, (id) => [opening(id), widen(id, 0)]),
  ],
  ["a flood of settings", CODE.enhanceYourCalm, times(1_001, () => setting(SETTING.enablePush, 0))],
])("%s ends the connection and its streams", async (_what, code, frames) => {
  const peer = new Peer();
  await peer.send(HELLO, ...frames, PING);
  expect([peer.goAwayCode(), peer.got(FRAME.ping)]).toEqual([code, []]);
  expect([peer.closedStreams, peer.session.socket.writableEnded]).toEqual([
    peer.streams.length,
    true,
  ]);
});

const KEPT_FIELD = encodeTrailers({ a: "x".repeat(4_000) }).fill(0x40, 0, 1);

test.each<[string, number, Buffer[]]>([
  ["a missing path", CODE.protocol, [block(0x83, 0x86)]],
  ["a second path", CODE.protocol, [withFields({ ":path": "/b" })]],
  ["a late pseudo-header", CODE.protocol, [withFields({ a: "b", ":authority": "c" })]],
  ["a capital in a name", CODE.protocol, [withFields({ Authorization: "b" })]],
  ["a line break in a value", CODE.protocol, [withFields({ a: "b\r\nc: d" })]],
  ["a header of HTTP/1.1", CODE.protocol, [withFields({ connection: "close" })]],
  ["a 129th header", CODE.enhanceYourCalm, [withFields({ a: Array<string>(126).fill("") })]],
  [
    "a block that inflates beyond 64 KiB",
    CODE.enhanceYourCalm,
    [block(...BLOCK, ...KEPT_FIELD, ...Buffer.alloc(16, 0x80 + 62))],
  ],
  ["data after the end", CODE.streamClosed, [opening(1, FLAG.endStream), frame(FRAME.data, 0, 1)]],
  [
    "data beyond the window",
    CODE.flowControl,
    [opening(1), ...times(4, () => frame(FRAME.data, 0, 1, FULL))],
  ],
  ["a stream window of 2 GiB", CODE.flowControl, [opening(1), widen(1, UINT31_MAX)]],
])("%s resets only its stream", async (_what, code, frames) => {
  const peer = new Peer();
  await peer.send(HELLO, ...frames, opening(3));
  expect([peer.resets(), peer.session.streams().length]).toEqual([[[1, code]], 1]);
});

test("a stream beyond the limit is refused, and an early response frees its place", async () => {
  const peer = new Peer(undefined, 1);
  await peer.send(HELLO, opening(1), opening(3));
  peer.streams[0]?.respond({}, { endStream: true });
  await peer.send();
  await peer.send(frame(FRAME.data, 0, 1, FULL), opening(5));
  expect(peer.resets().flat()).toEqual([3, CODE.refusedStream, 1, CODE.noError]);
  expect([peer.streams.length, peer.closedStreams]).toEqual([2, 1]);
});

test("data obeys both windows, also one that a setting has made negative (§6.9.2)", async () => {
  const peer = new Peer((stream) => answer(stream, 100_000));
  const steps: [Buffer[], number][] = [
    [[HELLO, setting(SETTING.initialWindowSize, 10), opening(1, FLAG.endStream)], 10],
    [[setting(SETTING.initialWindowSize, 0), widen(1, 15)], 15],
    [[setting(SETTING.initialWindowSize, 200_000)], 65_535],
    [[widen(0, 50_000)], 100_000],
  ];
  for (const [frames, bytes] of steps) {
    await peer.send(...frames);
    expect([peer.dataBytes(), peer.closedStreams]).toEqual([bytes, Number(bytes === 100_000)]);
  }
});

test("a paused stream gets its window back only when it is read", async () => {
  const peer = new Peer();
  const updates = () => peer.got(FRAME.windowUpdate).filter(({ id }) => id === 1);
  await peer.send(HELLO, opening(1), ...times(3, () => frame(FRAME.data, 0, 1, FULL)));
  expect(updates()).toEqual([]);
  peer.streams[0]?.resume();
  await peer.send();
  expect(updates()).toMatchObject([{ payload: uint32(3 * FULL.length) }]);
});

test.each([0, 2 ** 30])("a small answer overtakes large ones (window: +%i)", async (bytes) => {
  const peer: Peer = new Peer((stream) => answer(stream, peer.streams.length < 100 ? 40_000 : 50));
  await peer.send(HELLO, widen(0, bytes + 1), ...times(100, (id) => opening(id, FLAG.endStream)));
  await peer.send(widen(0, 2 ** 29));
  expect(peer.got(FRAME.data).findIndex(({ id }) => id === 199)).toBeLessThan(50);
  expect([peer.dataBytes(), peer.closedStreams]).toEqual([99 * 40_000 + 50, 100]);
});

test("a client that reads no responses is not read either, until it does", async () => {
  const response = Buffer.alloc(10_000);
  const peer = new Peer((stream) => stream.respond(response, { endStream: true }));
  peer.isReading = false;
  await peer.send(HELLO);
  await peer.send(...times(500, (id) => opening(id, FLAG.endStream)));
  expect(peer.streams.length).toBeLessThan(220);
  await peer.readAgain();
  expect(peer.closedStreams).toBe(500);
});

test("one connection cannot fill a turn of the event loop", async () => {
  let hasTurned = false;
  const seen: boolean[] = [];
  setImmediate(() => (hasTurned = true));
  const peer = new Peer(() => void seen.push(hasTurned));
  await peer.send(HELLO, opening(1), ...times(16, () => frame(99, 0, 0, FULL)), opening(3));
  expect(seen).toEqual([false, true]);
});

test("a closing session finishes its streams, refuses new ones, and then ends", async () => {
  const peer = new Peer();
  await peer.send(HELLO, opening(1, FLAG.endStream));
  peer.session.close();
  await peer.send(opening(3));
  expect(peer.got(FRAME.goAway)).toMatchObject([{ payload: Buffer.of(0, 0, 0, 1, 0, 0, 0, 0) }]);
  expect([peer.resets(), peer.session.socket.writable]).toEqual([[[3, CODE.refusedStream]], true]);
  for (const stream of peer.streams) answer(stream, 5);
  await peer.send();
  expect([peer.dataBytes(), peer.session.socket.writable]).toEqual([5, false]);
});

test("damaged bytes never throw, and every stream closes exactly once", async () => {
  const more = [opening(3), widen(3, 9), setting(SETTING.initialWindowSize, 9), PING, cancel(3)];
  const valid = Buffer.concat([ELABORATE_CALL, ...more]);
  const damages = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.oneof(fc.nat(9), fc.nat(255))), {
    maxLength: 4,
  });
  const property = fc.asyncProperty(damages, async (damage) => {
    const bytes = Buffer.from(valid);
    for (const [at, byte] of damage) bytes[at] = byte;
    const peer = new Peer((stream) => stream.on("end", () => answer(stream, 20)).resume());
    peer.session.socket.emit("data", Buffer.concat([HELLO, bytes]));
    peer.session.destroy();
    await peer.send();
    expect(peer.closedStreams).toBe(peer.streams.length);
  });
  await fc.assert(property, { numRuns: 500, seed: 1 });
});
