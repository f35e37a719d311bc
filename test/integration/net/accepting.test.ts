// How many connections a listener accepts in each turn of a busy event loop.
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { LANES } from "../../../src/directory/net/connect/accept-lanes.ts";
import { listen } from "../../../src/directory/net/connect/listener.ts";

const TURN_MS = 20;

/** Makes 300 connections at once, and returns how many each turn accepted until `enough` were. */
async function burst(enough: number) {
  const perTurn: number[] = [];
  const accepted: Socket[] = [];
  const listener = await listen("127.0.0.1:0", (socket) => accepted.push(socket), {
    takesBursts: true,
  });
  const port = Number(listener.address.split(":")[1]);
  const sockets = Array.from({ length: 300 }, () => connect(port, "127.0.0.1").on("error", String));
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  for (let before = 0; before < enough; before = accepted.length) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TURN_MS);
    await new Promise((resolve) => setImmediate(resolve));
    perTurn.push(accepted.length - before);
  }
  const stopped = listener.stop();
  listener.cutAll();
  await stopped;
  return { address: listener.address, perTurn };
}

test("a busy listener accepts a few in each turn", async () => {
  const { perTurn } = await burst(300);
  expect(Math.max(...perTurn)).toBe(LANES);
});

test.each([6, 40, 300])("after %i connections, a stop frees the port", async (enough) => {
  const { address } = await burst(enough);
  const again = await listen(address, () => {});
  expect(again.address).toBe(address);
  await again.stop();
});
