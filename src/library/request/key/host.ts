/**
 * Keys in the Host header. One host has many spellings, which services treat alike: any letter
 * case, a port, a final dot, and the long forms of an IPv6 address. They all give the same key.
 */

import { failed, ok } from "../../../common/base/result.ts";
import type { KeyReading } from "./text.ts";

const HOST = /^(?:([\w-]+(?:\.[\w-]+)*)\.?|(\[[\da-f:.]+\]))(?::\d{0,5})?$/i;
/** The longest name that DNS allows. */
const NAME_CHARS_MAX = 253;
const NOT_ONCE = failed("the request has no Host header, or several; send exactly one");
const MALFORMED = failed(
  `the Host header is malformed; send an ASCII name of up to ${NAME_CHARS_MAX} characters or an ` +
    "IP address, with or without a port",
);

/**
 * Takes the values of the request's Host headers. A request without one cannot pass as having no
 * key, because the next hop would be given a default host.
 */
export function hostKey([value, ...others]: readonly string[]): KeyReading {
  if (value === undefined || others.length > 0) return NOT_ONCE;
  const [, name, literal] = HOST.exec(value) ?? [];
  const host = literal === undefined ? name?.toLowerCase() : shortestForm(literal);
  return host === undefined || host.length > NAME_CHARS_MAX ? MALFORMED : ok(Buffer.from(host));
}

function shortestForm(literal: string): string | undefined {
  const url = `http://${literal}`;
  return URL.canParse(url) ? new URL(url).hostname : undefined;
}
