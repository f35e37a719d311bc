/**
 * TLS and permissions for the HTTP port, and the metrics of security. The port's routes describe
 * the whole process, so an identity that is limited to keyspaces may not read them.
 */

import { createServer, type RequestListener, type Server } from "node:http";
import type { Socket } from "node:net";
import { byLabel, seriesText } from "../../admin/metrics.ts";
import type { Series } from "../../admin/series.ts";
import type { HttpGuard } from "../../admin/server.ts";
import { defined } from "../../base/assert.ts";
import { identityText } from "../../tls/identity.ts";
import type { Presented } from "../../tls/presented.ts";
import { methodDenial, UNSCOPED_ONLY } from "./policy.ts";
import type { Security, SecurityMetrics } from "./security.ts";

export function httpGuard(security: Security): HttpGuard {
  const connections = new WeakMap<Socket, Presented>();
  return {
    createServer: (handler) => tlsServer(security, connections, handler),
    denialOf: async ({ socket, headers }, route, role) => {
      const connection = defined(connections.get(socket), "every socket had its handshake");
      const caller = await security.authenticate(connection, headers.authorization);
      const identity = "cause" in caller ? undefined : caller.identity;
      const isScoped = role !== "anyone" && identity?.keyspaces !== undefined;
      const denial = methodDenial(caller, { role }) ?? (isScoped ? UNSCOPED_ONLY : undefined);
      if (denial === undefined) return undefined;
      const remote = `${socket.remoteAddress}:${socket.remotePort}`;
      const who = identity && identityText(identity);
      security.recordDenial({ identity: who, method: route, ...denial, remote });
      return denial.message;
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
  const server = createServer(handler);
  const [parse] = server.listeners("connection") as ((socket: Socket) => void)[];
  const handshake = security.trust.acceptor("http/1.1");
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
    help: "When this process's certificate (own) and the first of its authorities (ca) expire.",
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
];
