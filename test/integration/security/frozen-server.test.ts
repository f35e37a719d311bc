/** The kernel of a frozen server accepts connections, but no TLS handshake ends. */

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../src/index.ts";
import { Pki } from "../../common/tls/pki.ts";

test("closing a client ends a handshake that would keep its process alive", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const cadastre = connect([`127.0.0.1:${port}`], { tls: await pki.issue("reader/r") });
  cadastre.client.keyspaces.listKeyspaces({}).catch(() => {});
  const [socket] = (await once(server, "connection")) as [Socket];
  onTestFinished(() => void socket.destroy());
  await once(socket, "data");
  await cadastre.close();
  await expect.poll(() => socket.destroyed, { timeout: 5_000 }).toBe(true);
});
