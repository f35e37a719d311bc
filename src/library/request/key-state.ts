/**
 * What a handler sees of its key's state (law 60). node/state/ implements it.
 */

/** The options of `state.list`. */
export interface ListOptions {
  /** Only the rows whose names begin with it. */
  readonly prefix?: string | undefined;
  /** Only the rows after this name, such as the `next` of the previous page. */
  readonly after?: string | undefined;
  /** The most rows, up to 1,000. A page also ends after about 4 MiB. Default: 1,000. */
  readonly limit?: number | undefined;
}

/** One page of `state.list`. */
export interface RowPage {
  /** In the order of their names' UTF-8 bytes. */
  readonly rows: readonly { readonly name: string; readonly value: Buffer }[];
  /** Pass it as `after` to get the next page. undefined: this is the last page. */
  readonly next: string | undefined;
}

/**
 * The rows and the alarm of a request's key. Reads see the request's own changes. The changes are
 * committed with the response when the handler returns, and are dropped if it throws or answers
 * with a status of 500 or more. A read-only request sees one snapshot, and cannot write.
 */
export interface KeyState {
  /** The row's value, or undefined. */
  get(row: string): Promise<Buffer | undefined>;
  /** Sets a row. A name has up to 1,024 bytes, and a value up to 1 MiB. Text is stored as UTF-8. */
  put(row: string, value: string | Uint8Array): void;
  /** Deletes a row, whether or not it exists. */
  delete(row: string): void;
  /** One page of the key's rows. */
  list(options?: ListOptions): Promise<RowPage>;
  /** Has `node.alarm` run for this key at a time such as `Date.now() + 1000`, and at no other. */
  setAlarm(atMs: number): void;
  /** Deletes the key's alarm, if it has one. */
  deleteAlarm(): void;
}

function refuse(): never {
  throw new Error(
    "this request has no state; create its keyspace with `state: true`, " +
      "and give it only one key, and not a position",
  );
}

/** The state of a request in any other keyspace. */
export const NO_STATE: KeyState = Object.freeze(
  Object.create({
    get: async () => refuse(),
    list: async () => refuse(),
    put: refuse,
    delete: refuse,
    setAlarm: refuse,
    deleteAlarm: refuse,
  } satisfies KeyState) as KeyState,
);
