// Concurrent mutations share one stream, and each keeps its own outcome, deadline and admission.
import { once } from "node:events";
import { connect } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { bytesMethod } from "../../../src/directory/server/transport/grpc/bytes-method.ts";
import type { CallContext, KeyspacesService } from "../../../src/common/wire/api-services.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { refusalToStatus } from "../../../src/common/wire/status-details.ts";
import { GROUP, OWNER } from "../../library/fence/support.ts";
import {
  COMMIT_IMPORT,
  HEADER,
  type Harness,
  onCleanup,
  openChannel,
  startHarness,
  until,
} from "./harness.ts";

const ROW = METHODS.keyspaces.commitImport;
const asIs = (bytes: Buffer): Buffer => bytes;
const answerTo = (rowCount: number) =>
  ok({ header: HEADER, rangeCount: rowCount, grantedCount: 0 });

function commit(channel: ServerChannel, rowCount: number, timeoutMs = 20_000) {
  return channel.services.keyspaces.commitImport({ ...COMMIT_IMPORT, rowCount }, { timeoutMs });
}

/** Calls with a row count of 100 or more wait until they are released. */
async function start(limits = {}) {
  const started: number[] = [];
  const contexts: CallContext[] = [];
  const waiting: (() => void)[] = [];
  const commitImport: KeyspacesService["commitImport"] = async ({ rowCount }, context) => {
    started.push(rowCount);
    contexts.push(context);
    if (rowCount === 13) return failed(refusal("IMPORT_INCOMPLETE", "no", { field: "rows" }));
    if (rowCount >= 100) await new Promise<void>((resolve) => waiting.push(resolve));
    return answerTo(rowCount);
  };
  const harness: Harness = await startHarness({ keyspaces: { commitImport } }, { limits });
  const channel = harness.channel();
  await commit(channel, 1);
  // The first call of a burst goes alone, and those behind it open the stream.
  await Promise.all([commit(channel, 1), commit(channel, 1)]);
  started.length = 0;
  contexts.length = 0;
  const release = (): void => waiting.splice(0).forEach((resolve) => resolve());
  return { harness, channel, started, contexts, release };
}

/** To a plain grpc-js server with these handlers. */
async function channelTo(handlers: UntypedServiceImplementation): Promise<ServerChannel> {
  const server = new Server();
  const mutate = bytesMethod(MUTATION_STREAM.path, { requestStream: true, responseStream: true });
  server.addService(
    { commit: bytesMethod(ROW.path, {}), ...("mutate" in handlers && { mutate }) },
    handlers,
  );
  const port = await new Promise<number>((resolve) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, at) => resolve(at)),
  );
  onCleanup(() => server.forceShutdown());
  return openChannel(`127.0.0.1:${port}`);
}

test("calls start in order on one stream, and a slow or failed one holds up no other", async () => {
  const { channel, contexts, release, started } = await start();
  const slow = commit(channel, 100);
  const counts = Array.from({ length: 2_500 }, (_, at) => 1 + (at % 99));
  const answers = await Promise.all(counts.map((count) => commit(channel, count)));
  expect(started).toEqual([100, ...counts]);
  expect(new Set(contexts.map(({ signal }) => signal)).size).toBe(1);
  for (const [at, count] of counts.entries()) {
    const error = { reason: "IMPORT_INCOMPLETE", field: "rows" };
    expect(answers[at]).toMatchObject(count === 13 ? { error } : answerTo(count));
  }
  release();
  expect(await slow).toEqual(answerTo(100));
});

test("a burst on a new channel waits for the connection, and then shares a stream", async () => {
  const { contexts, harness } = await start();
  const channel = harness.channel();
  const counts = Array.from({ length: 400 }, (_, at) => 20 + (at % 50));
  const answers = await Promise.all(counts.map((count) => commit(channel, count)));
  expect(answers).toEqual(counts.map(answerTo));
  expect(contexts).toHaveLength(counts.length);
  // The first 16 are unary calls, and each of those has its own signal.
  expect(new Set(contexts.map(({ signal }) => signal)).size).toBeLessThan(counts.length / 10);
});

test.each(["is cut", "is closed", "hangs"])(
  "a burst whose connection %s before it is ready is known not to be applied",
  async (fate) => {
    const silent = createServer((socket) => onCleanup(() => void socket.destroy()));
    await once(silent.listen(0, "127.0.0.1"), "listening");
    onCleanup(() => void silent.close());
    const channel = openChannel(`127.0.0.1:${(silent.address() as AddressInfo).port}`);
    const timeoutMs = fate === "hangs" ? 1_000 : 60_000;
    const calls = Array.from({ length: 100 }, () => commit(channel, 1, timeoutMs));
    const [socket] = (await once(silent, "connection")) as [Socket];
    if (fate === "is cut") socket.destroy();
    if (fate === "is closed") channel.close();
    for (const answer of await Promise.all(calls)) {
      expect(answer).toMatchObject({ error: { reason: "TRANSIENT" } });
    }
  },
);

