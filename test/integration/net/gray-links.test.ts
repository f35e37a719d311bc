// Connections that the network has forgotten, and slow ones, on real sockets with TLS (law 43).
import { afterAll, afterEach, expect, onTestFinished, test } from "vitest";
import { openTransfer } from "../../../src/library/replication/grpc/transfer.ts";
import { Revocations } from "../../../src/common/tls/revocations.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { Trust } from "../../../src/common/tls/trust.ts";
import { Pki } from "../../common/tls/pki.ts";
import { holdFor } from "../../kit/processes/waiting.ts";
import { startRelay } from "./relay.ts";
import { append, closeAll, connected, id, NOT_LEADER, startServer, until } from "./support.ts";

const pki = await Pki.create();
const FRAME = { payload: Buffer.from("hello"), crc32c: 7, hasNoRoom: false };
const CALL = { group: id.group(1), command: new Uint8Array(1), timeoutMs: 10_000 };

afterEach(closeAll);
afterAll(() => pki.remove());

async function servers(roundTripMs: number) {
  const start = async (self: number, peers: Record<number, string>) => {
    const files = new TlsFiles(await pki.issue(`peer/${self}`));
    const rest = { revocations: new Revocations(), wallMs: () => Date.now(), onClosed: () => {} };
    return startServer({ self, peers, trust: new Trust({ files, ...rest }) });
  };
  const two = await start(2, { 1: "127.0.0.1:1" });
  const relay = await startRelay(two.network.address, roundTripMs);
  const one = await start(1, { 2: relay.address });
  await connected(one, two);
  return { one, relay, two };
}

async function nodes(roundTripMs: number, serve: () => Promise<unknown>) {
  const open = async (name: string) => {
    const files = new TlsFiles(await pki.issue(`node/${name}`));
    const endpoint = await openTransfer("127.0.0.1:0", () => serve().then(() => FRAME), files);
    onTestFinished(() => endpoint.close());
    return endpoint;
  };
  const [a, b] = [await open("a"), await open("b")];
  const relay = await startRelay(b.address, roundTripMs);
  return { relay, send: () => a.send({ nodeId: "b", address: relay.address }, FRAME, 30_000) };
}

test("forwards get a new connection together with the stream between their servers", async () => {
  const { one, relay } = await servers(0);
  expect(await one.network.forwarder.forward(id.server(2), CALL)).toEqual(NOT_LEADER);
  relay.forget();
  await until("the stream is back", () => one.told.length === 3);
  // The pings of the forwards' own connection need 4 s, so this would still be sent on it.
  expect(await one.network.forwarder.forward(id.server(2), CALL)).toEqual(NOT_LEADER);
});

test("with round trips of 500 ms, servers connect at the first dial and stay so", async () => {
  const { one, relay, two } = await servers(500);
  // Each frame needs more than 3 s, which is longer than the bound on silence.
  one.network.transport.send(id.server(2), append(0, [250_000, 250_000]));
  two.network.transport.send(id.server(1), append(0, [250_000, 250_000]));
  await until("both arrive", () => one.received.length + two.received.length === 2, 20_000);
  expect([one.told, two.told, relay.accepted()]).toEqual([["reachable 2"], ["reachable 1"], 1]);
  expect(await one.network.forwarder.forward(id.server(2), CALL)).toEqual(NOT_LEADER);
});

test("a forgotten connection between storage nodes is replaced", async () => {
  const { relay, send } = await nodes(0, async () => {});
  await send();
  relay.forget();
  await expect(send()).rejects.toThrow(relay.address);
  // If the timeout of a ping had ended the call, only the next call would dial again.
  expect(relay.accepted()).toBe(2);
  expect([await send(), relay.accepted()]).toEqual([FRAME, 2]);
});

test("a slow storage node behind a slow link keeps its one connection", async () => {
  const { relay, send } = await nodes(500, () => holdFor(4_000));
  expect([await send(), relay.accepted()]).toEqual([FRAME, 1]);
});
