// A mover is reached at its advertised address, also after its name has moved to another IP.
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { openTransfer } from "../../../src/library/replication/grpc/transfer.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { Pki } from "../../common/tls/pki.ts";
import { until } from "../../kit/processes/waiting.ts";

const FRAME = { payload: Buffer.from("hello"), crc32c: 7, hasNoRoom: false };
const echo = async () => FRAME;

async function open(address: string, bound: string, tls?: TlsFiles) {
  const endpoint = await openTransfer(address, echo, tls, bound);
  onTestFinished(() => endpoint.close());
  return endpoint;
}

/** Each lookup gives the next address, and the last one stays. */
function resolveTo(...addresses: string[]) {
  const lookup = vi
    .spyOn(dns, "lookup")
    .mockImplementation((async () => [
      { address: addresses.length > 1 ? addresses.shift() : addresses[0], family: 4 },
    ]) as never);
  onTestFinished(() => lookup.mockRestore());
}

test("certificates of an intermediate CA work at a host that they do not name", async () => {
  const root = await Pki.create();
  const pki = await Pki.create({ by: root });
  onTestFinished(() => [root, pki].forEach((one) => one.remove()));
  resolveTo("127.0.0.1");
  const a = await open("a.test:0", "127.0.0.1:0", new TlsFiles(await pki.issue("node/a")));
  const b = await open("b.test:0", "127.0.0.1:0", new TlsFiles(await pki.issue("node/b")));
  expect(b.address).toMatch(/^b\.test:[1-9]/);
  expect(await a.send({ nodeId: "b", address: b.address }, FRAME, 20_000)).toEqual(FRAME);
});

test.each(["refuses", "is silent"])("a name is resolved again if its IP %s", async (how) => {
  const [a, b] = [await open("a.test:0", "127.0.0.1:0"), await open("b.test:0", "127.0.0.1:0")];
  const sockets: Socket[] = [];
  if (how === "is silent") {
    const old = createServer((socket) => sockets.push(socket.resume()));
    await once(old.listen(Number(b.address.split(":")[1]), "127.0.0.2"), "listening");
    onTestFinished(() => void old.close());
  }
  // By default grpc-js would need a minute for the third lookup, or wait for ever.
  resolveTo("127.0.0.2", "127.0.0.2", "127.0.0.1");
  const send = () => a.send({ nodeId: "b", address: b.address }, FRAME, 500);
  await expect(send()).rejects.toThrow(b.address);
  await until(() => send().then(Boolean, () => false), "the new IP answers", 45_000);
  await until(() => sockets.every(({ closed }) => closed), "no connection is left over", 20_000);
});