test("renewals keep a stream of their own, although they come one at a time", async () => {
  const signals: unknown[] = [];
  const note = <T>({ signal }: CallContext, answer: T): Promise<T> => {
    signals.push(signal);
    return Promise.resolve(answer);
  };
  const harness = await startHarness({
    ownership: {
      renew: (_, call) => note(call, ok({ header: HEADER, durations: [], changes: [] })),
    },
    keyspaces: { commitImport: (_, call) => note(call, answerTo(1)) },
  });
  const channel = harness.channel();
  const pair = { sequence: 1, nonce: 1 };
  const request = {
    owner: OWNER,
    group: GROUP,
    asOf: HEADER.revision,
    except: [],
    pair,
    known: [],
  };
  for (let count = 0; count < 3; count++) {
    expect((await channel.services.ownership.renew(request, { timeoutMs: 20_000 })).ok).toBe(true);
  }
  await Promise.all([commit(channel, 1), commit(channel, 1)]);
  // Calls on one stream share its signal.
  expect(signals.map((signal) => signal === signals[1])).toEqual([false, true, true, false, false]);
});

test("a node's small reports use the stream of its renewals, and large ones do not", async () => {
  const signals: unknown[] = [];
  const note = <T>({ signal }: CallContext, answer: T): Promise<T> => {
    signals.push(signal);
    return Promise.resolve(answer);
  };
  const heard = { header: HEADER, isLeader: true };
  const harness = await startHarness({
    ownership: {
      renew: (_, call) => note(call, ok({ header: HEADER, durations: [], changes: [] })),
      reportReadiness: (_, call) => note(call, ok({ ...heard, nextReportMs: 500, asks: [] })),
    },
  });
  const { ownership } = harness.channel().services;
  const [from, wait] = [{ owner: OWNER, group: GROUP }, { timeoutMs: 20_000 }];
  const view = { asOf: HEADER.revision, except: [], pair: { sequence: 1, nonce: 1 }, known: [] };
  for (let count = 0; count < 2; count++) await ownership.renew({ ...from, ...view }, wait);
  for (const length of [1, 1_000]) {
    const counts = { keyspace: "keyspace", ready: 1, preparing: 0, unready: 0 };
    const keyspaces = Array.from({ length }, () => counts);
    const report = { ...from, sequence: 1, keyspaces, unready: [], handOvers: [] };
    expect((await ownership.reportReadiness(report, wait)).ok).toBe(true);
  }
  expect(signals.map((signal) => signal === signals[1])).toEqual([false, true, true, false]);
});

test("an invalid call is rejected by its field, and its neighbours are served", async () => {
  const { channel } = await start();
  expect(await Promise.all([2, 0, 3].map((count) => commit(channel, count)))).toMatchObject([
    answerTo(2),
    { error: { reason: "INVALID", field: "row_count" } },
    answerTo(3),
  ]);
});

test("each call has its own deadline, after which its outcome is unknown", async () => {
  const { channel, contexts, release } = await start();
  const [short, long] = [commit(channel, 100, 300), commit(channel, 101)];
  expect(await short).toMatchObject({ error: { reason: "UNCERTAIN" } });
  await until(() => contexts.length === 2);
  expect(contexts.map(({ timeoutMs }) => timeoutMs > 300)).toEqual([false, true]);
  release();
  expect(await long).toEqual(answerTo(101));
});

test("each call takes a slot, and those without one are rejected", async () => {
  const { channel, harness, release } = await start({ inFlightMax: 3, inFlightReserved: 1 });
  const served = [commit(channel, 100), commit(channel, 101)];
  expect(await commit(channel, 102)).toMatchObject({ error: { reason: "OVERLOADED" } });
  release();
  expect(await Promise.all(served)).toEqual([answerTo(100), answerTo(101)]);
  expect(harness.server.load().calls).toBe(0);
});

test("a server that stops answers the calls it has started, and starts no others", async () => {
  const { channel, harness, release, started } = await start();
  const first = commit(channel, 100);
  await until(() => started.length === 1);
  const closed = harness.server.close(20_000);
  const late = commit(channel, 2);
  release();
  expect(await first).toEqual(answerTo(100));
  expect(await late).toMatchObject({ error: { reason: "TRANSIENT" } });
  await closed;
  expect(started).toEqual([100]);
});

// grpc-js discards the messages that it has not delivered when an error status arrives.
test.each(["TRANSIENT", "OVERLOADED", "INVALID", "DENIED"] as const)(
  "a stream that fails with %s after it was accepted leaves its calls uncertain",
  async (reason) => {
    let unaryCount = 0;
    const channel = await channelTo({
      commit: (_: unknown, reply: (error: null, bytes: Buffer) => void) => {
        unaryCount++;
        reply(null, ROW.encodeAnswer({ header: HEADER, rangeCount: 1, grantedCount: 0 }));
      },
      mutate: (call: ServerDuplexStream<Buffer, Buffer>) => {
        call.sendMetadata(new Metadata());
        call.on("data", () => call.emit("error", refusalToStatus(refusal(reason, "no"))));
      },
    });
    await commit(channel, 1);
    const answers = await Promise.all([1, 2, 3].map((count) => commit(channel, count)));
    expect(answers.at(-1)).toMatchObject({ error: { reason: "UNCERTAIN" } });
    expect(unaryCount).toBeLessThanOrEqual(2);
  },
);

