// Turns the TLS flags into the settings of a sidecar's or gateway's own ports, and tells
// callers how to verify them.
import { isIP } from "node:net";
import { defined } from "../../../common/base/assert.ts";
import { tlsFilesOf } from "../../../common/tls/tls-files.ts";
import { workloadNames } from "../../../common/tls/workload-name.ts";
import { splitAddress } from "../../../directory/server/config/schema.ts";
import { SecuredCadastre } from "../../../library/connect/connect.ts";
import type { Cadastre, ConnectOptions } from "../../../index.ts";
import type { CliContext } from "../../context.ts";
import { tlsOptionsOf } from "../../flags/credentials.ts";
import { usageError } from "../../messages/failure.ts";
import type { TlsMode } from "../../sidecar/port-tls.ts";
import type { FrontOptions } from "../../sidecar/process.ts";
import type { FrontFlags } from "./flags.ts";
import { dialsPlain } from "../../../common/tls/mode.ts";

export interface PortSecurityParts {
  readonly mode: TlsMode | undefined;
  readonly tls: ConnectOptions["tls"];
  readonly cadastre: Cadastre;
}

export function tlsModeOf(context: CliContext, { listenTls }: FrontFlags): TlsMode | undefined {
  if (listenTls === "off") return undefined;
  const tls = tlsOptionsOf(context);
  // The callers of these ports are the user's own, so only an explicit `require` shuts them out.
  const byMode = tls?.mode === "require" ? "required" : "optional";
  if (tls?.cert !== undefined) return listenTls ?? byMode;
  if (listenTls === undefined) return undefined;
  const remedy = "give --credentials, or --tls-ca, --tls-cert and --tls-key";
  throw usageError(`--listen-tls ${listenTls} needs a certificate`, remedy);
}

export function portTlsOf({ cadastre, mode, tls }: PortSecurityParts): FrontOptions["tls"] {
  if (mode === undefined || tls === undefined) return undefined;
  const revocations = defined(SecuredCadastre.revocationsOf(cadastre), "the handle has TLS");
  return { mode, files: tlsFilesOf(tls), revocations };
}

/**
 * The address that a sidecar registers. If its certificate names neither the node nor the host, as
 * one that all pods of a Deployment share, the address tells callers which name to expect.
 */
export function advertisedAddress(
  tls: FrontOptions["tls"],
  nodeId: string,
  address: string,
): string {
  // With `accept`, some callers may not have the CA yet.
  if (tls === undefined || dialsPlain(tls.files.paths)) return address;
  const { certificate, identity } = tls.files.current;
  const { host } = splitAddress(address);
  const isOwn =
    identity === undefined
      ? (isIP(host) === 0 ? certificate?.checkHost(host) : certificate?.checkIP(host)) !== undefined
      : identity.role === "node" && identity.name === nodeId;
  const [name] = isOwn ? [] : workloadNames(certificate?.subjectAltName);
  return `https://${address}${name === undefined ? "" : `#${name}`}`;
}
