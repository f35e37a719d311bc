/**
 * The limits of a key's state, and the checks of a handler's arguments. Names and values often come
 * from a caller, so what is too large is that caller's error.
 */

import { type OptionCheck, optionCheck } from "../../../common/base/text/unknown-options.ts";
import { Rejection } from "../../request/context.ts";
import type { ListOptions } from "../../request/key-state.ts";

const MIB = 1024 * 1024;
const NAME_BYTES_MAX = 1_024;
const LIST_ROWS_MAX = 1_000;
/** The end of the year 9999. */
const ALARM_MS_MAX = 253_402_300_799_999;
export const VALUE_BYTES_MAX: number = MIB;
export const PAGE_BYTES: number = 4 * MIB;
export const CHANGED_ROWS_MAX = 1_000;
export const CHANGED_BYTES_MAX: number = 4 * MIB;
export const RESULT_BYTES_MAX: number = 4 * MIB;
/** A key's rows never part, so no split could make their range smaller. */
export const KEY_STATE_BYTES_MAX: number = 1024 * MIB;

const checkListNames: OptionCheck = optionCheck<ListOptions>("state.list", {
  prefix: true,
  after: true,
  limit: true,
});

export function tooLarge(what: string, bytesMax: number, remedy: string): Rejection {
  const limit = bytesMax < MIB ? `${bytesMax} bytes` : `${bytesMax / MIB} MiB`;
  return new Rejection("INVALID", `${what} exceeds ${limit}; ${remedy}`);
}

export function checkName(name: string): void {
  checkText("a row's name", name);
  if (name === "") throw new Rejection("INVALID", "a row's name is empty; give it a name");
}

/** Returns a copy, because the caller may change its bytes before they are committed. */
export function checkedValue(value: string | Uint8Array): Buffer {
  if (typeof value !== "string" && !(value instanceof Uint8Array))
    throw new TypeError("a row's value is not a string or a Uint8Array; serialize it first");
  if (Buffer.byteLength(value) > VALUE_BYTES_MAX) throw valueTooLarge();
  return Buffer.from(value as Uint8Array);
}

export function valueTooLarge(): Rejection {
  return tooLarge("a row's value", VALUE_BYTES_MAX, "spread it over several rows");
}

export function checkedList(options: ListOptions): {
  prefix: string;
  after: string;
  limit: number;
} {
  checkListNames(options);
  const { after = "", limit = LIST_ROWS_MAX, prefix = "" } = options;
  checkText("prefix", prefix);
  checkText("after", after);
  if (Number.isInteger(limit) && limit >= 1 && limit <= LIST_ROWS_MAX)
    return { after, limit, prefix };
  throw new Rejection(
    "INVALID",
    `limit is not a whole number from 1 to ${LIST_ROWS_MAX}; give one`,
  );
}

export function checkAlarmTime(atMs: number): void {
  if (typeof atMs === "number" && atMs >= 0 && atMs <= ALARM_MS_MAX) return;
  const message =
    "the alarm's time is not valid; give a number of milliseconds since 1970, up to the year 9999";
  throw new Rejection("INVALID", message);
}

function checkText(what: string, text: string): void {
  if (typeof text !== "string") throw new TypeError(`${what} is not a string; convert it first`);
  // UTF-8 would turn different names of this kind into the same bytes.
  if (!text.isWellFormed())
    throw new Rejection("INVALID", `${what} has half of a surrogate pair; give valid Unicode`);
  if (Buffer.byteLength(text) > NAME_BYTES_MAX) throw tooLarge(what, NAME_BYTES_MAX, "shorten it");
}
