/**
 * Authentication for one server or router: its TLS files, the key set for tokens and the revocation
 * list. All are read again every second. A file that has become unusable is reported, and its last
 * good version stays in use.
 */

import { LogLimit } from "../../../net/log-limit.ts";
import type { Logger } from "../../../replica/ports.ts";
import {
  begunBy,
  endOf,
  type FinalPeriod,
  finalPeriodsOf,
  isAnchored,
  issuerOf,
  isValid,
  missingKeyUsage,
  periodOf,
} from "../../../../common/tls/chain.ts";
import { identityText, type Role } from "../../../../common/tls/identity.ts";
import { PLAIN_CALLER, type Presented } from "../../../../common/tls/presented.ts";
import { readText, TlsError } from "../../../../common/tls/read-text.ts";
import { Revocations } from "../../../../common/tls/revocations.ts";
import { ownPath, TlsFiles, type TlsMaterial } from "../../../../common/tls/tls-files.ts";
import { Trust } from "../../../../common/tls/trust.ts";
import { isKeySetUrl, type SecuritySettings } from "../../config/security.ts";
import { systemClock } from "../system.ts";
import { RemoteKeySet } from "./remote-key-set.ts";
import { TokenVerifier } from "./tokens.ts";
import { acceptsPlain, dialsPlain, modeOf } from "../../../../common/tls/mode.ts";
import type { TlsStatus } from "../../../../common/wire/rpcs/cluster/status.ts";
import type { PlainMetrics } from "../../../admin/plain-metrics.ts";
import { isIP } from "node:net";
import { splitAddress } from "../../config/schema.ts";

const WILDCARD = /^(?:0\.0\.0\.0|[0:]+)$/;

const REFRESH_EVERY_MS = 1_000;
const NO_TOKENS: Presented = {
  cause: "untrusted",
  message: "tokens are not accepted here; use a certificate, or configure auth.keySet",
};
const NO_BEARER: Presented = {
  cause: "untrusted",
  message: "the authorization header must be `Bearer TOKEN`",
};
const LEFT_PLAIN = { remedy: "move this caller to TLS before you set tls.mode require" };
const EXPOSED_TOKEN = { remedy: "send tokens only over TLS, and replace this one" };

/** The identity that this process's own certificate must have. */
export interface OwnIdentity {
  readonly role: Extract<Role, "peer" | "router">;
  readonly name?: string;
  /** The addresses at which others dial this server. */
  readonly listed?: { readonly grpc: string; readonly peer: string } | undefined;
}

export interface SecurityMetrics extends PlainMetrics {
  readonly expirySeconds: { readonly own: number; readonly ca: number };
  readonly isReloadOk: boolean;
  readonly denials: Readonly<Record<string, number>>;
}

export class Security {
  readonly trust: Trust;
  readonly logger: Logger;
  /** Those of the file. */
  readonly revocations: Revocations = new Revocations();
  /** A router also applies those of its servers. */
  inherited: Pick<Revocations, "includes"> | undefined;
  readonly #settings: SecuritySettings;
  readonly #addresses: readonly string[];
  readonly #limitedLog: LogLimit;
  readonly #texts = new Map<string, string>();
  readonly #onRefresh = new Set<() => void>();
  readonly #denials: Record<string, number> = { noCredential: 0, expired: 0, role: 0 };
  #tokens: TokenVerifier | RemoteKeySet | undefined;
  #problems: readonly string[] = [];
  #logged: TlsFiles["current"] | undefined;
  /** Of the certificate that was logged last. */
  #finalPeriods: readonly FinalPeriod[] = [];
  #isReloading = false;
  #timer: NodeJS.Timeout | undefined;

