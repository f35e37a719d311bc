// Backpressure on a real port. The test drives the server's reviews, so no rate depends on speed.
import { once } from "node:events";
import type { ClientHttp2Session } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import type { MonotonicMs } from "../../../src/common/base/brands.ts";
import {
  BUSY_MS_MIN,
  LIMITED_MS_MAX,
  PACED_CALLS,
  PACED_MS,
  REVIEW_MS,
} from "../../../src/directory/server/transport/grpc/backpressure.ts";
import { systemClock } from "../../../src/directory/server/transport/system.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { framed, rawSession, rawStream } from "./crowding.ts";
import { LOOKUP, startHarness, until } from "./harness.ts";

const { lookup } = METHODS.directory;
const RENEW = METHODS.ownership.renew.path;

function call(session: ClientHttp2Session, path = lookup.path): Promise<unknown> {
  const { stream } = rawStream(session, path);
  stream.end(framed(lookup.encodeRequest(LOOKUP)));
  return new Promise((resolve) => stream.on("close", resolve));
}

/** A server whose only ordinary slot is taken for good. */
async function fullServer(connectionCount: number) {
  let nowMs = 0;
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const clock = vi.spyOn(systemClock, "nowMs").mockImplementation(() => nowMs as MonotonicMs);
  onTestFinished(() => {
    vi.useRealTimers();
    clock.mockRestore();
  });
  const directory = { lookup: () => new Promise<never>(() => {}) };
  const limits = { inFlightMax: 2, inFlightReserved: 1 };
  const { server } = await startHarness({ directory }, { limits });
  void call(rawSession(server.address));
  await until(() => server.load().calls === 1);
  const sessions = Array.from({ length: connectionCount }, () => rawSession(server.address));
  await Promise.all(sessions.map((one) => once(one, "remoteSettings")));
  const limited = async (): Promise<boolean[]> => {
    // The first answer can overtake settings that were about to leave.
    for (const one of [...sessions, ...sessions, ...sessions])
      await new Promise((done) => one.ping(done));
    return sessions.map((one) => one.remoteSettings.maxConcurrentStreams === 0);
  };
  /** Sends so many calls on each connection, and says which are limited after the next review. */
  const flood = async (counts: readonly number[], passingMs = REVIEW_MS) => {
    await Promise.all(
      sessions.flatMap((one, at) => Array.from({ length: counts[at] ?? 0 }, () => call(one))),
    );
    nowMs += passingMs;
    vi.advanceTimersByTime(REVIEW_MS);
    return limited();
  };
  return { first: sessions[0] as ClientHttp2Session, flood, limited, server };
}

test("connections take turns under a lasting flood, and are free when it is over", async () => {
  const { flood } = await fullServer(3);
  expect(await flood([220, 210, 200])).toEqual([false, false, false]);
  expect(await flood([220, 210, 200])).toEqual([false, false, false]);
  expect(await flood([220, 210, 200], BUSY_MS_MIN)).toEqual([true, false, false]);
  expect(await flood([0, 210, 200], LIMITED_MS_MAX)).toEqual([false, true, false]);
  expect(await flood([])).toEqual([false, false, false]);
});

test.each([RENEW, MUTATION_STREAM.path])(
  "a connection that has used %s is spared",
  async (path) => {
    const { first, flood } = await fullServer(2);
    await call(first, path);
    await flood([300, 200]);
    expect(await flood([300, 200], BUSY_MS_MIN)).toEqual([false, true]);
  },
);

test("a first renewal lifts its connection's limit at once", async () => {
  const { first, flood, limited } = await fullServer(2);
  const usual = first.remoteSettings.maxConcurrentStreams;
  await flood([300, 200]);
  expect(first.remoteSettings.maxConcurrentStreams).toBe(PACED_CALLS / 2);
  await call(first, RENEW);
  await limited();
  expect(first.remoteSettings.maxConcurrentStreams).toBe(usual);
});

test("a call waits in its client during its connection's turn, and is sent afterwards", async () => {
  const { first, flood, server } = await fullServer(2);
  await flood([300, 200]);
  expect(await flood([300, 200], BUSY_MS_MIN)).toEqual([true, false]);
  const { refusedCalls } = server.load();
  const waiting = call(first);
  await flood([0, 1]);
  expect(server.load().refusedCalls).toBe(refusedCalls + 1);
  await flood([]);
  await waiting;
  expect(server.load().refusedCalls).toBe(refusedCalls + 2);
});

test("a flood is paced at once, with room for its open streams, until it is over", async () => {
  const { first, flood } = await fullServer(2);
  const usual = first.remoteSettings.maxConcurrentStreams;
  rawStream(first, METHODS.directory.watch.path);
  await flood([300, 200]);
  expect(first.remoteSettings.maxConcurrentStreams).toBe(PACED_CALLS / 2 + 1);
  await flood([], PACED_MS);
  expect(first.remoteSettings.maxConcurrentStreams).toBe(usual);
});

test("a lone flood takes no turns, and a modest caller does not pay for a spared one", async () => {
  const { first, flood } = await fullServer(2);
  await flood([400]);
  expect(await flood([400], BUSY_MS_MIN)).toEqual([false, false]);
  await call(first, RENEW);
  await flood([400, 30]);
  expect(await flood([400, 30], BUSY_MS_MIN)).toEqual([false, false]);
});
