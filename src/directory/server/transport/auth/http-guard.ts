/**
 * TLS and permissions for the HTTP port, and the metrics of security. Routes outside the JSON API
 * describe the whole process, so an identity that is limited to keyspaces may not read them.
 */

import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import type { Socket } from "node:net";
import { byLabel, seriesText } from "../../../admin/metrics.ts";
import type { Series } from "../../../admin/series.ts";
import { HEAD_BYTES_MAX, type HttpGuard } from "../../../admin/server.ts";
import { defined } from "../../../../common/base/assert.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { type Identity, identityText } from "../../../../common/tls/identity.ts";
import type { Presented } from "../../../../common/tls/presented.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { Caller } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  type Denied,
  deniedRefusal,
  methodDenial,
  type MethodRule,
  UNSCOPED_ONLY,
} from "./policy.ts";
import type { Security, SecurityMetrics } from "./security.ts";
import { PLAIN_SERIES } from "../../../admin/plain-metrics.ts";

export interface CallerGuard extends HttpGuard {
  /** Checks the role only. The guarded services check what the request names. */
  callerOf(
    request: IncomingMessage,
    route: string,
    rule: MethodRule,
  ): Promise<Result<Caller, Refusal>>;
}

export function httpGuard(security: Security): CallerGuard {
  const connections = new WeakMap<Socket, Presented>();
  const check = async (
    { socket, headers }: IncomingMessage,
    route: string,
    judge: (caller: Presented, identity: Identity | undefined) => Denied | undefined,
  ): Promise<{ identity: Identity | undefined; remote: string; denial: Denied | undefined }> => {
    const connection = defined(connections.get(socket), "every socket had its handshake");
    const caller = await security.authenticate(connection, headers.authorization);
    const identity = "cause" in caller ? undefined : caller.identity;
    const denial = judge(caller, identity);
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    if (denial !== undefined) {
      const who = identity && identityText(identity);
      security.recordDenial({ identity: who, method: route, ...denial, remote });
    }
    return { identity, remote, denial };
  };
  return {
    createServer: (handler) => tlsServer(security, connections, handler),
    denialOf: async (request, route, role) => {
      const { denial } = await check(request, route, (caller, identity) => {
        const isScoped = role !== "anyone" && identity?.keyspaces !== undefined;
        return methodDenial(caller, { role }) ?? (isScoped ? UNSCOPED_ONLY : undefined);
      });
      return denial?.message;
    },
    callerOf: async (request, route, rule) => {
      const { identity, remote, denial } = await check(request, route, (caller) =>
        methodDenial(caller, rule),
      );
      if (denial?.cause === "busy") return failed(refusal("OVERLOADED", denial.message));
      if (denial !== undefined) return failed(deniedRefusal(denial));
      return ok({ identity: defined(identity, "a caller with a role has an identity"), remote });
    },
    metricsText: () => seriesText(SECURITY_SERIES, security.metrics()),
  };
}

/** A plain HTTP server whose parser gets each socket only after the handshake. */
function tlsServer(
  security: Security,
  connections: WeakMap<Socket, Presented>,
  handler: RequestListener,
): Server {
  const server = createServer({ maxHeaderSize: HEAD_BYTES_MAX }, handler);
  const [parse] = server.listeners("connection") as ((socket: Socket) => void)[];
  const handshake = security.trust.acceptor("http/1.1", "http");
  const handshaking = new Set<Socket>();
  server.removeAllListeners("connection").on("connection", (raw: Socket) => {
    handshaking.add(raw);
    raw.once("close", () => handshaking.delete(raw));
    handshake(raw, (socket, presented) => {
      handshaking.delete(raw);
      connections.set(socket, presented);
      defined(parse, "an HTTP server listens for its connections").call(server, socket);
    });
  });
  const closeParsed = server.closeAllConnections.bind(server);
  server.closeAllConnections = () => {
    for (const raw of handshaking) raw.destroy();
    closeParsed();
  };
  return server;
}

export const SECURITY_SERIES: readonly Series<SecurityMetrics>[] = [
  {
    name: "cadastre_certificate_expiry_timestamp_seconds",
    type: "gauge",
    help: "When this process's certificate chain (own) and the first of its CAs (ca) expire.",
    samples: ({ expirySeconds }) => byLabel("certificate", expirySeconds, {}),
  },
  {
    name: "cadastre_credential_files_ok",
    type: "gauge",
    help: "0 while a TLS file, the key set or the revocation file cannot be reloaded.",
    samples: ({ isReloadOk }) => [{ labels: {}, value: Number(isReloadOk) }],
  },
  {
    name: "cadastre_denials_total",
    type: "counter",
    help: "Calls and HTTP requests that were denied, by cause.",
    samples: ({ denials }) => byLabel("cause", denials, {}),
  },
  ...PLAIN_SERIES,
];
