/**
 * TLS files: the trusted authorities, and this process's certificate and key. They are checked
 * together and replaced together, so a rotation that has written one file of a pair changes
 * nothing until the other is there too. A valid certificate is never replaced by one that is not.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { type OptionCheck, optionCheck } from "../base/text/unknown-options.ts";
import { expiryMsOf, isAnchored, isValid, pathOf, periodOf } from "./chain.ts";
import { type Identity, identityInNames } from "./identity.ts";
import { readText, readTextSync, TlsError } from "./read-text.ts";
import { TLS_MODES } from "./mode.ts";

export const warnOfTlsOptions: OptionCheck = optionCheck<TlsOptions>("tls", {
  ca: true,
  cert: true,
  key: true,
  tokenFile: true,
  mode: true,
});

/** Paths of PEM files. They are read again for new connections, so rotation needs no restart. */
export interface TlsOptions {
  /** The certificate authorities to trust. Each may be a root or an intermediate. */
  readonly ca: string;
  /** This process's certificate, followed by any intermediate ones. */
  readonly cert?: string | undefined;
  /** The certificate's private key, without a passphrase. */
  readonly key?: string | undefined;
  /** A file with a bearer token. Its identity is used instead of the certificate's. */
  readonly tokenFile?: string | undefined;
  /**
   * Turns TLS on or off one process at a time. With `accept` and `prefer`, a node's transfer port
   * also serves callers without TLS. `accept` dials without TLS, and then sends no token. It has no
   * effect without `cert`. Default: `require`.
   */
  readonly mode?: "accept" | "prefer" | "require" | undefined;
}

/** The contents of the files at one time. */
export interface TlsMaterial {
  /** For `tls.createServer`, `https.Agent` and the like. */
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
  readonly authorities: readonly X509Certificate[];
  readonly certificate: X509Certificate | undefined;
  /** Everything in the certificate's file. */
  readonly chain: readonly X509Certificate[];
  readonly identity: Identity | undefined;
}

const PEM_KEY_END = /-----END [A-Z ]*PRIVATE KEY-----/;
const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

export class TlsFiles {
  readonly paths: TlsOptions;
  /** Told once of each problem that {@link refresh} meets. */
  onProblem: ((error: Error) => void) | undefined;
  /** Told when a port that is dialled has no TLS, or a certificate that fails the checks. */
  onDialFailed: ((address: string, problem: string) => void) | undefined;
  /** Told by {@link refresh} that this process's certificate has expired, once for each. */
  onExpired: ((problem: string) => void) | undefined;
  readonly #check: (material: TlsMaterial) => void;
  #texts: readonly string[];
  #current: TlsMaterial;
  #problem: string | undefined;
  /** When the certificate in use must next be checked for expiry. Never, once that was reported. */
  #checkAtMs = 0;

  /** Reads the files. Throws a TlsError, as may `check`, which every new version must pass too. */
  constructor(paths: TlsOptions, check: (material: TlsMaterial) => void = () => {}) {
    if (typeof paths.ca !== "string") throw new TlsError("TLS needs the path of a CA file");
    if ((paths.cert === undefined) !== (paths.key === undefined)) {
      throw new TlsError("a certificate and its key must be given together");
    }
    if (paths.mode !== undefined && !TLS_MODES.includes(paths.mode)) {
      throw new TlsError(`tls.mode must be one of ${TLS_MODES.join(", ")}`);
    }
    this.paths = paths;
    this.#check = check;
    this.#texts = this.#files.map(readTextSync);
    this.#current = this.#parse(this.#texts);
  }

  get current(): TlsMaterial {
    return this.#current;
  }

