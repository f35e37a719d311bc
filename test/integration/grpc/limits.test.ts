// What one connection, and all of them, may hold on the client port, and who pays beyond that.
import { once } from "node:events";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { GRPC_STATUS } from "../../../src/common/wire/errors.ts";
import { LOOKUP_STREAM } from "../../../src/common/wire/streams/lookup-stream.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { quietWindow, until } from "../../kit/processes/waiting.ts";
import { framed, rawSession, rawStream, silentSocket, UNFINISHED_UPLOAD } from "./crowding.ts";
import { frameOf, HEADER, LOOKUP, nextNumber, startHarness, WATCH } from "./harness.ts";

const MIB = 1024 * 1024;
const FOUR_MIB = { bufferedBytesPerConnectionMax: 4 * MIB };
const PATIENT = { timeoutMs: 20_000 };
const { lookup, watch, listRanges } = METHODS.directory;
const LOOKUP_BYTES = lookup.encodeRequest(LOOKUP);

/** Every watch gets one frame of this size, and then nothing. */
function oneFrame(frame: () => ReturnType<typeof frameOf>): Partial<ApiServices["directory"]> {
  return {
    async *watch(_request, { signal }) {
      yield ok(frame());
      await new Promise((resolve) => signal?.addEventListener("abort", resolve));
    },
  };
}

function watchOn(channel: ServerChannel) {
  return channel.services.directory.watch(WATCH, {})[Symbol.asyncIterator]();
}

/** The harness's services answer NOT_FOUND, which shows that the call reached them. */
async function expectServed(channel: ServerChannel): Promise<void> {
  const answer = await channel.services.directory.lookup(LOOKUP, PATIENT);
  expect(answer).toMatchObject({ error: { reason: "NOT_FOUND" } });
}

test("a new connection replaces the oldest silent one, and never one in use", async () => {
  const directory = oneFrame(() => frameOf(1));
  const { server, channel } = await startHarness({ directory }, { limits: { connectionsMax: 2 } });
  await nextNumber(watchOn(channel()));
  const silent = await silentSocket(server.address);
  await nextNumber(watchOn(channel()));
  await until(() => silent.closed, "the silent connection is closed");
  const refused = await silentSocket(server.address);
  await until(() => refused.closed, "a third connection is refused");
  expect(server.load().watches).toBe(2);
});

test("a connection that only polls the status counts as unused", async () => {
  const { channel } = await startHarness({}, { limits: { connectionsMax: 1 } });
  await channel().services.cluster.getStatus({}, PATIENT);
  await expectServed(channel());
});

test("stalled uploads beyond a connection's bytes are refused, and ended ones free theirs", async () => {
  const { server, channel } = await startHarness({}, { limits: FOUR_MIB });
  const session = rawSession(server.address);
  const uploads = Array.from({ length: 20 }, () => rawStream(session, lookup.path));
  for (const { stream } of uploads) stream.write(UNFINISHED_UPLOAD);
  const open = () => uploads.filter(({ stream }) => !stream.closed);
  await until(() => open().length <= 4, "four uploads are left at most");
  expect(uploads.find(({ stream }) => stream.closed)).toMatchObject({
    status: GRPC_STATUS.RESOURCE_EXHAUSTED,
    message: expect.stringContaining("4194304 bytes of requests on one connection") as string,
  });
  await expectServed(channel());
  for (const { stream } of open()) stream.destroy();
  for (let count = 0; count < 6; count++) {
    const whole = rawStream(session, lookup.path);
    whole.stream.end(framed(Buffer.alloc(1_000_000)));
    await until(() => whole.status !== undefined, "it is answered");
    expect(whole.status).toBe(GRPC_STATUS.INVALID_ARGUMENT);
  }
});

