/**
 * Bearer tokens: JWTs signed with a key of the key set. Verified tokens are cached, because a
 * signature check costs more than most calls.
 */

import type * as jose from "jose";
import type { JSONWebKeySet, JWTPayload } from "jose";
import type { Credential, Presented, Unproved } from "../../../../common/tls/presented.ts";
import { TlsError } from "../../../../common/tls/read-text.ts";
import type { SubjectRule } from "../../config/subjects.ts";
import { claimsToIdentity } from "./claims.ts";

export const TOKEN_CHARS_MAX = 8_192;
const CACHED_MAX = 16_384;
/** Signatures are checked in the thread pool that the disk needs too, and anybody can send one. */
export const VERIFYING_MAX = 64;
const BUSY: Unproved = { cause: "busy", message: "too many tokens are being verified; try again" };
const NO_MATCHING_KEY = untrusted("ERR_JWKS_NO_MATCHING_KEY");
const WRONG_SIGNATURE = untrusted("ERR_JWS_SIGNATURE_VERIFICATION_FAILED");
/** For `nbf`, when the issuer's clock is ahead. Expiry has no tolerance. */
const CLOCK_SKEW_SECONDS = 60;
/** Public-key algorithms only, so that a server's files are not enough to forge a token. */
const ALGORITHMS = [
  "EdDSA",
  "Ed25519",
  "ES256",
  "ES384",
  "ES512",
  "PS256",
  "PS384",
  "PS512",
  "RS256",
  "RS384",
  "RS512",
];

export interface TokenRules {
  /** Undefined: any. */
  readonly issuer?: string | undefined;
  readonly audience: string;
  readonly subjects?: readonly SubjectRule[] | undefined;
}

/** The caller loads the package, so that a server without tokens starts without it. */
type Jose = typeof jose;

/** The verifier for one version of the key set. */
export class TokenVerifier {
  readonly #jose: Jose;
  readonly #keys: ReturnType<Jose["createLocalJWKSet"]>;
  readonly #rules: TokenRules;
  readonly #verifying = new Map<string, Promise<Presented>>();
  readonly #verified = new Map<string, Credential>();

  /** Throws a TlsError unless the text is a set of public keys. */
  constructor(text: string, path: string, rules: TokenRules, library: Jose) {
    this.#jose = library;
    this.#rules = rules;
    let keySet: JSONWebKeySet;
    try {
      keySet = JSON.parse(text) as JSONWebKeySet;
      this.#keys = library.createLocalJWKSet(keySet);
    } catch {
      throw new TlsError(`${path} is not a JSON Web Key Set; give {"keys": [...]}`);
    }
    if (keySet.keys.some((key) => "d" in key || "k" in key || "priv" in key)) {
      throw new TlsError(`${path} holds a private or shared key; give public keys only`);
    }
  }

  /** The caller must still check the expiry of what is returned. */
  cached(token: string): Credential | undefined {
    return this.#verified.get(token);
  }

  /** Never rejects. No message quotes the token. */
  verify(token: string, nowMs: number): Promise<Presented> {
    let verifying = this.#verifying.get(token);
    if (verifying === undefined) {
      if (this.#verifying.size >= VERIFYING_MAX) return Promise.resolve(BUSY);
      verifying = this.#verify(token, nowMs).finally(() => this.#verifying.delete(token));
      this.#verifying.set(token, verifying);
    }
    return verifying;
  }

  async #verify(token: string, nowMs: number): Promise<Presented> {
    if (token.length > TOKEN_CHARS_MAX) return untrusted(`it exceeds ${TOKEN_CHARS_MAX} bytes`);
    let claims: JWTPayload;
    try {
      claims = await this.#claimsOf(token, nowMs);
    } catch (error) {
      return unprovedOf(error, this.#jose);
    }
    const identity = claimsToIdentity(claims, this.#rules.subjects ?? []);
    if (!identity.ok) {
      const message = `the token has no identity: ${identity.error}`;
      return { cause: "noIdentity", message };
    }
    const serial = typeof claims.jti === "string" ? `token ${claims.jti}` : undefined;
    const credential = { identity: identity.value, expiresAtMs: (claims.exp ?? 0) * 1_000, serial };
    if (this.#verified.size >= CACHED_MAX) {
      const [oldest = ""] = this.#verified.keys();
      this.#verified.delete(oldest);
    }
    this.#verified.set(token, credential);
    return credential;
  }

  async #claimsOf(token: string, nowMs: number): Promise<JWTPayload> {
    const { issuer, audience } = this.#rules;
    const { errors, jwtVerify } = this.#jose;
    const options = {
      ...(issuer === undefined ? {} : { issuer }),
      audience,
      algorithms: ALGORITHMS,
      requiredClaims: ["exp"],
      clockTolerance: CLOCK_SKEW_SECONDS,
      currentDate: new Date(nowMs),
    };
    try {
      return (await jwtVerify(token, this.#keys, options)).payload;
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
      // A token without a key id, while the set holds an old and a new key.
      for await (const key of error) {
        const verified = await jwtVerify(token, key, options).catch((cause: unknown) =>
          unlessOtherKey(cause, this.#jose),
        );
        if (verified !== undefined) return verified.payload;
      }
      throw new errors.JWSSignatureVerificationFailed();
    }
  }
}

function unlessOtherKey(error: unknown, { errors }: Jose): undefined {
  if (error instanceof errors.JWSSignatureVerificationFailed) return undefined;
  throw error;
}

function unprovedOf(error: unknown, { errors }: Jose): Unproved {
  if (error instanceof errors.JWTExpired) {
    return { cause: "expired", message: "the token has expired; renew it" };
  }
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.claim === "nbf" && error.reason === "check_failed") {
      const message = "the token is not valid yet by its claim nbf; wait, or check the clocks";
      return { cause: "expired", message };
    }
    return untrusted(`its claim ${error.claim} is missing or wrong`);
  }
  if (error instanceof errors.JWKSNoMatchingKey) return NO_MATCHING_KEY;
  if (error instanceof errors.JWSSignatureVerificationFailed) return WRONG_SIGNATURE;
  return untrusted(error instanceof errors.JOSEError ? error.code : "its key cannot be used");
}

/** Whether a newer key set might verify the token. */
export function isKeyUnknown(presented: Presented): boolean {
  return presented === NO_MATCHING_KEY || presented === WRONG_SIGNATURE;
}

function untrusted(why: string): Unproved {
  const message = `the token is not valid (${why}); get one from this cluster's issuer`;
  return { cause: "untrusted", message };
}
