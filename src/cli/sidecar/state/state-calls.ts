/**
 * The calls that a service can make to its state URL. The URL ends inside a query, so no client
 * resolves `a/../b` in what the service appends. A name that two HTTP clients could mean
 * differently is refused, because it would silently read or write another row (decision 0148).
 */

import { bytesToUtf8 } from "../../../common/base/bytes.ts";
import type { KeyState, ListOptions } from "../../../library/request/key-state.ts";

const QUERY_START = "/?";
/** What follows the token in a state URL. */
export const URL_END: string = `${QUERY_START}call=`;
const ROW_PATH = "/rows/";
/** The first parameter of a listing is part of the call, unless a client has added it with "&". */
const LIST_CALL = /^\/rows(?:\?([^=]*)(?:=(.*))?)?$/s;
const LIST_PARAMETERS: readonly string[] = ["prefix", "after", "limit"];
const CALLS =
  "use GET, PUT or DELETE on URL/rows/NAME, GET on URL/rows, or PUT or DELETE on URL/alarm";
const IN_PATH =
  'the call is not at the end of the URL; append it as text, as in URL + "/rows/" + NAME, ' +
  "and send the URL's query too";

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

/** `target` is what follows the token in the call's URL. */
export async function read(state: KeyState, target: string): Promise<CallAnswer> {
  const query = queryIn(target);
  const call = query.get("call") ?? "";
  if (call.startsWith(ROW_PATH)) {
    const value = await state.get(rowIn(call, target));
    return { status: value ? 200 : 404, type: "application/octet-stream", body: value ?? "" };
  }
  const { next = null, rows } = await state.list(listOptionsIn(query));
  const shown = rows.map(({ name, value }) => {
    return { name, utf8: bytesToUtf8(value) ?? null, base64: value.toString("base64") };
  });
  return { status: 200, type: "application/json", body: JSON.stringify({ rows: shown, next }) };
}

export function write(state: KeyState, method: string, target: string, body: Buffer): void {
  const call = queryIn(target).get("call") ?? "";
  const isRow = call.startsWith(ROW_PATH);
  const isAlarm = call === "/alarm" && !target.includes("&");
  if (isRow && method === "PUT") state.put(rowIn(call, target), body);
  else if (isRow && method === "DELETE") state.delete(rowIn(call, target));
  else if (isAlarm && method === "PUT") state.setAlarm(numberIn(body.toString()));
  else if (isAlarm && method === "DELETE") state.deleteAlarm();
  else throw noSuchCall();
}

function queryIn(target: string): URLSearchParams {
  if (!target.startsWith(QUERY_START)) throw new CallError(400, IN_PATH);
  refuseRaw(target, /#/);
  if (/[^!-~]/.test(target)) throw badEscape();
  try {
    // URLSearchParams would replace what is not UTF-8.
    decodeURIComponent(target);
  } catch {
    throw badEscape();
  }
  return new URLSearchParams(target.slice(QUERY_START.length));
}

/** A plus may mean either a space or itself here. In a listing's parameters it is a space. */
function rowIn(call: string, target: string): string {
  refuseRaw(target, /[+&]/);
  return call.slice(ROW_PATH.length);
}

function listOptionsIn(query: URLSearchParams): ListOptions {
  // Some clients replace a URL's query with the parameters that they are given.
  if (query.size === 0) throw new CallError(400, IN_PATH);
  const found = LIST_CALL.exec(query.get("call") ?? "/rows");
  if (found === null || query.getAll("call").length > 1) throw noSuchCall();
  const [, firstName, firstValue = ""] = found;
  query.delete("call");
  if (firstName) query.append(firstName, firstValue);
  if (LIST_PARAMETERS.filter((name) => query.has(name)).length < query.size) {
    const remedy = "give prefix, after and limit at most once, and percent-encode their values";
    throw new CallError(400, `the list has an unknown or repeated parameter; ${remedy}`);
  }
  const { after, limit, prefix } = Object.fromEntries(query);
  return { prefix, after, limit: limit === undefined ? undefined : numberIn(limit) };
}

function refuseRaw(target: string, ambiguous: RegExp): void {
  const [found] = ambiguous.exec(target) ?? [];
  if (found === undefined) return;
  const escape = `%${found.charCodeAt(0).toString(16).toUpperCase()}`;
  const remedy = `write it as ${escape}${found === "+" ? ", and a space as %20" : ""}`;
  throw new CallError(400, `a name in the URL has an ambiguous "${found}"; ${remedy}`);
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
