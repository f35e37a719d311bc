/**
 * The audit line of a change: who asked, for what, and how it ended. The request is abridged, so
 * that a line stays short even for a grant of a thousand ranges.
 */

import type { Result } from "../../../../common/base/result.ts";
import { identityText } from "../../../../common/tls/identity.ts";
import type { Header, Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";

const ITEMS_SHOWN = 4;
const BYTES_SHOWN = 32;

/** `answer` is absent for a stream, which is logged when it opens. */
export function auditFields(
  { path }: { readonly path: string },
  { caller }: Pick<CallContext, "caller">,
  request: unknown,
  answer?: Result<unknown, Refusal>,
): Readonly<Record<string, unknown>> {
  const header = answer?.ok === true ? (answer.value as { header?: Header }).header : undefined;
  return {
    identity: caller && identityText(caller.identity),
    subject: caller?.identity.subject,
    remote: caller?.remote,
    method: path,
    result: answer?.ok === false ? answer.error.reason : "OK",
    revision: header?.revision,
    request: abridged(request),
  };
}

/** Leaves out what is unset or false. Decoded requests are bounded in depth and in their texts. */
function abridged(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) {
    const hex = Buffer.from(value.subarray(0, BYTES_SHOWN)).toString("hex");
    return `hex:${hex}${value.length > BYTES_SHOWN ? "..." : ""}`;
  }
  if (Array.isArray(value)) {
    const shown = value.slice(0, ITEMS_SHOWN).map(abridged);
    return value.length > ITEMS_SHOWN ? [...shown, `${value.length - ITEMS_SHOWN} more`] : shown;
  }
  let set: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const field = (value as Record<string, unknown>)[name];
    if (field === undefined || field === false) continue;
    // A label may have this name, which an assignment would take for the prototype.
    if (name === "__proto__") set = { ...set, [name]: abridged(field) };
    else set[name] = abridged(field);
  }
  return set;
}
