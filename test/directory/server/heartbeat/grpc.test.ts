// What the gRPC port itself does with a Heartbeat stream.

import { status } from "@grpc/grpc-js";
import { expect, onTestFinished, test, vi } from "vitest";
import { HEARTBEAT, type OpenHeartbeat } from "../../../../src/common/wire/streams/heartbeat.ts";
import { HealthService } from "../../../../src/directory/server/features/cluster/health.ts";
import { Drain } from "../../../../src/directory/server/features/watch/news.ts";
import { CallSlices } from "../../../../src/directory/server/transport/grpc/call-slices.ts";
import { startGrpcServer } from "../../../../src/directory/server/transport/grpc/grpc-server.ts";
import { openRawStream } from "../../../bench/load/raw-stream.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { beatOf, Rig } from "./rig.ts";

async function statusAfter(beatCount: number, heartbeat?: OpenHeartbeat): Promise<number> {
  const services = (await Rig.start({ count: 1 })).at();
  const drain = new Drain(new AbortController().signal);
  const health = new HealthService({ services: [], isReady: () => true, drain });
  const reports = { logger: console, onFatal: (error: Error) => expect.fail(error.message) };
  const listen = "127.0.0.1:0";
  const server = await startGrpcServer({ ...reports, health, heartbeat, listen, services });
  onTestFinished(() => server.close(0));
  return await new Promise((onEnd) => {
    const { send } = openRawStream(server.address, HEARTBEAT.path, { onMessage: () => {}, onEnd });
    for (let at = 0; at < beatCount; at++) send(HEARTBEAT.encodeRequest(beatOf("a")));
  });
}

test("a router sends a node on to its next server", async () => {
  expect(await statusAfter(1)).toBe(status.UNAVAILABLE);
});

test("a beat that comes before the last one's answer ends the stream", async () => {
  const stream = { beat: vi.fn(() => new Promise<never>(() => {})), close: vi.fn() };
  expect(await statusAfter(3, () => stream)).toBe(status.INVALID_ARGUMENT);
  expect(stream.beat).toHaveBeenCalledOnce();
  expect(stream.close).toHaveBeenCalledOnce();
});

test("a beat whose stream ends while it waits for its turn is not worked on", async () => {
  const waited = latch();
  const turn = vi.spyOn(CallSlices.prototype, "turn").mockReturnValue(waited.opened);
  onTestFinished(() => turn.mockRestore());
  const open = vi.fn<OpenHeartbeat>();
  expect(await statusAfter(2, open)).toBe(status.INVALID_ARGUMENT);
  waited.open();
  await waited.opened;
  expect(turn.mock.calls).toEqual([[true]]);
  expect(open).not.toHaveBeenCalled();
});
