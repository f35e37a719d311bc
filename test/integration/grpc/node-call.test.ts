/** A storage node's own gRPC service and its client: the contract's signals over any proto. */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import {
  Client,
  credentials,
  Server,
  ServerCredentials,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { failed, ok, type Result } from "../../../src/common/base/result.ts";
import { callNode } from "../../../src/library/client/grpc/node-call.ts";
import type { Signal } from "../../../src/library/client/signals.ts";
import { unary } from "../../../src/library/fence/grpc/unary.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import { record, refusal } from "../../library/client/support.ts";
import { freePorts } from "../../kit/processes/ports.ts";

const PATH = "/shop.v1.Shelf/Put";
const asText = { serialize: (text: string) => Buffer.from(text), deserialize: String };
const SHELF: ServiceDefinition = {
  put: {
    path: PATH,
    requestStream: false,
    responseStream: false,
    requestSerialize: asText.serialize,
    requestDeserialize: asText.deserialize,
    responseSerialize: asText.serialize,
    responseDeserialize: asText.deserialize,
  },
};

let server: Server;
let address: string;
const opened: Client[] = [];
let serve: (request: string) => Promise<Result<string, Refusal>>;

beforeAll(async () => {
  server = new Server();
  server.addService(SHELF, { put: unary((request: string) => serve(request)) });
  const [port] = await freePorts(1);
  address = `127.0.0.1:${port}`;
  await new Promise<void>((resolve, reject) => {
    const done = (error: Error | null): void => (error === null ? resolve() : reject(error));
    server.bindAsync(address, ServerCredentials.createInsecure(), done);
  });
});

afterAll(() => {
  for (const client of opened) client.close();
  server.forceShutdown();
});

function put(at: string, request: string, timeoutMs = 5_000): Promise<Result<string, Signal>> {
  const client = new Client(at, credentials.createInsecure());
  opened.push(client);
  const { serialize, deserialize } = asText;
  const options = { deadline: Date.now() + timeoutMs };
  return callNode({ address: at, mutates: true }, (done) =>
    client.makeUnaryRequest(PATH, serialize, deserialize, request, options, done),
  );
}

test("an answer arrives, and a refusal as it was made, descriptors included", async () => {
  serve = (request) => Promise.resolve(ok(`${request} is on the shelf`));
  expect(await put(address, "a cup")).toEqual(ok("a cup is on the shelf"));

  const { descriptor } = record({ epoch: 231, node: "n2", start: "a", end: "m" });
  const said = refusal("STALE_EPOCH", { descriptors: [descriptor] });
  serve = () => Promise.resolve(failed(said));
  expect(await put(address, "a cup")).toEqual(failed({ refusal: said, isAnswered: true }));
});

test("without an answer it counts whether the request had left", async () => {
  serve = () => new Promise(() => {});
  const silent = await put(address, "a cup", 200);
  expect(silent).toMatchObject({ error: { refusal: { reason: "UNCERTAIN" }, isAnswered: false } });

  const [unused] = await freePorts(1);
  const unsent = await put(`127.0.0.1:${unused}`, "a cup");
  expect(unsent).toMatchObject({ error: { refusal: { reason: "TRANSIENT" }, isAnswered: false } });
});

test.each([
  { how: "is cancelled at once", timeoutMs: 5_000, isCancelled: true },
  { how: "has no time left", timeoutMs: 0, isCancelled: false },
])("a write that $how may have been applied", async ({ timeoutMs, isCancelled }) => {
  serve = (request) => Promise.resolve(ok(request));
  const client = new Client(address, credentials.createInsecure(), { "grpc.enable_retries": 0 });
  opened.push(client);
  await new Promise((resolve) => client.waitForReady(Infinity, resolve));
  const send = () =>
    callNode({ address, mutates: true }, (done) => {
      const options = { deadline: Date.now() + timeoutMs };
      const call = client.makeUnaryRequest(PATH, asText.serialize, String, "a cup", options, done);
      if (isCancelled) call.cancel();
      return call;
    });
  // Outside a promise reaction, the deadline strikes before grpc-js has started the call.
  const result = await new Promise((resolve) => setImmediate(() => resolve(send())));
  expect(result).toMatchObject({ error: { refusal: { reason: "UNCERTAIN" } } });
});

test.each([0, 200])("a write that gets no connection in %i ms was not applied", async (ms) => {
  const mute = createServer((socket) => socket.unref()).listen(0, "127.0.0.1");
  onTestFinished(() => void mute.close());
  await once(mute, "listening");
  const result = await put(`127.0.0.1:${(mute.address() as AddressInfo).port}`, "a cup", ms);
  expect(result).toMatchObject({ error: { refusal: { reason: "TRANSIENT" } } });
});
