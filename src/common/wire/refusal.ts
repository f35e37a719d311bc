/**
 * Making refusals: every one has a reason of the one table, one line of text with cause and remedy,
 * and the values that the line names.
 */

import { isReason, type Reason } from "./errors.ts";
import type { Flaw } from "./protobuf/codec.ts";
import type { Refusal } from "./rpcs/records.ts";
import { maskPasswords, withoutPasswords } from "../base/text/passwords.ts";

/** A refusal; what is not given is empty. `message` is one line with cause and remedy. */
export function refusal(
  reason: Reason,
  message: string,
  more: Partial<Omit<Refusal, "reason" | "message">> = {},
): Refusal {
  const metadata = more.metadata ?? {};
  const shown = maskPasswords(message);
  return {
    reason,
    message: shown,
    // The metadata repeats the values in the message.
    metadata: shown === message ? metadata : withoutPasswords(metadata),
    field: more.field,
    retryAfterMs: more.retryAfterMs,
    descriptors: more.descriptors ?? [],
  };
}

/** What a request with a flaw is answered with. */
export function invalidField(flaw: Flaw): Refusal {
  if (flaw.field === "") return refusal("INVALID", `the request ${flaw.problem}`);
  return refusal("INVALID", `${flaw.field} ${flaw.problem}`, {
    field: flaw.field,
    metadata: { field: flaw.field },
  });
}

const REASON_NAME = /^[A-Z][A-Z0-9_]{0,63}$/;

/**
 * A received error, by the name of its reason; undefined: no reason can have that name. This
 * release cannot tell what a later one's reason means, so the outcome is unknown. If the error
 * names a delay, it is read as `retried`, and otherwise as INTERNAL, which is final.
 */
export function refusalNamed(
  name: string,
  said: Omit<Refusal, "reason">,
  retried: Reason,
): Refusal | undefined {
  if (isReason(name)) return { reason: name, ...said };
  if (!REASON_NAME.test(name)) return undefined;
  return {
    ...said,
    reason: said.retryAfterMs === undefined ? "INTERNAL" : retried,
    message: `${name}, a reason that only a later release knows: ${said.message}`,
    metadata: { unknownReason: name },
  };
}
