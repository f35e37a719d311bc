/**
 * Counts what a process sends, by kind. It listens at Node's sockets and HTTP/2 sessions, so the
 * counts hold for any client and any release, and include what never reaches a server.
 */

import http2, { type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import net from "node:net";
import tls from "node:tls";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { MESSAGE_HEADER_BYTES } from "../load/raw-pipe.ts";

export const KINDS = [
  "renewals",
  "readiness reports",
  "GetStatus",
  "new watches",
  "dials",
  "handshakes",
  "others",
] as const;

export type Kind = (typeof KINDS)[number];
export type Messages = Record<Kind, number>;

const KIND_OF_METHOD: Readonly<Record<string, Kind>> = {
  Renew: "renewals",
  Heartbeat: "renewals",
  LeaseKeepAlive: "renewals",
  ReportReadiness: "readiness reports",
  GetStatus: "GetStatus",
  Watch: "new watches",
  WatchMany: "new watches",
  WatchShardMap: "new watches",
};

export function messagesBy(count: (kind: Kind) => number): Messages {
  return Object.fromEntries(KINDS.map((kind) => [kind, count(kind)])) as Messages;
}

/** From now on. The answer is kept up to date. */
export function countMessages(): Messages {
  const sent = messagesBy(() => 0);
  const countCall = (path: string): void => {
    sent[KIND_OF_METHOD[path.slice(path.lastIndexOf("/") + 1)] ?? "others"]++;
  };
  afterEach(net.Socket.prototype, "connect", () => sent.dials++);
  afterEach(tls, "connect", () => sent.handshakes++);
  afterEach(http2, "connect", (session: ClientHttp2Session) => {
    afterEach(session, "ping", () => sent.others++);
    afterEach(session, "request", (stream: ClientHttp2Stream) => {
      const path = String(stream.sentHeaders[":path"]);
      // gRPC writes each message whole. Only `Mutate` has several calls in one.
      afterEach(stream, "write", (_, [message]) => {
        if (path !== MUTATION_STREAM.path) return countCall(path);
        const body = (message as Buffer).subarray(MESSAGE_HEADER_BYTES);
        const batch = MUTATION_STREAM.decodeRequest(body);
        if (!batch.ok) throw new Error(batch.error.message);
        for (const { method } of batch.value.calls) countCall(method);
      });
    });
  });
  return sent;
}

function afterEach<Owner extends object>(
  owner: Owner,
  name: keyof Owner,
  hear: (result: never, args: unknown[]) => void,
): void {
  const original = owner[name] as (...args: unknown[]) => never;
  Object.assign(owner, {
    [name](...args: unknown[]): unknown {
      const result: unknown = original.apply(this, args);
      hear(result as never, args);
      return result;
    },
  });
}
