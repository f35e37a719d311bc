/**
 * `context.state`: checks a handler's calls, and passes them to the request's draft.
 */

import type { KeyState, ListOptions, RowPage } from "../../request/key-state.ts";
import type { Draft } from "./draft.ts";
import { checkAlarmTime, checkedList, checkedValue, checkName } from "./limits.ts";

/** One request's right to its key's state. */
export interface StateAccess {
  readonly isReadOnly: boolean;
  /** The first call takes the key's turn, or a snapshot. It throws once the request has ended. */
  open(): Draft;
  /** Turns a time of `Date.now` into one of the node's wall clock. */
  fromDate(atMs: number): number;
}

export class HandlerState implements KeyState {
  readonly #access: StateAccess;

  constructor(access: StateAccess) {
    this.#access = access;
  }

  get(row: string): Promise<Buffer | undefined> {
    return reading(() => {
      checkName(row);
      return this.#access.open().get(row);
    });
  }

  list(options: ListOptions = {}): Promise<RowPage> {
    return reading(() => {
      const { after, limit, prefix } = checkedList(options);
      return this.#access.open().list(prefix, after, limit);
    });
  }

  put(row: string, value: string | Uint8Array): void {
    checkName(row);
    const bytes = checkedValue(value);
    this.#writable().set(row, bytes);
  }

  delete(row: string): void {
    checkName(row);
    this.#writable().set(row, undefined);
  }

  setAlarm(atMs: number): void {
    checkAlarmTime(atMs);
    this.#writable().setAlarm(this.#access.fromDate(atMs));
  }

  deleteAlarm(): void {
    this.#writable().setAlarm(undefined);
  }

  #writable(): Draft {
    if (!this.#access.isReadOnly) return this.#access.open();
    throw new Error("a read-only request cannot write; do not use GET, HEAD or readOnly for it");
  }
}

/** A handler may return without awaiting a read, whose failure must not end the process. */
function reading<T>(read: () => Promise<T>): Promise<T> {
  const result = (async () => await read())();
  result.catch(() => {});
  return result;
}
