// A folder of certificates: `ca.pem` and `ca-key.pem`, and `NAME.pem` and `NAME-key.pem` for each
// certificate that the authority has issued. `NAME.creds` holds those two and `ca.pem` in one file.
import { existsSync } from "node:fs";
import path from "node:path";
import { commandLine } from "../../../common/base/text/command-line.ts";
import { codeOf } from "../../../common/disk/errors.ts";
import {
  replaceFilesSync,
  type TextFile,
  whyNotReplaceable,
} from "../../../common/disk/replaceable.ts";
import { expiryMsOf } from "../../../common/tls/chain.ts";
import type { Identity } from "../../../common/tls/identity.ts";
import {
  createAuthority,
  issueCertificate,
  type KeyPair,
  type Validity,
} from "../../../common/tls/issue.ts";
import { TlsFiles } from "../../../common/tls/tls-files.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { CliError } from "../../messages/failure.ts";
import { createPrivate } from "../../../common/disk/private-directory.ts";

const DAY_MS = 86_400_000;
const AUTHORITY_MS = 3_650 * DAY_MS;
const CERTIFICATE_MS = 365 * DAY_MS;
/** Certificates are backdated, for machines whose clocks are behind. */
const CLOCK_SKEW_MS = 300_000;
export const LOOPBACK_HOSTS: readonly string[] = ["localhost", "127.0.0.1", "::1"];

export interface PairPaths {
  readonly cert: string;
  readonly key: string;
}

export interface Issued extends PairPaths {
  readonly credentials: string;
  readonly identity: Identity;
  readonly hosts: readonly string[];
  readonly expires: Date;
}

export interface IssueOptions {
  readonly name: string;
  readonly identity: Identity;
  readonly hosts: readonly string[];
  readonly validForMs?: number | undefined;
  readonly replaces?: boolean | undefined;
}

export function pathsOf(folder: string, name: string): PairPaths {
  return { cert: path.join(folder, `${name}.pem`), key: path.join(folder, `${name}-key.pem`) };
}

/** Creates the authority, and a certificate each for `admin`, `reader` and the `others`. */
export async function initFolder(
  folder: string,
  others: readonly IssueOptions[] = [],
): Promise<readonly Issued[]> {
  const callers = (["admin", "reader"] as const).map((role) => ({
    name: role,
    identity: { role, name: role, keyspaces: undefined },
    hosts: [],
  }));
  const all = [...callers, ...others];
  const remedy = "give another --dir, or add to it with `certs issue`";
  const ca = pathsOf(folder, "ca");
  checkAbsent([ca.cert, ca.key], remedy);
  for (const { name } of all) checkAbsent(Object.values(issuedPathsOf(folder, name)), remedy);
  const pair = await createAuthority(validityOf(AUTHORITY_MS));
  writeFiles({ file: ca.cert, text: pair.cert }, [{ file: ca.key, text: pair.key }]);
  return Promise.all(all.map((options) => issueInto(folder, options)));
}

export async function issueInto(folder: string, options: IssueOptions): Promise<Issued> {
  const { identity, hosts, validForMs = CERTIFICATE_MS } = options;
  const paths = issuedPathsOf(folder, options.name);
  const authority = authorityIn(folder);
  if (options.replaces !== true) checkAbsent(Object.values(paths), "add --yes to replace it");
  const validity = validityOf(validForMs);
  const { cert, key } = await issueCertificate(authority, { identity, hosts, ...validity });
  writeFiles({ file: paths.cert, text: cert }, [
    { file: paths.key, text: key },
    { file: paths.credentials, text: cert + key + authority.trusted },
  ]);
  return { ...paths, identity, hosts, expires: validity.notAfter };
}

function issuedPathsOf(
  folder: string,
  name: string,
): Record<keyof PairPaths | "credentials", string> {
  return { ...pathsOf(folder, name), credentials: path.join(folder, `${name}.creds`) };
}

/** Issues `server-ID.pem` for the loopback addresses, unless there is one that has not expired. */
export async function ensureServerCertificate(folder: string, id: number): Promise<PairPaths> {
  const name = `server-${id}`;
  const paths = pathsOf(folder, name);
  if (existsSync(paths.cert)) {
    const { certificate } = new TlsFiles({ ca: pathsOf(folder, "ca").cert, ...paths }).current;
    if (certificate !== undefined && expiryMsOf(certificate) > Date.now()) return paths;
  }
  const identity = { role: "peer", name: String(id), keyspaces: undefined } as const;
  await issueInto(folder, { name, identity, hosts: LOOPBACK_HOSTS, replaces: true });
  return paths;
}

/** `trusted` has every authority of `ca.pem`, which holds two while the CA is being replaced. */
function authorityIn(folder: string): KeyPair & { readonly trusted: string } {
  const paths = pathsOf(folder, "ca");
  if (!existsSync(paths.cert) || !existsSync(paths.key)) {
    throw new CliError({
      message: `${folder} holds no ca.pem with its ca-key.pem`,
      remedy: `create them with \`${commandLine("certs init", [], { dir: folder })}\``,
      exit: EXIT.notFound,
    });
  }
  const { authorities, certificate, options } = new TlsFiles({ ca: paths.cert, ...paths }).current;
  return { cert: String(certificate), key: options.key as string, trusted: authorities.join("") };
}

function validityOf(forMs: number): Validity {
  const nowMs = Math.floor(Date.now() / 1_000) * 1_000;
  return { notBefore: new Date(nowMs - CLOCK_SKEW_MS), notAfter: new Date(nowMs + forMs) };
}

function checkAbsent(files: readonly string[], remedy: string): void {
  const found = files.find((file) => existsSync(file));
  if (found === undefined) return;
  throw new CliError({ message: `${found} exists`, remedy, exit: EXIT.conflict });
}

/** Each file is replaced by a rename, so that a running process never reads half of one. */
function writeFiles(cert: TextFile, secrets: readonly TextFile[]): void {
  for (const { file } of [cert, ...secrets]) {
    const problem = whyNotReplaceable(file);
    if (problem === undefined) continue;
    const remedy = "give another --dir or another name";
    throw new CliError({ message: `cannot write ${file}: ${problem}`, remedy });
  }
  try {
    createPrivate(path.dirname(cert.file));
    replaceFilesSync([...secrets.map((one) => ({ ...one, mode: 0o600 })), cert]);
  } catch (error) {
    const message = `cannot write ${cert.file} (${codeOf(error)})`;
    throw new CliError({ message, remedy: "check the folder and its permissions", cause: error });
  }
}
