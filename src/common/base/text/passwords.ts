/**
 * Masks the passwords of URLs in messages. The errors of drivers and of `fetch` quote the URL that
 * they were given, and such an error's text travels to logs, to the servers and to their readers.
 */

import { isError } from "../result.ts";

const MASK = "***";
/** A character of a URL, which may be inside a JSON string. A match never leaves that string. */
const CHAR = String.raw`(?:[^\s"\\]|\\\S|"(?![,:}\]]))`;
const USER = String.raw`:\/\/[^\s":/?#[]{0,256}:`;
/**
 * People often forget to escape a password, so it runs to the last `@`, even past a slash. Digits
 * before a path, or before the next address of a list, are a port.
 */
const USER_INFO = new RegExp(String.raw`(${USER})(?!\d{1,5}[/?,])(${CHAR}{1,4096})`, "g");
const CUT_USER_INFO = new RegExp(String.raw`(${USER})(?!\d{1,5}[/?,])[^\s"@]+$`);
const PARAMETER = new RegExp(
  String.raw`([?&;](?:\w{0,16}password|passwd|pwd)=)(?:(?![&"])${CHAR}){1,4096}`,
  "gi",
);
/** Deep enough for an error in a log line's fields, with a few causes and their options. */
const DEPTH_MAX = 8;

/** Masks `scheme://user:password@host`, and a parameter such as `?password=`. */
export function maskPasswords(text: string): string {
  // A program in plain JavaScript can give anything as the message of a rejection.
  if (typeof text !== "string" || !text.includes("://")) return text;
  return text.replace(USER_INFO, maskUserInfo).replace(PARAMETER, `$1${MASK}`);
}

/** The pattern does not look for the `@` itself, because it would search again from each `://`. */
function maskUserInfo(whole: string, user: string, rest: string): string {
  const at = rest.lastIndexOf("@");
  return at < 1 ? whole : user + MASK + rest.slice(at);
}

/** The same for a text that was cut at a limit, and so may end in the middle of a password. */
export function maskCutPasswords(text: string): string {
  return maskPasswords(text).replace(CUT_USER_INFO, `$1${MASK}`);
}

/**
 * Masks the text in errors, lists and plain objects. A value with a password is copied, because it
 * belongs to the application. Any other value is returned as it is.
 */
export function withoutPasswords<Value>(value: Value): Value {
  return masked(value, new Map(), DEPTH_MAX) as Value;
}

function masked(value: unknown, copies: Map<object, unknown>, depth: number): unknown {
  if (typeof value === "string") return maskPasswords(value);
  if (typeof value !== "object" || value === null || depth === 0) return value;
  if (copies.has(value)) return copies.get(value);
  if (value instanceof URL) {
    const shown = maskPasswords(value.href);
    return shown === value.href ? value : shown;
  }
  const copy = emptyCopyOf(value);
  if (copy === undefined) return value;
  // A reference back to the value must not lead to the original, if that has a password.
  copies.set(value, copy);
  const shown = Object.keys(value);
  const hidden = isError(value) ? ["name", "message", "stack", "cause", "errors"] : [];
  let isChanged = false;
  for (const name of new Set([...shown, ...hidden.filter((one) => one in value)])) {
    const before = readField(value, name);
    const after = masked(before, copies, depth - 1);
    isChanged ||= !Object.is(before, after);
    const enumerable = shown.includes(name);
    Object.defineProperty(copy, name, { value: after, enumerable, writable: true });
  }
  if (!isChanged) copies.set(value, value);
  return copies.get(value);
}

/** undefined: we do not look into objects of this kind, such as sockets and buffers. */
function emptyCopyOf(value: object): object | undefined {
  if (isError(value)) return new Error();
  if (Array.isArray(value)) return [];
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null ? {} : undefined;
}

/** A getter of the application's may throw, and the warning must still be written. */
function readField(value: object, name: string): unknown {
  try {
    return Reflect.get(value, name);
  } catch {
    return undefined;
  }
}
