/**
 * The proof that a routed request comes from a process that the servers admit (law 58, decision
 * 0140). It is a digest of the keyspace's secret and of the operation, so the secret itself never
 * leaves a process, and a proof that is overheard is good for no other key or id.
 */

import { timingSafeEqual } from "node:crypto";
import { failed, ok, type Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { type CheckedClaim, keyToHeader } from "./claim.ts";
import { CallerSecret, type SecretWorld } from "../client/calls/caller-secret.ts";
import { localRefusal } from "../client/errors.ts";
import { digestOf } from "./operation.ts";

export const PROOF_HEADER = "cadastre-proof";
/** What the library proves: it sends the request for itself. */
export const OWN_REQUEST = "library";
/** A sender without the secret is served or told to ask, so it asks less often than a node. */
const SENDER_PAUSE_MS = 10_000;
const NODE_PAUSE_MS = 1_000;
/** A wrong proof may mean that our own copy is outdated, but anybody can send one. */
const MISMATCH_PAUSE_MS = 10_000;

export type Prove = (claim: CheckedClaim) => string | undefined;

/** What a proxy proves: it passes on the request of a caller with this certificate, or none. */
export function onBehalfOf(certificate: string): string {
  return `outside:${certificate}`;
}

export class CallerProofs {
  readonly #secret: CallerSecret;

  /** It asks for the secret now, so that the first request need not wait. */
  constructor(world: SecretWorld) {
    this.#secret = CallerSecret.of(world);
    this.#secret.refresh(0, NODE_PAUSE_MS);
  }

  /** Defined only while the connection's first call for the secret is open. */
  whenTried(): Promise<unknown> | undefined {
    return this.#secret.wasTried ? undefined : this.#secret.whenAsked();
  }

  make(claim: CheckedClaim, sender: string): string | undefined {
    this.#secret.refresh(claim.epoch, SENDER_PAUSE_MS);
    return proofOf(this.#secret.forSending(claim.keyspace), claim, sender);
  }

  /**
   * For one call. A node that serves strangers would refuse a repeat with a proof that the first
   * attempt lacked.
   */
  forCall(): Prove {
    let hasNone = false;
    return (claim) => {
      const proof = hasNone && !this.#secret.wasDenied ? undefined : this.make(claim, OWN_REQUEST);
      hasNone = proof === undefined;
      return proof;
    };
  }

  /** Which of the senders the request proves, if any. It waits only if it proves none. */
  check(
    claim: CheckedClaim,
    proof: unknown,
    senders: readonly string[],
  ): Result<string | undefined, Refusal> | Promise<Result<string | undefined, Refusal>> {
    if (typeof proof !== "string") return ok(undefined);
    const judge = (): Result<string | undefined, Refusal> => {
      const secret = this.#secret.ofKeyspace(claim.keyspace);
      const proven = senders.find((sender) => isSame(proof, proofOf(secret, claim, sender)));
      return proven !== undefined || this.#secret.covers(claim.epoch)
        ? ok(proven)
        : cannotCheck("the cluster's caller secret");
    };
    this.#secret.refresh(claim.epoch, NODE_PAUSE_MS);
    const judged = judge();
    if (judged.ok && judged.value !== undefined) return judged;
    this.#secret.renew(MISMATCH_PAUSE_MS);
    return this.#secret.whenAsked()?.then(judge) ?? judged;
  }
}

export function cannotCheck(missing: string): Result<never, Refusal> {
  const message = `this node cannot check who calls until it has ${missing}; try again`;
  return failed(localRefusal("TRANSIENT", message, { retryAfterMs: NODE_PAUSE_MS / 4 }));
}

function proofOf(
  secret: string | undefined,
  { key, operationId = "" }: CheckedClaim,
  sender: string,
): string | undefined {
  // The digest is cut short, so it cannot be extended.
  return secret && digestOf(`${secret} ${keyToHeader(key)} ${operationId} ${sender}`);
}

function isSame(given: string, expected: string | undefined): boolean {
  if (given.length !== expected?.length) return false;
  return timingSafeEqual(Buffer.from(given, "latin1"), Buffer.from(expected, "latin1"));
}