  private constructor(settings: SecuritySettings, own: OwnIdentity, logger: Logger) {
    this.#settings = settings;
    this.#addresses = own.listed === undefined ? [] : [own.listed.peer, own.listed.grpc];
    this.logger = logger;
    this.#limitedLog = new LogLimit(logger, systemClock);
    this.trust = new Trust({
      files: new TlsFiles(settings.tls, (material) => checkOwn(material, own, settings.tls.cert)),
      revocations: {
        includes: (one) => this.revocations.includes(one) || this.inherited?.includes(one) === true,
      },
      wallMs: () => Date.now(),
      onClosed: (identity, why) =>
        this.#limitedLog.warn("connectionClosed", identity, { identity, why }),
      onPlain: (port, { remoteAddress: remote }) => {
        // With `accept`, every caller is expected to be plain. With `prefer`, it was left behind.
        if (settings.tls.mode !== "prefer") return;
        this.#limitedLog.warn("plainConnection", `${port} ${remote}`, {
          port,
          remote,
          ...LEFT_PLAIN,
        });
      },
    });
    this.trust.files.onDialFailed = (address, problem) =>
      this.#limitedLog.warn("tlsDialFailed", address, { address, problem });
  }

  /** Rejects with a TlsError if a file cannot be used. */
  static async open(
    settings: SecuritySettings,
    own: OwnIdentity,
    logger: Logger,
  ): Promise<Security> {
    const security = new Security(settings, own, logger);
    await security.#reloadKeySet();
    await security.#reloadRevocations();
    security.#logCertificate();
    if (acceptsPlain(settings.tls)) {
      logger.warn("plainCallersAccepted", {
        mode: settings.tls.mode,
        effect: "a caller without TLS has every right until tls.mode is require",
      });
    }
    // Only servers list the certificates of storage nodes, so a router need not ask for them.
    if (own.role === "peer") security.onRefresh(() => security.trust.recheckNodes());
    security.#timer = setInterval(() => void security.#refresh(), REFRESH_EVERY_MS).unref();
    return security;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /**
   * Who is calling now: the token's identity if there is one, else the certificate's. Returns a
   * promise only for a token that is not cached. Never rejects.
   */
  authenticate(connection: Presented, header: string | undefined): Presented | Promise<Presented> {
    const isPlaintext = "cause" in connection && connection.cause === "plaintext";
    if (header === undefined || isPlaintext) return this.#stillValid(connection);
    const isBearer = header.slice(0, 7).toLowerCase() === "bearer ";
    // A proxy in front of a plain port may pass on its own Basic login, which is not meant for us.
    if (connection === PLAIN_CALLER && !isBearer) return connection;
    const tokens = this.#tokens;
    if (tokens === undefined) return NO_TOKENS;
    if (!isBearer) return NO_BEARER;
    const token = header.slice(7);
    const cached = tokens.cached(token);
    const judge = (presented: Presented): Presented => {
      if ("cause" in presented) return presented;
      this.trust.noteToken(connection);
      if (connection === PLAIN_CALLER) {
        const identity = identityText(presented.identity);
        this.#limitedLog.warn("tokenWithoutTls", identity, { identity, ...EXPOSED_TOKEN });
      }
      return this.#stillValid(presented);
    };
    return cached === undefined ? tokens.verify(token, Date.now()).then(judge) : judge(cached);
  }

  /** Calls `check` after every reload. */
  onRefresh(check: () => void): void {
    this.#onRefresh.add(check);
  }

  /** Counts every denial, and logs one per caller, method and cause in ten seconds. */
  recordDenial(denial: Denial): void {
    const { identity, method, cause, remote } = denial;
    this.#denials[cause] = (this.#denials[cause] ?? 0) + 1;
    const caller = identity ?? remote.slice(0, remote.lastIndexOf(":"));
    this.#limitedLog.warn("denied", `${caller} ${method} ${cause}`, { ...denial });
  }

  metrics(): SecurityMetrics {
    const { current } = this.trust.files;
    const own = periodOf(ownPath(current, Date.now())).expiryMs / 1_000;
    const ca = periodOf(current.authorities).expiryMs / 1_000;
    const isReloadOk = this.#problems.length === 0;
    return {
      expirySeconds: { own, ca },
      isReloadOk,
      denials: this.#denials,
      plain: this.trust.plain,
    };
  }

  status(): TlsStatus {
    const nowMs = Date.now();
    const period = begunBy(this.#finalPeriods, nowMs);
    return {
      ...(period && { certificateEnd: endOf(period, nowMs) }),
      mode: modeOf(this.#settings.tls),
      plainConnections: Array.from(this.trust.plain, ([port, { open, total }]) => ({
        port,
        open,
        total,
      })),
      certificateProblem: this.#certificateProblem() ?? "",
    };
  }

  /** Throws a TlsError if this server has left that peer address for one where it is rejected. */
  checkMoveFrom(recorded: string | undefined): void {
    const [now] = this.#addresses;
    if (recorded === undefined || now === undefined || dialsPlain(this.#settings.tls)) return;
    const problemAt = (address: string): string | undefined =>
      certificateProblem(this.trust.files.current, [address], Date.now());
    const problem = problemAt(recorded) === undefined ? problemAt(now) : undefined;
    if (problem !== undefined) throw new TlsError(`cannot move from ${recorded}: ${problem}`);
  }

  /**
   * With `require`, callers report a bad certificate themselves. But they accept one that cannot
   * dial, and would see only servers that never meet.
   */
  #certificateProblem(): string | undefined {
    if (!acceptsPlain(this.#settings.tls)) return usageProblem(this.trust.files.current);
    return certificateProblem(this.trust.files.current, this.#addresses, Date.now());
  }

  #stillValid(presented: Presented): Presented {
    return "cause" in presented ? presented : (this.trust.lapseOf(presented) ?? presented);
  }

  /** Expiry is enforced even while a read of the files hangs. */
  async #refresh(): Promise<void> {
    if (!this.#isReloading) {
      this.#isReloading = true;
      await this.#reload();
      this.#isReloading = false;
    }
    this.trust.refresh();
    for (const check of this.#onRefresh) check();
  }

  async #reload(): Promise<void> {
    const results = await Promise.allSettled([
      this.trust.files.reload().finally(() => this.#logCertificate()),
      this.#reloadKeySet(),
      this.#reloadRevocations(),
    ]);
    const problems = results.flatMap((result) => {
      if (result.status === "fulfilled") return [];
      if (result.reason instanceof TlsError) return [result.reason.message];
      throw result.reason;
    });
    for (const problem of problems.filter((one) => !this.#problems.includes(one))) {
      this.logger.warn("reloadFailed", { problem, effect: "the previous version stays in use" });
    }
    this.#problems = problems;
  }

  async #reloadKeySet(): Promise<void> {
    const { auth } = this.#settings;
    const { keySet } = auth;
    if (keySet === undefined) return;
    // The JWT library is loaded only where tokens are accepted.
    const jose = await import("jose");
    const verifierOf = (text: string): TokenVerifier => new TokenVerifier(text, keySet, auth, jose);
    if (!isKeySetUrl(keySet))
      return this.#ifChanged(keySet, (text) => void (this.#tokens = verifierOf(text)));
    // An issuer that is away does not keep a server from starting.
    this.#tokens ??= new RemoteKeySet(keySet, auth, verifierOf);
    if (this.#tokens instanceof RemoteKeySet) this.#tokens.refresh();
  }

  #reloadRevocations(): Promise<void> {
    const { revoked } = this.#settings.auth;
    return this.#ifChanged(revoked, (text, path) => this.revocations.replace(text, path));
  }

  async #ifChanged(
    path: string | undefined,
    load: (text: string, path: string) => void,
  ): Promise<void> {
    if (path === undefined) return;
    const text = await readText(path);
    if (text === this.#texts.get(path)) return;
    load(text, path);
    this.#texts.set(path, text);
    this.logger.info("authFileLoaded", { file: path });
  }

  /** Logs each version once. A new connection to a peer may have loaded it first. */
  #logCertificate(): void {
    if (this.#logged === this.trust.files.current) return;
    this.#logged = this.trust.files.current;
    const { certificate, authorities } = this.#logged;
    const nowMs = Date.now();
    const path = ownPath(this.#logged, nowMs);
    this.#finalPeriods = finalPeriodsOf(path);
    const { startMs, expiryMs } = periodOf(path);
    const fields = {
      serial: certificate?.serialNumber,
      expires: new Date(expiryMs).toISOString(),
      authorities: authorities.length,
    };
    if (expiryMs <= nowMs) {
      this.logger.error("certificateExpired", { ...fields, remedy: "replace the files" });
    } else this.logger.info("certificateLoaded", fields);
    if (this.#logged.identity?.role === "peer" && !isAnchored(path, authorities)) {
      this.logger.warn("ownAuthorityMissing", {
        problem: "this server's certificate leads to no CA in tls.ca",
        remedy:
          "append its intermediate CAs to tls.cert, " +
          "or keep its CA in tls.ca until every certificate has been replaced",
      });
    }
    if (startMs > nowMs) {
      const starts = new Date(startMs).toISOString();
      this.logger.warn("certificateNotYetValid", { starts, remedy: "wait, or check the clocks" });
    }
    const problem = this.#certificateProblem();
    if (problem !== undefined) {
      const when = dialsPlain(this.#settings.tls) ? " before any process gets tls.mode prefer" : "";
      this.logger.error("certificateUnusable", { problem, remedy: `replace the files${when}` });
    }
    const [, issuer] = path;
    if (issuer === undefined || issuer.checkIssued(issuer)) return;
    if (path.length > 2 || issuerOf(issuer, authorities, nowMs) !== undefined) {
      this.logger.warn("parentAuthorityTrusted", {
        effect: "every other CA under the same parent can issue admins for this cluster",
        remedy: "put only this cluster's intermediate CA into tls.ca",
      });
    }
  }
}

export interface Denial {
  /** Undefined if the caller has proved none. */
  readonly identity: string | undefined;
  readonly method: string;
  readonly cause: string;
  readonly message: string;
  /** address:port. */
  readonly remote: string;
}

function checkOwn({ identity }: TlsMaterial, own: OwnIdentity, path: string): void {
  if (identity?.role === own.role && identity.name === (own.name ?? identity.name)) return;
  const found = identity === undefined ? "has no identity" : `is for ${identityText(identity)}`;
  const needed = `cadastre://${own.role}/${own.name ?? "NAME"}`;
  throw new TlsError(
    `${path} ${found}; this process needs a certificate with the URI ${needed}, so check which ` +
      "file it is given: CADASTRE_CREDENTIALS and CADASTRE_TLS_CERT override a configuration file",
  );
}

// Checks a server's certificate as its callers will. With `tls.mode: accept` nobody dials with TLS
// yet, so a bad certificate would otherwise show only at the next step, by cutting the server off.

/** Why callers that dial `addresses` with TLS will reject the certificate, and the remedy. */
function certificateProblem(
  material: TlsMaterial,
  addresses: readonly string[],
  nowMs: number,
): string | undefined {
  const { authorities, certificate, identity } = material;
  if (certificate === undefined) return undefined;
  const path = ownPath(material, nowMs);
  if (!isValid(path, nowMs)) return "the certificate or an issuer is not valid now; renew it";
  // A router may have an issuer of its own, but servers verify each other by the same CAs.
  if (identity?.role === "peer" && !isAnchored(path, authorities)) {
    return "the certificate leads to no CA in tls.ca; append its issuers, or add its CA to tls.ca";
  }
  const all = new Set(addresses.map((address) => splitAddress(address).host));
  const hosts = [...all].filter((host) => !WILDCARD.test(host));
  const missing = hosts.find(
    (host) => !(isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)),
  );
  if (missing !== undefined) {
    return `the certificate does not name ${missing}; issue one with --host ${hosts.join(",")}`;
  }
  return usageProblem(material);
}

/** A server or router both listens and dials with its certificate. */
function usageProblem({ certificate }: TlsMaterial): string | undefined {
  const usage = certificate && missingKeyUsage(certificate);
  return usage && `the certificate lacks the key usage ${usage}; issue one that has it`;
}
