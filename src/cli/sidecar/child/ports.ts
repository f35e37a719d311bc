/**
 * The port of a service that its sidecar runs: finding a free one, and seeing who answers there.
 */

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { isLoopback } from "../../../directory/server/config/complete.ts";
import { splitAddress } from "../../../directory/server/config/schema.ts";

export const LOOPBACK = "127.0.0.1";
const CONNECT_MS = 1_000;

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, LOOPBACK);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

/** A service that listens on "localhost" may have either of these addresses. */
export function loopbackAddresses(port: number): readonly string[] {
  return [`${LOOPBACK}:${port}`, `[::1]:${port}`];
}

/** The first of the addresses that accepts a connection. */
export async function firstAnswering(addresses: readonly string[]): Promise<string | undefined> {
  for (const address of addresses) if ((await probe(address)) === "open") return address;
  return undefined;
}

/** On this machine a closed port refuses at once, so silence is a listener with a full backlog. */
export async function isStillOpen(address: string): Promise<boolean> {
  const state = await probe(address);
  return state === "open" || (state === "silent" && isLoopback(splitAddress(address).host));
}

async function probe(address: string): Promise<"open" | "closed" | "silent"> {
  const signal = AbortSignal.timeout(CONNECT_MS);
  const socket = connect({ ...splitAddress(address), signal });
  const isOpen = await once(socket, "connect").then(Boolean, () => false);
  socket.destroy();
  if (isOpen) return "open";
  return signal.aborted ? "silent" : "closed";
}