test("compressed requests count as what they may inflate to", async () => {
  const { server } = await startHarness({}, { limits: FOUR_MIB });
  const session = rawSession(server.address);
  const gzip = { "grpc-encoding": "gzip" };
  const small = rawStream(session, lookup.path, gzip);
  small.stream.end(framed(gzipSync(LOOKUP_BYTES), 1));
  await until(() => small.status === GRPC_STATUS.NOT_FOUND, "a compressed call is served");
  const calls = Array.from({ length: 10 }, () => rawStream(session, lookup.path, gzip));
  for (const { stream } of calls) stream.write(framed(gzipSync(Buffer.alloc(MIB)), 1));
  const refused = () => calls.filter(({ status }) => status === GRPC_STATUS.RESOURCE_EXHAUSTED);
  await until(() => refused().length >= 6, "most are refused");
  expect(refused().length).toBeLessThan(10);
});

test("a long stream of look-ups is charged only for what is under way", async () => {
  const { server } = await startHarness({}, { limits: FOUR_MIB });
  const raw = rawStream(rawSession(server.address), LOOKUP_STREAM.path);
  const closed = once(raw.stream, "close");
  const keys = Array.from({ length: 100 }, () => new Uint8Array(4_000));
  const batch = ok({ keyspace: "orders", keys, read: LOOKUP.read });
  for (let id = 1; id <= 30; id++) {
    raw.stream.write(framed(LOOKUP_STREAM.encodeRequest({ id, batch, timeoutMs: 20_000 })));
    await Promise.race([once(raw.stream, "data"), closed]);
    expect(raw.stream.closed).toBe(false);
  }
});

test.each([
  ["bytes", { bufferedBytesMax: 4 * MIB }, UNFINISHED_UPLOAD],
  ["streams", { streamsMax: 5 }, Buffer.of(0)],
])("beyond the total of %s the greediest connection is closed", async (_what, limits, sent) => {
  const { server } = await startHarness({}, { limits });
  const modest = rawStream(rawSession(server.address), lookup.path);
  modest.stream.write(framed(LOOKUP_BYTES));
  const greedy = rawSession(server.address);
  for (let count = 0; count < 10; count++) rawStream(greedy, lookup.path).stream.write(sent);
  await until(() => greedy.destroyed, "the greedy connection is closed");
  modest.stream.end();
  await until(() => modest.status !== undefined, "the modest call is answered");
  expect(modest.status).toBe(GRPC_STATUS.NOT_FOUND);
});

test("calls beyond a connection's streams wait in the client", async () => {
  const limits = { streamsPerConnectionMax: 4 };
  const { server, channel } = await startHarness({}, { limits });
  const session = rawSession(server.address);
  await new Promise((resolve) => session.once("remoteSettings", resolve));
  expect(session.remoteSettings.maxConcurrentStreams).toBe(4);
  const client = channel();
  await expectServed(client);
  await Promise.all(Array.from({ length: 50 }, () => expectServed(client)));
});

test.each([false, true])("a client's watches are limited (shared: %s)", async (isShared) => {
  const limits = { watchesPerConnectionMax: 2 };
  const harness = await startHarness({ directory: oneFrame(() => frameOf(1)) }, { limits });
  const client = harness.channel({ sharesWatchStreams: isShared });
  const [first, second] = [watchOn(client), watchOn(client)];
  await Promise.all([nextNumber(first), nextNumber(second)]);
  expect((await watchOn(client).next()).value).toMatchObject({
    error: {
      reason: "OVERLOADED",
      metadata: { what: "watches on one connection", limit: "2" },
    },
  });
  expect(await nextNumber(watchOn(harness.channel()))).toBe(1);
  await first.return?.();
  await until(() => harness.server.load().watches === 2, "the slot is free");
  expect(await nextNumber(watchOn(client))).toBe(1);
});

test("a burst of large frames waits for room, and every watch gets its frame", async () => {
  const frame = frameOf(7, 60_000);
  const limits = { bufferedBytesPerConnectionMax: MIB / 4, bufferedBytesMax: MIB / 4 };
  const { channel } = await startHarness({ directory: oneFrame(() => frame) }, { limits });
  const client = channel();
  const numbers = await Promise.all(Array.from({ length: 200 }, () => nextNumber(watchOn(client))));
  expect(new Set(numbers)).toEqual(new Set([7]));
});

