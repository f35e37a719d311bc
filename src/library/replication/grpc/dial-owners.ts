/**
 * The calls of `cadastre data` to the transfer ports of storage nodes. They carry a pass, and with
 * TLS they verify the node. No certificate or token of the caller is ever sent.
 */

import { type MethodDefinition, Metadata, status } from "@grpc/grpc-js";
import { RedialingConnection } from "../../../common/channel/redialing-connection.ts";
import { channelCredentials } from "../../../common/tls/dial.ts";
import type { RevocationSource } from "../../../common/tls/revoked-peer.ts";
import { TlsFiles } from "../../../common/tls/tls-files.ts";
import { OldPeer } from "../exchange.ts";
import type { Frame } from "../messages.ts";
import type { Peer, TransferEndpoint } from "../ports.ts";
import {
  CONNECT_TIMEOUT_MS,
  expectedNode,
  loadService,
  OPTIONS,
  PASS_HEADER,
  whyRevoked,
} from "./transfer.ts";

/** One may be a node that was just stopping. */
const HANG_UPS_MAX = 3;

interface Line {
  readonly connection: RedialingConnection;
  /** Connections in a row that the node closed right after the TLS handshake, as 0.3.0 does. */
  hangUps: number;
}

/** `ca` is the path of the CA's file, or undefined without TLS. */
export function dialOwners(
  ca: string | undefined,
  revocations?: RevocationSource,
): TransferEndpoint {
  const method = loadService()["ExchangeWithPass"] as MethodDefinition<Frame, Frame>;
  const { path, requestSerialize: write, responseDeserialize: read } = method;
  const files = ca === undefined ? undefined : new TlsFiles({ ca });
  const lines = new Map<string, Line>();
  let isClosed = false;
  const lineTo = (peer: Peer): Line => {
    if (isClosed) throw new Error("the transfer endpoint is closed");
    const known = lines.get(peer.nodeId);
    if (known?.connection.target.address === peer.address) return known;
    known?.connection.close();
    const line = openLine(peer, files, revocations);
    lines.set(peer.nodeId, line);
    return line;
  };
  return {
    address: "",
    send: async (peer, frame, timeoutMs) => {
      await revocations?.whenTried();
      const line = lineTo(peer);
      return await line.connection.call(
        (client) =>
          new Promise<Frame>((resolve, reject) => {
            const metadata = new Metadata();
            metadata.set(PASS_HEADER, peer.pass ?? "");
            const options = { deadline: Date.now() + timeoutMs };
            client.makeUnaryRequest(path, write, read, frame, metadata, options, (error, reply) => {
              if (reply !== undefined) return resolve(reply);
              const isOld = error?.code === status.UNIMPLEMENTED || line.hangUps >= HANG_UPS_MAX;
              reject(new (isOld ? OldPeer : Error)(`${peer.address}: ${error?.details}`));
            });
          }),
      );
    },
    close: async () => {
      isClosed = true;
      for (const { connection } of lines.values()) connection.close();
    },
  };
}

function openLine(
  { address, nodeId }: Peer,
  files: TlsFiles | undefined,
  revocations: RevocationSource | undefined,
): Line {
  const credentials =
    files &&
    channelCredentials({
      files,
      address,
      expected: expectedNode(nodeId),
      onConnected: (socket) => {
        const revoked = whyRevoked(revocations, socket);
        if (revoked !== undefined) return revoked;
        socket.once("close", () => (line.hangUps = socket.bytesRead === 0 ? line.hangUps + 1 : 0));
        return undefined;
      },
    });
  const connection = new RedialingConnection(
    { address, credentials, options: OPTIONS },
    CONNECT_TIMEOUT_MS,
  );
  const line: Line = { connection, hangUps: 0 };
  return line;
}
