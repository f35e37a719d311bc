// Turns the TLS flags into the settings of a sidecar's or gateway's own ports.
import { tlsFilesOf } from "../../../common/tls/tls-files.ts";
import type { Cadastre, ConnectOptions } from "../../../index.ts";
import type { CliContext } from "../../context.ts";
import { tlsOptionsOf } from "../../flags/credentials.ts";
import { usageError } from "../../messages/failure.ts";
import type { TlsMode } from "../../sidecar/port-tls.ts";
import type { FrontOptions } from "../../sidecar/process.ts";
import type { FrontFlags } from "./flags.ts";

export interface PortSecurityParts {
  readonly mode: TlsMode | undefined;
  readonly tls: ConnectOptions["tls"];
  readonly cadastre: Cadastre;
}

export function tlsModeOf(context: CliContext, { listenTls }: FrontFlags): TlsMode | undefined {
  if (listenTls === "off") return undefined;
  if (tlsOptionsOf(context)?.cert !== undefined) return listenTls ?? "optional";
  if (listenTls === undefined) return undefined;
  const remedy = "give --tls-ca, --tls-cert and --tls-key";
  throw usageError(`--listen-tls ${listenTls} needs a certificate`, remedy);
}

export function portTlsOf({ mode, tls }: PortSecurityParts): FrontOptions["tls"] {
  return mode && tls && { mode, files: tlsFilesOf(tls) };
}
