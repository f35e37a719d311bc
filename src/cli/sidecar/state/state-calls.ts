/**
 * The calls that a service can make to its state URL. A name that two HTTP clients could mean
 * differently is refused, because it would silently read or write another row (decision 0148).
 */

import { bytesToUtf8 } from "../../../common/base/bytes.ts";
import type { KeyState, ListOptions } from "../../../library/request/key-state.ts";

const ROW_PATH = "/rows/";
const LIST_PARAMETERS: readonly string[] = ["prefix", "after", "limit"];
const CALLS =
  "use GET, PUT or DELETE on URL/rows/NAME, GET on URL/rows, or PUT or DELETE on URL/alarm";
/** A plus may mean a space. Clients resolve "/", "\" and dots, and end a path at "?" or "#". */
const AMBIGUOUS_IN_NAME = /[+/\\?#]|^\.(?=\.?$)/;
const AMBIGUOUS_IN_QUERY = /[+#]/;

/** A call that is answered with a status of its own. */
export class CallError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export interface CallAnswer {
  readonly status: number;
  readonly type: string;
  readonly body: Buffer | string;
}

/** `target` is what the service has appended to its URL. */
export async function read(state: KeyState, target: string): Promise<CallAnswer> {
  if (target.startsWith(ROW_PATH)) {
    const value = await state.get(rowIn(target));
    return { status: value ? 200 : 404, type: "application/octet-stream", body: value ?? "" };
  }
  if (!/^\/rows(?:\?|$)/.test(target)) throw noSuchCall();
  const { next = null, rows } = await state.list(listOptionsIn(target.slice("/rows".length)));
  const shown = rows.map(({ name, value }) => {
    return { name, utf8: bytesToUtf8(value) ?? null, base64: value.toString("base64") };
  });
  return { status: 200, type: "application/json", body: JSON.stringify({ rows: shown, next }) };
}

export function write(state: KeyState, method: string, target: string, body: Buffer): void {
  const call = `${method} ${target}`;
  if (call.startsWith(`PUT ${ROW_PATH}`)) state.put(rowIn(target), body);
  else if (call.startsWith(`DELETE ${ROW_PATH}`)) state.delete(rowIn(target));
  else if (call === "PUT /alarm") state.setAlarm(numberIn(body.toString()));
  else if (call === "DELETE /alarm") state.deleteAlarm();
  else throw noSuchCall();
}

function rowIn(target: string): string {
  return decoded(target.slice(ROW_PATH.length), AMBIGUOUS_IN_NAME);
}

function listOptionsIn(query: string): ListOptions {
  // URLSearchParams would replace what is not UTF-8.
  decoded(query, AMBIGUOUS_IN_QUERY);
  const given = new URLSearchParams(query);
  if (LIST_PARAMETERS.filter((name) => given.has(name)).length < given.size) {
    const remedy = "give prefix, after and limit at most once, and percent-encode their values";
    throw new CallError(400, `the list has an unknown or repeated parameter; ${remedy}`);
  }
  const { after, limit, prefix } = Object.fromEntries(given);
  return { prefix, after, limit: limit === undefined ? undefined : numberIn(limit) };
}

function decoded(text: string, ambiguous: RegExp): string {
  const [found] = ambiguous.exec(text) ?? [];
  if (found !== undefined) {
    const escape = `%${found.charCodeAt(0).toString(16).toUpperCase()}`;
    const remedy = `write it as ${escape}${found === "+" ? ", and a space as %20" : ""}`;
    throw new CallError(400, `a name in the URL has an ambiguous "${found}"; ${remedy}`);
  }
  if (/[^!-~]/.test(text)) throw badEscape();
  try {
    return decodeURIComponent(text);
  } catch {
    throw badEscape();
  }
}

/** `Number` would take an empty text for 0. */
function numberIn(text: string): number {
  return text.trim() === "" ? NaN : Number(text);
}

/** Not 404, which says that a row does not exist. */
function noSuchCall(): CallError {
  return new CallError(400, `there is no such call; ${CALLS}`);
}

function badEscape(): CallError {
  return new CallError(400, "a name in the URL is not percent-encoded UTF-8; encode it");
}
