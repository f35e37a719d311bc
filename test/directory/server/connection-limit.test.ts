import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import type { MonotonicMs } from "../../../src/common/base/brands.ts";
import { ConnectionLimit } from "../../../src/directory/server/transport/connection-limit.ts";
import { connectionCounts } from "../../../src/directory/server/transport/descriptor-limit.ts";

class FakeSocket extends EventEmitter {
  isClosed = false;

  destroy(): void {
    this.isClosed = true;
    this.emit("close");
  }
}

function limitOfTwo() {
  const time = { nowMs: 0 };
  const ignore = (): void => {};
  const limit = new ConnectionLimit({
    port: "grpc",
    connectionsMax: 2,
    clock: { nowMs: () => time.nowMs as MonotonicMs },
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  const open = (): FakeSocket => {
    const socket = new FakeSocket();
    limit.admit(socket);
    return socket;
  };
  return { time, limit, open };
}

test("a connection is safe between renewals, and goes first once it has been idle for long", () => {
  const { time, limit, open } = limitOfTwo();
  const [renewing, silent] = [open(), open()];
  limit.onBusy(renewing);
  limit.onIdle(renewing);
  time.nowMs = 4_000;
  const third = open();
  expect([renewing.isClosed, silent.isClosed]).toEqual([false, true]);
  time.nowMs = 10_000;
  open();
  expect([renewing.isClosed, third.isClosed]).toEqual([true, false]);
});

test("a new connection is refused while all are in use, and admitted when one closes", () => {
  const { limit, open } = limitOfTwo();
  const busy = [open(), open()];
  for (const socket of busy) limit.onBusy(socket);
  expect(open().isClosed).toBe(true);
  busy[0]?.destroy();
  expect([open().isClosed, busy[1]?.isClosed]).toEqual([false, false]);
});

test.each([
  [64, 8, 8],
  [256, 120, 8],
  [1_024, 840, 56],
  [4_096, 3_360, 224],
  [65_536, 16_384, 256],
  [Infinity, 16_384, 256],
])("%d descriptors allow %d gRPC and %d HTTP connections", (descriptors, grpc, http) => {
  expect(connectionCounts(undefined, descriptors)).toEqual({ grpc, http });
});

test("a configured limit cannot take the reserve", () => {
  expect([connectionCounts(50, 256).grpc, connectionCounts(5_000, 256).grpc]).toEqual([50, 120]);
});
