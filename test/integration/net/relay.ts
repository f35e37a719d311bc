/** A TCP relay on loopback that can forget its connections, as a NAT does, or delay them. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";

export interface Relay {
  readonly address: string;
  /** The open connections carry nothing more, and stay open. New ones work. */
  forget(): void;
  /** Connections that were ever made to it. */
  readonly accepted: () => number;
}

/** Closes with the test. A new connection loses one round trip, as in the handshake of TCP. */
export async function startRelay(target: string, roundTripMs = 0): Promise<Relay> {
  const sockets: Socket[] = [];
  let [accepted, forgotten] = [0, 0];
  const server = createServer({ noDelay: true }, (near) => {
    const [number, openMs] = [++accepted, performance.now() + roundTripMs];
    const far = connect({ host: "127.0.0.1", port: Number(target.split(":")[1]), noDelay: true });
    const pipe = (from: Socket, to: Socket): void => {
      let last = Promise.resolve();
      const pass = (act: () => void): void => {
        const delayMs = Math.max(0, openMs - performance.now()) + roundTripMs / 2;
        const due = new Promise((resolve) => setTimeout(resolve, delayMs));
        last = Promise.all([last, due]).then(() => (number > forgotten ? act() : undefined));
      };
      sockets.push(from.on("error", () => {}));
      from.on("data", (bytes) => pass(() => to.write(bytes)));
      from.on("close", () => pass(() => to.destroy()));
    };
    pipe(near, far);
    pipe(far, near);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    forget: () => (forgotten = accepted),
    accepted: () => accepted,
  };
}
