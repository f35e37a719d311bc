/**
 * The key set that an issuer of tokens publishes at a URL. It is fetched every minute, and when a
 * token has a key that the set lacks. While the issuer is away, the last set stays in use.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Credential, Presented, Unproved } from "../../../../common/tls/presented.ts";
import {
  CREDENTIAL_FILE_BYTES_MAX,
  readText,
  TlsError,
  tokenIn,
} from "../../../../common/tls/read-text.ts";
import type { AuthSection } from "../../config/security.ts";
import { isKeyUnknown, type TokenVerifier } from "./tokens.ts";

const FETCH_EVERY_MS = 60_000;
const RETRY_EVERY_MS = 5_000;
/** Anybody can send a token with an unknown key, and must not flood the issuer by that. */
const FETCH_GAP_MS = 1_000;
const FETCH_TIMEOUT_MS = 5_000;
const NO_KEYS: Unproved = {
  cause: "busy",
  message: "the token's key is unknown, and the server cannot fetch auth.keySet; try again",
};

export class RemoteKeySet {
  readonly #url: string;
  readonly #auth: AuthSection;
  readonly #verifierOf: (text: string) => TokenVerifier;
  #verifier: TokenVerifier | undefined;
  #text: string | undefined;
  /** Why the last fetch has failed. */
  #problem: TlsError | undefined;
  #fetchedAtMs = -Infinity;
  #last: Promise<void> = Promise.resolve();
  /** The fetch that has not begun yet. One that has may miss a key that is newer than it. */
  #next: Promise<void> | undefined;

  /** `verifierOf` throws a TlsError if the text is no key set. */
  constructor(url: string, auth: AuthSection, verifierOf: (text: string) => TokenVerifier) {
    this.#url = url;
    this.#auth = auth;
    this.#verifierOf = verifierOf;
  }

  /** Starts a fetch if one is due, without waiting for it. Throws the last one's TlsError. */
  refresh(): void {
    const everyMs = this.#problem === undefined ? FETCH_EVERY_MS : RETRY_EVERY_MS;
    if (performance.now() - this.#fetchedAtMs >= everyMs) void this.#fetchSoon();
    if (this.#problem !== undefined) throw this.#problem;
  }

  cached(token: string): Credential | undefined {
    return this.#verifier?.cached(token);
  }

  /** Never rejects. */
  async verify(token: string, nowMs: number): Promise<Presented> {
    const first = await this.#verifier?.verify(token, nowMs);
    if (first !== undefined && !isKeyUnknown(first)) return first;
    await this.#fetchSoon();
    const second = await this.#verifier?.verify(token, nowMs);
    const isInDoubt = second === undefined || (isKeyUnknown(second) && this.#problem !== undefined);
    return isInDoubt ? NO_KEYS : second;
  }

  #fetchSoon(): Promise<void> {
    this.#next ??= this.#last.then(async () => {
      const waitMs = this.#fetchedAtMs + FETCH_GAP_MS - performance.now();
      if (waitMs > 0) await sleep(waitMs, undefined, { ref: false });
      this.#next = undefined;
      this.#fetchedAtMs = performance.now();
      await this.#load();
    });
    this.#last = this.#next;
    return this.#next;
  }

  async #load(): Promise<void> {
    try {
      const text = await fetchText(this.#url, this.#auth);
      if (text !== this.#text) this.#verifier = this.#verifierOf(text);
      this.#text = text;
      this.#problem = undefined;
    } catch (error) {
      this.#problem = error instanceof TlsError ? error : fetchError(this.#url, String(error));
    }
  }
}

async function fetchText(url: string, { keySetCa, keySetToken }: AuthSection): Promise<string> {
  const { Agent, request } = await import("undici");
  const connect = keySetCa === undefined ? {} : { ca: await readText(keySetCa) };
  const token = keySetToken && tokenIn(await readText(keySetToken), keySetToken);
  const dispatcher = new Agent({ connect, maxResponseSize: CREDENTIAL_FILE_BYTES_MAX });
  try {
    const headers = token ? { authorization: `Bearer ${token}` } : {};
    const signal = AbortSignal.timeout(FETCH_TIMEOUT_MS);
    const { body, statusCode } = await request(url, { dispatcher, headers, signal });
    const text = await body.text();
    if (statusCode !== 200) throw fetchError(url, `status ${statusCode}`);
    return text;
  } finally {
    await dispatcher.destroy();
  }
}

function fetchError(url: string, cause: string): TlsError {
  const remedy = "check auth.keySet, auth.keySetCa and auth.keySetToken";
  return new TlsError(`cannot fetch ${url} (${cause}); ${remedy}`);
}
