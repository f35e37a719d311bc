// Handshakes on a port whose process is behind. The sockets are real.
import { once } from "node:events";
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { connect, Server as TlsServer } from "node:tls";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { TlsAcceptor } from "../../../src/common/tls/acceptor.ts";
import { HANDSHAKE_SLICE_MS, HandshakeQueue } from "../../../src/common/tls/handshake-queue.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { Pki } from "./pki.ts";

const pki = await Pki.create();
const files = new TlsFiles(await pki.issue("peer/1"));
afterAll(() => pki.remove());

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test.each([
  [
    HANDSHAKE_SLICE_MS / 2,
    [
      [4, 3],
      [1, 0],
    ],
  ],
  [1_000, [[4], [3], [1], [0]]],
])("handshakes of %i ms start newest first, a slice in each turn", async (costMs, expected) => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const queue = new HandshakeQueue();
  const started: number[] = [];
  const withdrawals = [0, 1, 2, 3, 4].map((id) =>
    queue.add(() => {
      started.push(id);
      nowMs += costMs;
    }),
  );
  await nextTurn();
  await nextTurn();
  withdrawals[2]?.();
  const turns: number[][] = [];
  for (let turn = 0; turn < 6; turn++) {
    await nextTurn();
    if (started.length > 0) turns.push(started.splice(0));
  }
  expect(turns).toEqual(expected);
});

async function clientHello(): Promise<Buffer> {
  const wire = new PassThrough();
  const written = once(wire, "data");
  const client = connect({ socket: wire }).on("error", () => {});
  const [hello] = (await written) as [Buffer];
  client.destroy();
  return hello;
}

/** The server reads nothing until `send` is done, like one that has been frozen meanwhile. */
async function arrive(send: (client: Socket) => Promise<unknown>) {
  const emit = vi.spyOn(TlsServer.prototype, "emit");
  onTestFinished(() => emit.mockRestore());
  const listener = createServer({ pauseOnConnect: true, allowHalfOpen: true });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const client = createConnection((listener.address() as AddressInfo).port, "127.0.0.1");
  onTestFinished(() => void client.destroy());
  const [raw] = (await once(listener, "connection")) as [Socket];
  listener.close();
  await send(client.on("error", () => {}));
  new TlsAcceptor(files, "h2").accept(raw, () => {});
  const handshakes = () => emit.mock.calls.filter(([event]) => event === "connection").length;
  return { client, handshakes, raw };
}

test("a caller that has left costs no handshake", async () => {
  const hello = await clientHello();
  const { handshakes, raw } = await arrive((client) => once(client.end(hello), "finish"));
  await once(raw, "close");
  expect(handshakes()).toBe(0);
});

test("a caller that waits is answered, even if its hello comes in two parts", async () => {
  const hello = await clientHello();
  const { client, handshakes, raw } = await arrive(async (one) => one.write(hello.subarray(0, 9)));
  raw.once("readable", () => client.write(hello.subarray(9)));
  const [answer] = (await once(client, "data")) as [Buffer];
  expect([answer[0], handshakes()]).toEqual([hello[0], 1]);
});

test("a caller that sends far more than a hello is closed without a handshake", async () => {
  const flood = Buffer.alloc(40_000, 0x16);
  const { handshakes, raw } = await arrive((one) => new Promise((sent) => one.write(flood, sent)));
  await once(raw, "close");
  expect(handshakes()).toBe(0);
});
