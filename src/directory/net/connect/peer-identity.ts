/**
 * Authentication between servers. A server's certificate names its id, and both sides check it: the
 * caller against the server that it meant to reach, the callee against the id that each call
 * claims. The check comes before anything in the call is used.
 */

import type { Socket } from "node:net";
import { type ChannelCredentials, status } from "@grpc/grpc-js";
import type { ServerId } from "../../../common/base/brands.ts";
import { channelCredentials } from "../../../common/tls/dial.ts";
import { type Identity, identityText } from "../../../common/tls/identity.ts";
import { PLAIN_CALLER, type Presented } from "../../../common/tls/presented.ts";
import type { Accept, Trust } from "../../../common/tls/trust.ts";
import type { Refusal } from "./handshake.ts";

/** Undefined if this server dials without TLS. */
export function peerCredentials(
  trust: Trust | undefined,
  peer: ServerId,
  address: string,
): ChannelCredentials | undefined {
  if (trust === undefined) return undefined;
  return channelCredentials({
    files: trust.files,
    address,
    expected: { text: `server ${peer}`, matches: (identity) => isServer(identity, peer) },
    onConnected: (socket, material) => {
      const presented = trust.track(socket, material);
      return "cause" in presented ? presented.message : undefined;
    },
  });
}

/** Who is at the other end of each connection to the peer port. */
export class PeerIdentities {
  readonly #handshake: Accept | undefined;
  /** By "address:port", as gRPC names a caller. */
  readonly #byRemote = new Map<string, Presented>();

  constructor(trust: Trust | undefined) {
    this.#handshake = trust?.acceptor("h2", "peer");
  }

  accept(raw: Socket, onReady: (socket: Socket) => void): void {
    if (this.#handshake === undefined) return onReady(raw);
    const remote = `${raw.remoteAddress}:${raw.remotePort}`;
    this.#handshake(raw, (socket, presented) => {
      // One source port can reach two addresses of this machine. The second must not share a name.
      if (this.#byRemote.has(remote)) return void socket.destroy();
      this.#byRemote.set(remote, presented);
      socket.once("close", () => this.#byRemote.delete(remote));
      onReady(socket);
    });
  }

  /** `claimed` is undefined for a call that is too malformed to claim an id. */
  refusalOf(remote: string, claimed: ServerId | undefined): Refusal | undefined {
    if (this.#handshake === undefined) return undefined;
    const presented = this.#byRemote.get(remote);
    if (presented === undefined) return wrongCredential("the connection has closed");
    if ("cause" in presented) return wrongCredential(presented.message);
    if (presented === PLAIN_CALLER) return undefined;
    const { identity } = presented;
    if (claimed === undefined ? identity.role === "peer" : isServer(identity, claimed)) {
      return undefined;
    }
    const needed = claimed === undefined ? "a server" : `server ${claimed}`;
    return wrongCredential(`the certificate is for ${identityText(identity)}, not for ${needed}`);
  }
}

function isServer(identity: Identity | undefined, server: ServerId): boolean {
  return identity?.role === "peer" && identity.name === String(server);
}

function wrongCredential(details: string): Refusal {
  return { code: status.PERMISSION_DENIED, reason: "wrongCredential", details };
}
