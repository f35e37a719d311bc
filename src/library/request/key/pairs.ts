/**
 * Keys in query parameters and cookies. Some services take the first of two values and some the
 * last, and many accept other spellings of a name. So it must occur once, in its own spelling.
 */

import { failed } from "../../../common/base/result.ts";
import { decodeKey, decodeLoosely, foldCase, type KeyReading, NO_KEY } from "./text.ts";

const SIMPLE_NAME = /^[\w-]*$/;

export function queryReader(name: string): (url: string) => KeyReading {
  const where = `the query parameter ${name}`;
  const resembles = resemblance(name);
  return (url) => {
    const start = url.indexOf("?");
    if (start < 0) return NO_KEY;
    let value: string | undefined;
    for (const pair of url.slice(start + 1).split("&")) {
      // Older versions of Go, Python and Rails also end a parameter at a semicolon.
      if (pair.includes(";") && pair.split(";").map(nameOf).some(resembles)) {
        return failed(`${where} touches a semicolon; separate with &, and write ; as %3B`);
      }
      const given = nameOf(pair);
      if (!resembles(given)) continue;
      if (value !== undefined || decodeLoosely(given) !== name) return notOnce(where);
      value = pair.slice(given.length + 1);
    }
    return value === undefined ? NO_KEY : decodeKey(value.replaceAll("+", " "), where);
  };
}

/** The function takes the request's Cookie headers, joined by semicolons. */
export function cookieReader(name: string): (cookies: string) => KeyReading {
  const where = `the cookie ${name}`;
  const resembles = resemblance(name);
  const hidesName = (part: string): boolean => part.includes("=") && resembles(nameOf(part));
  return (cookies) => {
    let value: string | undefined;
    for (const spaced of cookies.split(";")) {
      const pair = spaced.replace(/^[ \t]+/, "");
      const given = nameOf(pair);
      if (resembles(given)) {
        if (value !== undefined || given !== name) return notOnce(where);
        value = pair.slice(given.length + 1);
      } else if (/[\s,]/.test(pair)) {
        // Python also begins a new cookie after a space, and older parsers after a comma.
        const parts = pair.replace(/\s+/g, " ").replaceAll(" =", "=").split(/[ ,]/);
        if (parts.some(hidesName)) return notOnce(where);
      }
    }
    return value === undefined ? NO_KEY : cookieKey(value, where);
  };
}

export function notOnce(where: string): KeyReading {
  return failed(`${where} is repeated or spelled another way; send it once, under that name`);
}

function cookieKey(value: string, where: string): KeyReading {
  const bare = /^"(.*)"$/.exec(value)?.[1] ?? value;
  // PHP keeps the quotes, so it reads `"a"` and `%22a%22` as one key.
  if (/"|%22/.test(bare)) return failed(`the key in ${where} has a quotation mark; remove it`);
  if (/[ ,+\\]/.test(bare)) {
    return failed(`the key in ${where} has a space, comma, plus or backslash; percent-encode it`);
  }
  return decodeKey(bare, where);
}

function nameOf(pair: string): string {
  const end = pair.indexOf("=");
  return end < 0 ? pair : pair.slice(0, end);
}

/**
 * The function says whether a service could take a name for `name`. Rails and qs read `name[]` and
 * `[name]`, ASP.NET ignores case, and PHP turns dots, spaces and brackets into underscores.
 */
function resemblance(name: string): (given: string) => boolean {
  const flatten = (text: string): string => text.replace(/[ .[\]]/g, "_");
  const tidy = (text: string): string =>
    foldCase(decodeLoosely(text.replaceAll("+", " ")))
      .replace(/^[\s?[\]\uFFFD]+/, "")
      .replaceAll("][", "[");
  const wanted = flatten(tidy(name).replace(/\]$/, ""));
  return (given) => {
    if (given.length < wanted.length) return false;
    if (SIMPLE_NAME.test(given)) return given.toLowerCase() === wanted;
    const text = tidy(given);
    const rest = text.slice(wanted.length);
    return flatten(text).startsWith(wanted) && /^(?:\s*$|[[\]\p{Cc}\uFFFD])/u.test(rest);
  };
}
