// A folder of development certificates: `ca.pem` and `ca-key.pem`, and `NAME.pem` and
// `NAME-key.pem` for each certificate that the authority has issued.
import { existsSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { commandLine } from "../../../common/base/text/command-line.ts";
import { whyNotReplaceable } from "../../../common/disk/replaceable.ts";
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

/** Creates the authority, and a certificate each for `admin` and `reader`. */
export async function initFolder(folder: string): Promise<readonly Issued[]> {
  const roles = ["admin", "reader"] as const;
  for (const name of ["ca", ...roles]) {
    checkAbsent(pathsOf(folder, name), "give another --dir, or add to it with `certs issue`");
  }
  writePair(pathsOf(folder, "ca"), await createAuthority(validityOf(AUTHORITY_MS)));
  const identities = roles.map((role) => ({ role, name: role, keyspaces: undefined }));
  return Promise.all(
    identities.map((identity) => issueInto(folder, { name: identity.name, identity, hosts: [] })),
  );
}

export async function issueInto(folder: string, options: IssueOptions): Promise<Issued> {
  const { identity, hosts, validForMs = CERTIFICATE_MS } = options;
  const paths = pathsOf(folder, options.name);
  const authority = authorityIn(folder);
  if (options.replaces !== true) checkAbsent(paths, "add --yes to replace it");
  const validity = validityOf(validForMs);
  writePair(paths, await issueCertificate(authority, { identity, hosts, ...validity }));
  return { ...paths, identity, hosts, expires: validity.notAfter };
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

function authorityIn(folder: string): KeyPair {
  const paths = pathsOf(folder, "ca");
  if (!existsSync(paths.cert) || !existsSync(paths.key)) {
    throw new CliError({
      message: `${folder} holds no ca.pem with its ca-key.pem`,
      remedy: `create them with \`${commandLine("certs init", [], { dir: folder })}\``,
      exit: EXIT.notFound,
    });
  }
  const { certificate, options } = new TlsFiles({ ca: paths.cert, ...paths }).current;
  return { cert: String(certificate), key: options.key as string };
}

function validityOf(forMs: number): Validity {
  const nowMs = Math.floor(Date.now() / 1_000) * 1_000;
  return { notBefore: new Date(nowMs - CLOCK_SKEW_MS), notAfter: new Date(nowMs + forMs) };
}

function checkAbsent({ cert, key }: PairPaths, remedy: string): void {
  const found = [cert, key].find((file) => existsSync(file));
  if (found === undefined) return;
  throw new CliError({ message: `${found} exists`, remedy, exit: EXIT.conflict });
}

/** Each file is replaced by a rename, so that a running process never reads half of one. */
function writePair(paths: PairPaths, pair: KeyPair): void {
  for (const file of [paths.cert, paths.key]) {
    const problem = whyNotReplaceable(file);
    if (problem === undefined) continue;
    const remedy = "give another --dir or another name";
    throw new CliError({ message: `cannot write ${file}: ${problem}`, remedy });
  }
  const suffix = `.${process.pid}.new`;
  try {
    createPrivate(path.dirname(paths.key));
    writeFileSync(paths.key + suffix, pair.key, { mode: 0o600, flag: "wx" });
    writeFileSync(paths.cert + suffix, pair.cert, { flag: "wx" });
    for (const file of [paths.key, paths.cert]) renameSync(file + suffix, file);
  } catch (error) {
    const message = `cannot write ${paths.cert} (${(error as NodeJS.ErrnoException).code})`;
    throw new CliError({ message, remedy: "check the folder and its permissions", cause: error });
  }
}
