/**
 * The validity of a certificate chain: a certificate works only while every issuer up to the
 * trusted authority is valid too. OpenSSL decides whether a chain is trusted. These functions only
 * say for how long, which it does not report.
 */

import type { X509Certificate } from "node:crypto";

/** Wall-clock times. */
export interface Period {
  readonly startMs: number;
  readonly expiryMs: number;
}

/** The most certificates of one chain that are looked at. */
export const CHAIN_LENGTH_MAX = 16;

/**
 * The path from the first of `given` to the nearest authority. Bundles often hold certificates that
 * are not on it, such as an expired cross-signature. If no authority is reached, the other side may
 * end its trust anywhere, so only the certificate and its own issuer are certain to count.
 */
export function pathOf(
  given: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  nowMs: number,
): readonly X509Certificate[] {
  const path = given.slice(0, 1);
  for (const last of path) {
    const authority = issuerOf(last, authorities, nowMs);
    if (authority !== undefined) return [...path, authority];
    const unused = given.slice(0, CHAIN_LENGTH_MAX).filter((one) => !path.includes(one));
    const intermediate = issuerOf(last, unused, nowMs);
    if (intermediate !== undefined) path.push(intermediate);
  }
  return path.slice(0, 2);
}

/** Whether a path from {@link pathOf} has reached an authority, or is one itself. */
export function isAnchored(
  path: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  return authorities.some((one) => one.fingerprint256 === path.at(-1)?.fingerprint256);
}

/** A renewed CA keeps its name and key, so several can match. Prefers one that is valid now. */
export function issuerOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
  nowMs: number,
): X509Certificate | undefined {
  const issuers = candidates
    .filter((one) => certificate.checkIssued(one) && certificate.verify(one.publicKey))
    .toSorted((a, b) => expiryMsOf(b) - expiryMsOf(a));
  return issuers.find((one) => isValid([one], nowMs)) ?? issuers[0];
}

/** The time in which all the certificates are valid. */
export function periodOf(certificates: readonly X509Certificate[]): Period {
  return {
    startMs: Math.max(...certificates.map((one) => Date.parse(one.validFrom))),
    expiryMs: Math.min(...certificates.map(expiryMsOf)),
  };
}

export function isValid(certificates: readonly X509Certificate[], nowMs: number): boolean {
  const { startMs, expiryMs } = periodOf(certificates);
  return startMs <= nowMs && nowMs < expiryMs;
}

export function expiryMsOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** The time at the end of a certificate's life in which it should already have been renewed. */
export interface FinalPeriod extends Period {
  readonly isIssuer: boolean;
}

const FINAL_MS_MAX = 14 * 86_400_000;
/** Tools that renew certificates do so when a half to a fifth of the lifetime is left. */
const FINAL_SHARE = 0.1;

/** One for each certificate of a path, with the one that expires first at the front. */
export function finalPeriodsOf(path: readonly X509Certificate[]): FinalPeriod[] {
  const periods = path.map((certificate, at) => {
    const { startMs, expiryMs } = periodOf([certificate]);
    const lengthMs = Math.min(FINAL_MS_MAX, FINAL_SHARE * (expiryMs - startMs));
    return { startMs: expiryMs - lengthMs, expiryMs, isIssuer: at > 0 };
  });
  return periods.toSorted((a, b) => a.expiryMs - b.expiryMs);
}

/** The first of the periods that has begun by that time. */
export function begunBy(periods: readonly FinalPeriod[], atMs: number): FinalPeriod | undefined {
  return periods.find(({ startMs }) => startMs <= atMs);
}

export function endOf(
  { expiryMs, isIssuer }: FinalPeriod,
  nowMs: number,
): { readonly remainingMs: number; readonly isIssuer: boolean } {
  return { remainingMs: Math.max(0, Math.round(expiryMs - nowMs)), isIssuer };
}

const KEY_USAGES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/** The first key usage that the certificate lacks for both listening and dialling. */
export function missingKeyUsage(certificate: X509Certificate): string | undefined {
  // A certificate without extended key usages may be used for everything.
  const usages: readonly string[] | undefined = certificate.keyUsage;
  return Object.entries(KEY_USAGES).find(([, id]) => usages?.includes(id) === false)?.[0];
}