test("an outcome with a reason of a later release is final, and its outcome unknown", () => {
  const outcomes = [{ id: 1, response: undefined, error: refusal("DENIED", "no") }];
  const bytes = MUTATION_STREAM.encodeAnswer({ outcomes });
  bytes.write("LATEST", bytes.indexOf("DENIED"));
  expect(MUTATION_STREAM.decodeAnswer(bytes)).toMatchObject({
    value: { outcomes: [{ error: { reason: "INTERNAL", metadata: { unknownReason: "LATEST" } } }] },
  });
});

test("calls on a stream that is cut are uncertain, and the server sees them abandoned", async () => {
  const { channel, contexts, harness } = await start();
  const call = commit(channel, 100);
  await until(() => contexts.length === 1);
  expect(contexts[0]?.isAbandoned?.()).toBe(false);
  await harness.server.close(0);
  expect(await call).toMatchObject({ error: { reason: "UNCERTAIN" } });
  await until(() => contexts[0]?.isAbandoned?.() === true);
});

test("a server without room for the stream gets unary calls", async () => {
  const { channel, contexts } = await start({ mutationStreamsMax: 0 });
  expect(await Promise.all([2, 3].map((count) => commit(channel, count)))).toEqual(
    [2, 3].map(answerTo),
  );
  expect(new Set(contexts.map(({ signal }) => signal)).size).toBe(2);
});

test("a server that does not know the stream gets every call once", async () => {
  const seen: number[] = [];
  const channel = await channelTo({
    commit: ({ request }: { request: Buffer }, reply: (error: null, bytes: Buffer) => void) => {
      const decoded = ROW.decodeRequest(request);
      const rowCount = decoded.ok ? decoded.value.rowCount : 0;
      seen.push(rowCount);
      reply(null, ROW.encodeAnswer({ header: HEADER, rangeCount: rowCount, grantedCount: 0 }));
    },
  });
  await commit(channel, 1);
  const counts = [2, 3, 4, 5];
  expect(await Promise.all(counts.map((one) => commit(channel, one)))).toEqual(
    counts.map(answerTo),
  );
  expect(seen.toSorted((a, b) => a - b)).toEqual([1, ...counts]);
});

test("a read or an unknown method on the stream is rejected under its id", async () => {
  const { harness } = await start();
  const client = new Client(harness.server.address, credentials.createInsecure());
  onCleanup(() => client.close());
  const stream = client.makeBidiStreamRequest(MUTATION_STREAM.path, asIs, asIs);
  const request = ROW.encodeRequest(COMMIT_IMPORT);
  const methods = [METHODS.directory.lookup.path, "/no.Such/Method", ROW.path];
  const calls = methods.map((method, id) => ({ id, method, timeoutMs: 0, request }));
  stream.end(MUTATION_STREAM.encodeRequest({ calls }));
  const fields = new Map<number, string | undefined>();
  for await (const bytes of stream) {
    const batch = MUTATION_STREAM.decodeAnswer(bytes as Buffer);
    for (const { id, error } of batch.ok ? batch.value.outcomes : []) fields.set(id, error?.field);
  }
  expect(Object.fromEntries(fields)).toStrictEqual({ 0: "method", 1: "method", 2: undefined });
});

const framed = (message: Buffer): Buffer =>
  Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]);
const WHOLE = framed(ROW.encodeRequest(COMMIT_IMPORT));

test.each([
  ["one message in pieces", [WHOLE.subarray(0, 3), WHOLE.subarray(3)], "0"],
  ["no message", [], "12"],
  ["half a message", [WHOLE.subarray(0, 9)], "12"],
  ["two messages", [WHOLE, WHOLE], "12"],
  ["too much", [Buffer.alloc(1024 * 1024 + 6)], "8"],
])("a unary call with %s gets gRPC's status", async (_, chunks, code) => {
  const { harness, started } = await start();
  const session = connect(`http://${harness.server.address}`);
  onCleanup(() => session.destroy());
  const headers = { ":method": "POST", ":path": ROW.path, "content-type": "application/grpc" };
  const call = session.request(headers).on("error", () => {});
  const status = new Promise((resolve) => {
    call.on("response", (first) => first["grpc-status"] && resolve(first["grpc-status"]));
    call.on("trailers", (last: Record<string, string>) => resolve(last["grpc-status"]));
  });
  for (const chunk of chunks) call.write(chunk);
  call.end().resume();
  expect(await status).toBe(code);
  expect(started).toHaveLength(code === "0" ? 1 : 0);
});
