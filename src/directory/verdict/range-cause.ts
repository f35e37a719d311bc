/**
 * The cause and the remedy of a finding, taken from the explanation of one of its ranges.
 */

import type { Finding } from "./problems.ts";

/** The reasons of `ExplainRange` whose messages end with a remedy. */
const WITH_REMEDY = new Set([
  "awaitingData",
  "dataUnknown",
  "dataUntrusted",
  "noEligibleNode",
  "noLegalTarget",
  "parked",
  "restored",
  "stateLost",
]);

/** Divides the explanation of a range into its cause and its remedy. */
export function causeOf(
  why: { readonly reason: string; readonly message: string } | undefined,
): Pick<Finding, "cause" | "remedy"> {
  if (why === undefined) return { cause: "the cause was not looked up" };
  const at = WITH_REMEDY.has(why.reason) ? why.message.lastIndexOf("; ") : -1;
  if (at === -1) return { cause: why.message };
  return { cause: why.message.slice(0, at), remedy: why.message.slice(at + 2) };
}