  /**
   * Returns whether anything changed. Rejects with a TlsError, and then keeps the certificate that
   * it had. Files that are not valid yet are taken by the first call after they have become valid.
   */
  async reload(wallMs: () => number = Date.now): Promise<boolean> {
    const texts = await Promise.all(this.#files.map(readText));
    if (texts.every((text, at) => text === this.#texts[at])) return false;
    const [next, nowMs] = [this.#parse(texts), wallMs()];
    if (!hasValidAuthority(next, nowMs) && hasValidAuthority(this.#current, nowMs)) {
      throw new TlsError(`${this.paths.ca} ${invalidText(next.authorities, nowMs)}`);
    }
    const problem = whyKeep(this.#current.chain, next, nowMs);
    if (problem === undefined) {
      this.#use(texts, next);
      return true;
    }
    // A certificate that has to wait must not delay the removal of an authority.
    const kept = this.#texts.with(0, texts[0] ?? "");
    if (kept[0] !== this.#texts[0]) this.#use(kept, this.#parse(kept));
    throw new TlsError(`${this.paths.cert} ${problem}`);
  }

  /** Reloads for a new connection, which goes ahead with the previous files if that fails. */
  async refresh(wallMs: () => number = Date.now): Promise<void> {
    const error = await this.reload(wallMs).then(
      () => undefined,
      (thrown: Error) => thrown,
    );
    if (error !== undefined && error.message !== this.#problem) this.onProblem?.(error);
    this.#problem = error?.message;
    this.#checkExpiry(wallMs());
  }

  /** The other side closes its connections at the expiry, so a new one follows it at once. */
  #checkExpiry(nowMs: number): void {
    if (nowMs < this.#checkAtMs) return;
    const path = ownPath(this.#current, nowMs);
    const expired = path.find((one) => expiryMsOf(one) <= nowMs);
    this.#checkAtMs = expired === undefined ? periodOf(path).expiryMs : Infinity;
    if (expired === undefined) return;
    const which = expired === path[0] ? "" : "an issuer of ";
    const own = `this process's certificate ${this.paths.cert}`;
    this.onExpired?.(`${which}${own} ${invalidText([expired], nowMs)}`);
  }

  #use(texts: readonly string[], material: TlsMaterial): void {
    this.#texts = texts;
    this.#current = material;
    this.#checkAtMs = 0;
  }

  get #files(): readonly string[] {
    const { ca, cert, key } = this.paths;
    return [ca, cert, key].filter((path) => path !== undefined);
  }

  #parse([caText = "", certText, key]: readonly string[]): TlsMaterial {
    const { ca: caPath, cert: certPath = "", key: keyPath = "" } = this.paths;
    const isOneFile = caPath === certPath && caPath === keyPath;
    const authorities = certificatesIn(authoritiesIn(caText, caPath, isOneFile), caPath);
    const own = isOneFile ? (partsOf(caText)?.[0] ?? certText) : certText;
    const chain = own === undefined ? undefined : certificatesIn(own, certPath);
    const certificate = chain?.[0];
    if (certificate?.checkPrivateKey(keyIn(key ?? "", keyPath)) === false) {
      throw new TlsError(`${keyPath} is not the key of ${certPath}; give a matching pair`);
    }
    const names = parsed(() => certificate?.subjectAltName, `${certPath} is damaged`);
    const identity = identityInNames(names);
    if (!identity.ok) throw new TlsError(`${certPath} has a bad identity: ${identity.error}`);
    const ca = authorities.map(String);
    const options = {
      ca,
      cert: chain?.join(""),
      key,
      minVersion: "TLSv1.2",
      allowPartialTrustChain: true,
    } as const;
    const context = parsed(() => createSecureContext(options), `${certPath} cannot be used`);
    const material = {
      options,
      context,
      authorities,
      certificate,
      chain: chain ?? [],
      identity: identity.value,
    };
    this.#check(material);
    return material;
  }
}

const OPENED = new WeakMap<TlsOptions, TlsFiles>();

/** One instance for everything that is given the same options object. Throws a TlsError. */
export function tlsFilesOf(options: TlsOptions): TlsFiles {
  const files = OPENED.get(options) ?? new TlsFiles(options);
  files.onProblem ??= (error) => process.emitWarning(error);
  files.onExpired ??= (problem) =>
    process.emitWarning(problem, { code: "CADASTRE_CERTIFICATE_EXPIRED" });
  OPENED.set(options, files);
  return files;
}

/** This process's certificate and its issuers, up to the authority. Empty if it has none. */
export function ownPath(
  { chain, authorities }: TlsMaterial,
  nowMs: number,
): readonly X509Certificate[] {
  return pathOf(chain, authorities, nowMs);
}

/** What makes the next certificate worse than the one in use; undefined if nothing does. */
function whyKeep(
  inUse: readonly X509Certificate[],
  next: TlsMaterial,
  nowMs: number,
): string | undefined {
  const { authorities, identity } = next;
  const [previous, path] = [pathOf(inUse, authorities, nowMs), ownPath(next, nowMs)];
  if (!isValid(previous, nowMs)) return undefined;
  if (!isValid(path, nowMs)) return `or one of its issuers ${invalidText(path, nowMs)}`;
  // Servers verify each other by the same CAs. Any other process may have an issuer of its own.
  const isCutOff = isAnchored(previous, authorities) && !isAnchored(path, authorities);
  if (identity?.role !== "peer" || !isCutOff) return undefined;
  return "leads to no CA in tls.ca; append its issuers to it, or add its CA to tls.ca";
}

function hasValidAuthority({ authorities }: TlsMaterial, nowMs: number): boolean {
  return authorities.some((one) => isValid([one], nowMs));
}

function invalidText(certificates: readonly X509Certificate[], nowMs: number): string {
  const { startMs, expiryMs } = periodOf(certificates);
  if (nowMs >= expiryMs) return `expired at ${new Date(expiryMs).toISOString()}; renew it`;
  return `is not valid before ${new Date(startMs).toISOString()}; it will be used from then on`;
}

/** A credentials file holds a certificate with its issuers, its key, and then the authorities. */
function partsOf(text: string): readonly [own: string, authorities: string] | undefined {
  const [before = "", after = ""] = text.split(PEM_KEY_END);
  const hasBoth = [before, after].every((part) => part.includes("-----BEGIN CERTIFICATE"));
  return hasBoth ? [before, after] : undefined;
}

/** In a file with another order, every certificate is trusted, as in any CA file. */
function authoritiesIn(text: string, path: string, isOneFile: boolean): string {
  const isWhole = PEM_KEY_END.test(text) && (text.match(PEM_CERTIFICATE)?.length ?? 0) > 1;
  if (isWhole || !isOneFile) return partsOf(text)?.[1] ?? text;
  throw new TlsError(
    `${path} is not a credentials file; give a NAME.creds from \`cadastre certs\`, or join a ` +
      "certificate, its key and the CA into one file, in that order",
  );
}

function certificatesIn(text: string, path: string): readonly X509Certificate[] {
  const blocks = text.match(PEM_CERTIFICATE) ?? [];
  if (blocks.length === 0) throw new TlsError(`${path} holds no certificate; give a PEM file`);
  // A file that is still being written must not drop the authorities in its second half.
  if (blocks.length !== text.split("-----BEGIN CERTIFICATE").length - 1) {
    throw new TlsError(`${path} holds an incomplete certificate; copy the whole file`);
  }
  const read = (): X509Certificate[] => blocks.map((block) => new X509Certificate(block));
  const certificates = parsed(read, `${path} is damaged`);
  const { startMs, expiryMs } = periodOf(certificates);
  if (Number.isNaN(startMs + expiryMs)) throw new TlsError(`${path} is damaged (bad dates)`);
  return certificates;
}

function keyIn(text: string, path: string): KeyObject {
  const problem = `${path} holds no private key in PEM format without a passphrase`;
  return parsed(() => createPrivateKey({ key: text, passphrase: "" }), problem);
}

/** Only OpenSSL's error code is passed on, so that no message can quote a key. */
function parsed<T>(parse: () => T, problem: string): T {
  try {
    return parse();
  } catch (error) {
    throw new TlsError(`${problem} (${(error as NodeJS.ErrnoException).code ?? "unreadable"})`);
  }
}
