// The table of settings, from the list of settings, their schema and their defaults.

import { z } from "zod";
import { CONFIG_DEFAULTS, schemaAt } from "../../../src/directory/server/config/schema.ts";
import { SETTINGS } from "../../../src/directory/server/config/settings.ts";
import { DEFAULT_LIMITS } from "../../../src/directory/server/transport/grpc/admission.ts";
import { DEFAULT_CONNECTION_LIMITS } from "../../../src/directory/server/transport/grpc/client-connections.ts";
import { bytes, code, count, table } from "./table.ts";

const DEFAULTS: Readonly<Record<string, unknown>> = {
  ...CONFIG_DEFAULTS,
  limits: { ...DEFAULT_LIMITS, ...DEFAULT_CONNECTION_LIMITS },
};

/** Defaults that are not constants. */
const DERIVED: Readonly<Record<string, string>> = {
  "backup.dir": "none",
  credentials: "no TLS",
  "tls.ca": "no TLS",
  "tls.cert": "no TLS",
  "tls.key": "no TLS",
  "tls.mode": "`require`",
  "auth.keySet": "no tokens",
  "auth.keySetCa": "the public ones",
  "auth.keySetToken": "none",
  "auth.issuer": "any",
  "auth.audience": "`cadastre`",
  "auth.revoked": "none",
  "auth.subjects": "none",
  "http.allowedHosts": "[its own names](security.md#host-names)",
  "server.id": "required",
  "server.dataDir": "required",
  "listen.grpc": "from `cluster.servers`",
  "listen.peer": "from `cluster.servers`",
  "listen.http": "from `cluster.servers`",
  "cluster.id": "stored, else derived from name and servers",
  "cluster.servers": "this server alone",
  maxClusterVersion: "[no hold](../operate/back-up-and-upgrade.md#upgrade)",
  development: "false",
  "nodes.expireAfterMs": "an hour after a clean stop, or when the registry is full",
  "limits.connectionsMax": "[by `ulimit -n`](limits.md#file-descriptors)",
};

export function settingReference(): string {
  const rows = SETTINGS.map(({ flag, help, path }) => {
    const show = /bytes/i.test(path) ? bytes : count;
    return [
      code(path),
      flag === undefined ? "" : code(`--${flag}`),
      DERIVED[path] ?? defaultOf(path, show),
      rangeOf(path, show),
      help,
    ];
  });
  return table(["Setting", "Flag", "Default", "Range", "Meaning"], rows);
}

function defaultOf(path: string, show: (value: number) => string): string {
  const [section = "", key] = path.split(".");
  const top = DEFAULTS[section];
  const value = key === undefined ? top : (top as Record<string, unknown>)[key];
  if (typeof value === "number") return show(value);
  if (typeof value === "string" || typeof value === "boolean") return code(String(value));
  throw new Error(`${path} has no default; describe it in DERIVED`);
}

function rangeOf(path: string, show: (value: number) => string): string {
  const schema = schemaAt(path.split("."));
  if (!(schema instanceof z.ZodNumber)) return "";
  const [min, max] = [schema.minValue ?? 0, schema.maxValue ?? Infinity];
  return max >= 2 ** 31 - 1 && show === count ? `from ${min}` : `${show(min)} to ${show(max)}`;
}
