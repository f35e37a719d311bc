// The warnings of `cadastre status` for an open cluster, and while TLS is being turned on or off.
// They are no problems of the verdict, because what an operator has chosen must raise no alert.
import type { ServerHealth } from "../../../directory/verdict/cluster-health.ts";
import type { JsonValue } from "../../context.ts";

export function openServers(servers: readonly ServerHealth[]): readonly ServerHealth[] {
  return servers.filter(({ exposure }) => exposure === "open");
}

export function tlsWarnings(servers: readonly ServerHealth[]): string[] {
  const ids = openServers(servers).map(({ serverId }) => serverId);
  const which = ids.length === 1 ? `server ${ids[0]} has` : `servers ${ids.join(", ")} have`;
  const open =
    `the cluster is open: ${which} --insecure, so anybody who reaches a port can read or delete ` +
    "all data; see docs/operate/secure.md";
  return [...(ids.length === 0 ? [] : [open]), ...modeWarnings(servers)];
}

function modeWarnings(servers: readonly ServerHealth[]): string[] {
  const warnings = servers.flatMap(({ serverId, tls }) => {
    if (tls === undefined || tls.mode === "require") return [];
    const open = tls.plainConnections.map((one) => `${one.port} ${one.open}`).join(", ");
    const rights = `a caller without TLS has every right (open plain connections: ${open})`;
    const problem = tls.certificateProblem;
    return [
      `server ${serverId} has tls.mode ${tls.mode}, so ${rights}`,
      ...(problem ? [`TLS callers will reject server ${serverId}: ${problem}`] : []),
    ];
  });
  const unusable = servers.flatMap(({ serverId, tls }) =>
    tls?.mode === "require" && tls.certificateProblem
      ? [`server ${serverId} cannot use its certificate: ${tls.certificateProblem}`]
      : [],
  );
  if (warnings.length === 0) return unusable;
  return [...unusable, ...warnings, `to turn TLS on, ${nextStep(servers)}`];
}

function nextStep(servers: readonly ServerHealth[]): string {
  if (servers.some(({ tls }) => tls?.certificateProblem)) {
    return "replace the rejected certificates before any process gets tls.mode prefer";
  }
  const modes = new Set(servers.map(({ tls }) => tls?.mode));
  if (modes.has("accept") && modes.has("require")) {
    return "give tls.mode prefer to the servers with accept, which cannot dial those with require";
  }
  if (servers.some(({ error }) => error !== undefined)) {
    return "wait until every server answers before the next change of tls.mode";
  }
  if (servers.some(({ tls }) => tls === undefined)) {
    return "give every process a certificate and tls.mode accept before any gets prefer";
  }
  return servers.some(({ tls }) => tls?.mode === "accept")
    ? "set tls.mode prefer once every server, router, node and client has accept"
    : "set tls.mode require once no plain connection is open and no new ones arrive";
}

export function tlsJson({ tls }: ServerHealth): JsonValue {
  if (tls === undefined) return null;
  return {
    mode: tls.mode,
    plainConnections: tls.plainConnections.map((one) => ({ ...one, total: String(one.total) })),
    certificateProblem: tls.certificateProblem || null,
  };
}
