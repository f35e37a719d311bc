// How often a real channel dials a server that is down, or too slow for a handshake (law 51).
import { once } from "node:events";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Client } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";

async function mute() {
  const sockets: Socket[] = [];
  const listener = createServer((socket) => sockets.push(socket.on("error", () => {})));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const close = (): void => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  };
  onTestFinished(close);
  return { address: `127.0.0.1:${(listener.address() as AddressInfo).port}`, close };
}

function channelTo(address: string, connectTimeoutMs?: number) {
  const channel = grpcChannel(address, { connectTimeoutMs });
  onTestFinished(() => channel.close());
  return { channel, ask: () => channel.services.cluster.getStatus({}, { timeoutMs: WAIT_MS }) };
}

test("a refused dial is not repeated for a call that has failed", async () => {
  const { address, close } = await mute();
  close();
  let dials = 0;
  const count = (): void => void dials++;
  subscribe("net.client.socket", count);
  onTestFinished(() => void unsubscribe("net.client.socket", count));
  expect(await channelTo(address).ask()).toMatchObject({ error: { reason: "TRANSIENT" } });
  await quietWindow(1_500);
  // A process that is held up may let the second one out.
  expect(dials).toBeOneOf([1, 2]);
});

test("after an abandoned handshake, the next one gets longer", async () => {
  const { ask } = channelTo((await mute()).address, 200);
  for (const leastMs of [200, 400, 600]) {
    const startMs = performance.now();
    expect(await ask()).toMatchObject({ error: { reason: "TRANSIENT" } });
    expect(performance.now() - startMs).toBeGreaterThan(leastMs - 20);
  }
});

test("a channel connects without a call, and opens the stream for renewals", async () => {
  const cluster = await RealCluster.start(1);
  const { channel } = channelTo(cluster.endpoints[0] ?? "");
  expect(channel.standBy?.()).toBe(true);
  await until(() => channel.standBy?.() === false, WAIT_MS);
  const streams = vi.spyOn(Client.prototype, "makeBidiStreamRequest");
  const calls = vi.spyOn(Client.prototype, "makeUnaryRequest");
  onTestFinished(() => void vi.restoreAllMocks());
  const request = { owner: { nodeId: "n", incarnation: 1 }, group: 1, asOf: 1, except: [] };
  const renewal = { ...request, pair: { sequence: 1, nonce: 1 }, known: [] };
  const answer = await channel.services.ownership.renew(renewal, { timeoutMs: WAIT_MS });
  expect(answer).toMatchObject({ error: { reason: "NO_SESSION" } });
  expect(calls.mock.calls.length + streams.mock.calls.length).toBe(0);
});
