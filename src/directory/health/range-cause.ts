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
  return WITH_REMEDY.has(why.reason) ? divided(why.message) : { cause: why.message };
}

/** For a message whose remedy follows its last semicolon. */
export function divided(message: string): Pick<Finding, "cause" | "remedy"> {
  const at = message.lastIndexOf("; ");
  if (at === -1) return { cause: message };
  return { cause: message.slice(0, at), remedy: message.slice(at + 2) };
}
