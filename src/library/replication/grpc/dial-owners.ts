/**
 * The calls of `cadastre data` to the transfer ports of storage nodes. They carry a pass, and with
 * TLS they verify the node. No certificate or token of the caller is ever sent.
 */

import { type MethodDefinition, Metadata } from "@grpc/grpc-js";
import { RedialingConnection } from "../../../common/channel/redialing-connection.ts";
import { channelCredentials } from "../../../common/tls/dial.ts";
import type { RevocationSource } from "../../../common/tls/revoked-peer.ts";
import { TlsFiles } from "../../../common/tls/tls-files.ts";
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

/** `ca` is the path of the CA's file, or undefined without TLS. */
export function dialOwners(
  ca: string | undefined,
  revocations?: RevocationSource,
): TransferEndpoint {
  const method = loadService()["ExchangeWithPass"] as MethodDefinition<Frame, Frame>;
  const { path, requestSerialize: write, responseDeserialize: read } = method;
  const files = ca === undefined ? undefined : new TlsFiles({ ca });
  const lines = new Map<string, RedialingConnection>();
  let isClosed = false;
  const lineTo = (peer: Peer): RedialingConnection => {
    if (isClosed) throw new Error("the transfer endpoint is closed");
    const known = lines.get(peer.nodeId);
    if (known?.target.address === peer.address) return known;
    known?.close();
    const line = openLine(peer, files, revocations);
    lines.set(peer.nodeId, line);
    return line;
  };
  return {
    address: "",
    send: async (peer, frame, timeoutMs) => {
      await revocations?.whenTried();
      return await lineTo(peer).call(
        (client) =>
          new Promise<Frame>((resolve, reject) => {
            const metadata = new Metadata();
            metadata.set(PASS_HEADER, peer.pass ?? "");
            const options = { deadline: Date.now() + timeoutMs };
            client.makeUnaryRequest(path, write, read, frame, metadata, options, (error, reply) => {
              if (reply !== undefined) return resolve(reply);
              reject(new Error(`${peer.address}: ${error?.details}`));
            });
          }),
      );
    },
    close: async () => {
      isClosed = true;
      for (const connection of lines.values()) connection.close();
    },
  };
}

function openLine(
  { address, nodeId }: Peer,
  files: TlsFiles | undefined,
  revocations: RevocationSource | undefined,
): RedialingConnection {
  const credentials =
    files &&
    channelCredentials({
      files,
      address,
      expected: expectedNode(nodeId),
      onConnected: (socket) => whyRevoked(revocations, socket),
    });
  return new RedialingConnection({ address, credentials, options: OPTIONS }, CONNECT_TIMEOUT_MS);
}