test("watches that nobody reads are reset when others need their room", async () => {
  const limits = { bufferedBytesMax: 100_000, unreadMsMax: 200 };
  let frames = 0;
  const directory = oneFrame(() => frameOf(++frames, 60_000));
  const { server, channel } = await startHarness({ directory }, { limits });
  const deaf = rawSession(server.address, 0);
  const unread = [rawStream(deaf, watch.path), rawStream(deaf, watch.path)];
  for (const { stream } of unread) stream.end(framed(watch.encodeRequest(WATCH)));
  await until(() => frames === 2, "both have a frame");
  expect(await nextNumber(watchOn(channel()))).toBe(3);
  await until(() => unread.some(({ stream }) => stream.closed), "an unread watch is reset");
});

test("a stream that nobody reads is reset when decoded requests need their room", async () => {
  let [frames, lookups] = [0, 0];
  const directory = {
    ...oneFrame(() => frameOf(++frames, 60_000)),
    lookup: () => (lookups++, new Promise<never>(() => {})),
  };
  const limits = { decodedBytesMax: 100, unreadMsMax: 100 };
  const { server } = await startHarness({ directory }, { limits });
  const { stream } = rawStream(rawSession(server.address, 0), watch.path);
  stream.end(framed(watch.encodeRequest(WATCH)));
  await until(() => frames === 1, "it has a frame");
  await quietWindow(400);
  expect(stream.closed).toBe(false);
  rawStream(rawSession(server.address), lookup.path).stream.end(framed(LOOKUP_BYTES));
  await until(() => lookups === 1 && stream.closed, "the unread stream is reset");
});

test("large answers that nobody reads are refused beyond the limit; small ones are sent", async () => {
  const page = {
    header: HEADER,
    staleness: undefined,
    ranges: [],
    nextPageToken: "t".repeat(30_000),
  };
  let calls = 0;
  const directory: Partial<ApiServices["directory"]> = {
    listRanges: () => (calls++, Promise.resolve(ok(page))),
  };
  const limits = { bufferedBytesPerConnectionMax: 100_000, unreadMsMax: 600_000 };
  const { server } = await startHarness({ directory }, { limits });
  const deaf = rawSession(server.address, 0);
  const lists = Array.from({ length: 10 }, () => rawStream(deaf, listRanges.path));
  // Field 1, the keyspace, is "k".
  for (const { stream } of lists) stream.end(framed(Buffer.of(0x0a, 1, 0x6b)));
  const small = rawStream(deaf, lookup.path);
  small.stream.end(framed(LOOKUP_BYTES));
  await until(() => calls === 10 && small.status !== undefined, "all are handled");
  expect(small.status).toBe(GRPC_STATUS.NOT_FOUND);
  deaf.settings({ initialWindowSize: 65_535 });
  await until(() => lists.every(({ status }) => status !== undefined), "all have ended");
  expect(lists.filter(({ status }) => status === 0)).toHaveLength(4);
  expect(lists.at(-1)?.message).toContain("bytes of unread answers");
});

test.each(["600H", "4294968S", "36000M", "2160000S", "99999999H"])(
  "a call with a deadline of %s gets the longest wait",
  async (timeout) => {
    const directory: Partial<ApiServices["directory"]> = {
      lookup: (_request, { timeoutMs }) =>
        Promise.resolve(failed(refusal("NOT_FOUND", `had ${timeoutMs} ms`))),
    };
    const { server } = await startHarness({ directory });
    const call = rawStream(rawSession(server.address), lookup.path, { "grpc-timeout": timeout });
    call.stream.end(framed(LOOKUP_BYTES));
    await until(() => call.status !== undefined, "it is answered");
    expect(call.message).toBe("had 60000 ms");
  },
);
