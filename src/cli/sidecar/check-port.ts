/**
 * Finds out whether a port could be opened, without opening it. A load balancer goes on dialling a
 * sidecar that is restarting. It can repeat a write whose connection was refused, but not one whose
 * connection was accepted and then closed.
 */

import { lookup } from "node:dns/promises";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { listenErrorOf } from "../../directory/admin/listen-error.ts";
import { splitAddress } from "../../directory/server/config/schema.ts";

/** Rejects with a ListenError if the port cannot be opened. */
export async function checkPort(listen: string): Promise<void> {
  const { host, port } = splitAddress(listen);
  try {
    const { address } = await lookup(host);
    // Node binds without listening only for an outgoing connection. Port 0 leads nowhere.
    const socket = connect({ localAddress: address, localPort: port, host: address, port: 0 });
    socket.on("error", () => {});
    await nextTurn();
    const error: NodeJS.ErrnoException | null = socket.errored;
    socket.destroy();
    if (error?.syscall === "bind") throw error;
  } catch (error) {
    throw listenErrorOf(listen, "--listen", error);
  }
}
