/**
 * Cursors: streams that a reader pulls from a server one page at a time. Relayed watches and
 * backups use them. The reader sets the pace, so the server holds at most one page for it, and a
 * reader that goes away costs nothing after a while.
 */

import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { failed, ok } from "../../../common/base/result.ts";
import type { Timers } from "../../replica/ports.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { callPeer, type PeerPorts } from "./failover.ts";
import type { Answered, PeerMethod } from "./methods.ts";

export interface CursorPage {
  readonly id: string;
  readonly bytes: Bytes;
  readonly isLast?: boolean;
}

export interface CursorPosition {
  readonly id: string;
  /** Pages count from 0. Without a number, the reader gets the next page and cannot retry. */
  readonly number?: number;
}

export interface PageSource {
  /** An error closes the cursor. */
  next(): Answered<Omit<CursorPage, "id">>;
  close(): void;
}

export interface CursorRules {
  readonly freshId: () => string;
  readonly openMax: number;
  readonly idleMs: number;
  readonly errors: Readonly<Record<"full" | "gone", Refusal>>;
}

interface Cursor {
  readonly source: PageSource;
  /** The last numbered page is kept for a reader that repeats its request. */
  last?: { readonly number: number; readonly page: ReturnType<PageSource["next"]> };
  cancelTimer?: () => void;
}

/** The cursors that one server holds open. All are closed when the server drains. */
export class Cursors {
  readonly #timers: Timers;
  readonly #rules: CursorRules;
  readonly #open = new Map<string, Cursor>();

  constructor(timers: Timers, drain: AbortSignal, rules: CursorRules) {
    this.#timers = timers;
    this.#rules = rules;
    drain.addEventListener("abort", () => this.#open.forEach((_, id) => this.close(id)));
  }

  /** Takes the source over, and returns its first page. */
  async open(
    source: PageSource,
    first: Omit<CursorPosition, "id">,
  ): Answered<Required<CursorPage>> {
    if (this.#open.size >= this.#rules.openMax) {
      source.close();
      return failed(this.#rules.errors.full);
    }
    const id = this.#rules.freshId();
    this.#open.set(id, { source });
    return await this.read({ ...first, id });
  }

  async read({ id, number }: CursorPosition): Answered<Required<CursorPage>> {
    const cursor = this.#open.get(id);
    if (cursor === undefined) return failed(this.#rules.errors.gone);
    const { last, source } = cursor;
    if (number === (last?.number ?? -1) + 1) {
      cursor.last = { number, page: Promise.resolve(last?.page).then(() => source.next()) };
    }
    if (cursor.last?.number !== number) {
      return failed(refusal("INVALID", "page: pages must be read in order", { field: "page" }));
    }
    cursor.cancelTimer?.();
    cursor.cancelTimer = this.#timers.after(this.#rules.idleMs, () => this.close(id));
    const page = await (cursor.last?.page ?? source.next());
    // A source that was closed meanwhile ends early, which must not pass for its last page.
    if (page.ok && !this.#open.has(id)) return failed(this.#rules.errors.gone);
    if (!page.ok || page.value.isLast) this.close(id);
    return page.ok ? ok({ id, isLast: false, ...page.value }) : page;
  }

  close(id: string): boolean {
    this.#open.get(id)?.cancelTimer?.();
    this.#open.get(id)?.source.close();
    return this.#open.delete(id);
  }
}

export type FirstPage = CursorPage & { readonly server: ServerId };

/** Any holder may open a cursor. Its reads and its close then go to that server. */
export const AT_CURSOR = { framing: "held", target: "server", retry: "never" } as const;

export interface CursorMethods<Request, First extends FirstPage, Page extends CursorPage, Closed> {
  readonly open: PeerMethod<Request, First>;
  readonly read: PeerMethod<CursorPosition, Page>;
  readonly close: PeerMethod<string, Closed>;
  readonly pageTimeoutMs: number;
}

export interface RemoteCursor<First> {
  readonly first: Omit<First, "bytes">;
  /** Returns the pages in order, beginning with the first. After an error, close the cursor. */
  next(): Answered<CursorPage>;
  close(): void;
}

export async function openRemoteCursor<
  Request,
  First extends FirstPage,
  Page extends CursorPage,
  Closed,
>(
  ports: PeerPorts,
  methods: CursorMethods<Request, First, Page, Closed>,
  { group, request }: { readonly group: GroupId; readonly request: Request },
  context: CallContext,
): Answered<RemoteCursor<First>> {
  const perPage = { timeoutMs: methods.pageTimeoutMs };
  const discard = ({ id, isLast, server }: First): void => {
    if (!isLast)
      void callPeer(ports, { group, server, method: methods.close, request: id }, perPage);
  };
  const opened = await callPeer(ports, { group, method: methods.open, request, discard }, context);
  if (!opened.ok) return opened;
  // The bytes of the first page are not kept beyond its read, since a watch may last for days.
  let unread: CursorPage | undefined = opened.value;
  const first = { ...opened.value, bytes: EMPTY_BYTES };
  const { id, server } = first;
  let number = 0;
  const next = async (): Answered<CursorPage> => {
    const page = unread;
    unread = undefined;
    if (page !== undefined) return ok(page);
    const call = { group, server, method: methods.read, request: { id, number: ++number } };
    return await callPeer(ports, call, perPage);
  };
  return ok({ first, next, close: () => discard(first) });
}
