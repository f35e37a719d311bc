/**
 * The state of a node's keys (law 60). A request opens its key's state at the first use: a read
 * takes a snapshot, and any other request waits for the key's turn. The changes and the result are
 * then committed in one write, before the turn passes on.
 */

import { randomBytes } from "node:crypto";
import { serialize } from "node:v8";
import type { WallClock } from "../../host/host.ts";
import { namespaceOf } from "../../replication/range-mover.ts";
import { Rejection, type RequestContext, type StateContext } from "../../request/context.ts";
import { toError } from "../../request/errors.ts";
import { toStorable } from "../../request/results.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import { receiptWith } from "../moving/receipts.ts";
import { noteGet } from "../moving/store-reads.ts";
import type { NodeParts } from "../open-node.ts";
import { Turns } from "../turns.ts";
import type { Writer } from "../writer.ts";
import { Draft } from "./draft.ts";
import { StateKeys } from "./entries.ts";
import { HandlerState, type StateAccess } from "./handler-state.ts";
import { RESULT_BYTES_MAX, tooLarge } from "./limits.ts";
import { STATE_STORES, type StateStore, type StoreView } from "./state-store.ts";

const ENDED = "the request has ended, and with it the right to its key's state; await each use";

export interface StatesParts {
  readonly store: StateStore;
  /** The same store, as the application gave it. */
  readonly mover: object;
  readonly keyspaces: Pick<KnownKeyspaces, "get" | "refreshLater" | "refuseImporting">;
  readonly wall: WallClock;
}

const SYSTEM_WALL: WallClock = { nowMs: () => Date.now(), fromDate: (atMs) => atMs };

/** undefined: the node's store cannot keep state. */
export function statesOf({ host, keyspaces, options: { mover } }: NodeParts): States | undefined {
  const store = mover && STATE_STORES.get(mover);
  return mover && store && new States({ store, mover, keyspaces, wall: host.wall ?? SYSTEM_WALL });
}

export class States {
  readonly parts: StatesParts;
  /** A nested run must not share its parent's turn, because it would not see the parent's draft. */
  readonly turns: Turns = new Turns({ isShared: false, advice: "do not await one of the calls" });
  /** By turn. A holder that has lost its lease leaves before its write has ended. */
  readonly committing: Map<string, Promise<unknown>> = new Map();
  /** How often a key's last state has been deleted here. */
  emptiedCount = 0;
  /** Versions travel in exports and outlive restores, so no epoch could keep them apart. */
  readonly origin: string = randomBytes(9).toString("base64url");
  #serial = 0;

  constructor(parts: StatesParts) {
    this.parts = parts;
  }

  has(keyspace: string): boolean {
    return this.parts.keyspaces.get(keyspace)?.hasState === true;
  }

  newVersion(): string {
    return `${this.origin}.${(++this.#serial).toString(36)}`;
  }

  /** Throws unless the keyspace's state may be used now. */
  checkUsable(keyspace: string): void {
    const { keyspaces } = this.parts;
    if (!this.has(keyspace)) {
      const cause = `keyspace ${keyspace} was created again without state`;
      throw new Rejection("INVALID", `${cause}; use a keyspace that has it`);
    }
    const refusal = keyspaces.refuseImporting(keyspace);
    if (refusal !== undefined) throw new Rejection(refusal.reason, refusal.message, refusal);
  }

  /** The caller must close the result. A read at a replica has no admission, and so no `writer`. */
  open(context: RequestContext, writer: Writer | undefined): OpenState {
    this.checkUsable(context.keyspace);
    return new OpenState(this, context, writer);
  }

  /** Runs a handler with `context.state`, and commits unless the handler has failed. */
  async run<T>(
    context: RequestContext,
    writer: Writer | undefined,
    handler: (open: OpenState) => T | Promise<T>,
  ): Promise<T> {
    const open = this.open(context, writer);
    Object.assign(context, { state: open.state } satisfies Partial<StateContext>);
    try {
      // A replica hears of no import, and may have only the first rows of a key without a head.
      if (writer === undefined && (await open.open().storedVersion()) === undefined)
        throw new Rejection("TRANSIENT", "this copy has no state for the key; ask the owner");
      const result = await handler(open);
      if (open.isChanged) await open.commit(result);
      return result;
    } finally {
      open.close();
    }
  }
}

/** One request's right to its key's state. */
export class OpenState implements StateAccess {
  readonly state: HandlerState = new HandlerState(this);
  /** Called when the request is over, whatever its outcome. */
  onClosed: (() => void) | undefined;
  /** Called by `fail`. */
  onFailed: (() => void) | undefined;
  readonly #states: States;
  readonly #context: RequestContext;
  readonly #writer: Writer | undefined;
  #draft: Draft | undefined;
  #view: Promise<StoreView> | undefined;
  #turn = "";
  #nextVersion: string | undefined;
  #hasEnded = false;
  #hasFailed = false;

  constructor(states: States, context: RequestContext, writer: Writer | undefined) {
    this.#states = states;
    this.#context = context;
    this.#writer = context.readOnly === true ? undefined : writer;
  }

  get isReadOnly(): boolean {
    return this.#writer === undefined;
  }

  get isChanged(): boolean {
    return !this.#hasFailed && this.#draft?.isChanged === true;
  }

  /** The version that a commit gives the key, unless it leaves the key without any state. */
  get nextVersion(): string {
    return (this.#nextVersion ??= this.#states.newVersion());
  }

  /** A key without state stores no version, so it gets one that no earlier emptiness has had. */
  async version(): Promise<string> {
    const stored = await this.open().storedVersion();
    const { emptiedCount, origin } = this.#states;
    return stored ?? `${origin}.${this.#context.fenceToken.epoch}.${emptiedCount}`;
  }

  fromDate(atMs: number): number {
    return this.#states.parts.wall.fromDate(atMs);
  }

  open(): Draft {
    if (this.#hasEnded) throw new Error(ENDED);
    if (this.#draft !== undefined) return this.#draft;
    const keys = new StateKeys(this.#context);
    this.#view = this.#writer === undefined ? this.#snapshot(keys) : this.#takeTurn(this.#writer);
    // The next read or the commit reports a failure.
    this.#view.catch(() => {});
    return (this.#draft = new Draft(keys, this.#view));
  }

  /** Resolves when the changes and the result are on this node's disk. */
  async commit(result: unknown): Promise<void> {
    const draft = this.#draft;
    const writer = this.#writer;
    this.#hasEnded = true;
    if (draft === undefined || writer === undefined) return;
    const { committing, parts } = this.#states;
    const context = this.#context;
    const entries = await draft.entries(this.nextVersion, parts.wall.nowMs());
    const receipt =
      context.receiptId === undefined ? undefined : receiptWith(context, pack(result));
    this.#states.checkUsable(context.keyspace);
    if (entries[0].value === undefined) this.#states.emptiedCount++;
    const written = parts.store.commit(
      { namespace: namespaceOf(context), entries, receipt },
      writer,
    );
    committing.set(this.#turn, written);
    try {
      await written;
    } finally {
      if (committing.get(this.#turn) === written) committing.delete(this.#turn);
    }
  }

  /** For a handler whose result is a failure: nothing is committed, so its id stays free. */
  fail(): void {
    this.#hasFailed = true;
    this.onFailed?.();
  }

  /** The turn ends with the request's handler. */
  close(): void {
    this.#hasEnded = true;
    this.onClosed?.();
    if (this.isReadOnly) this.#view?.then((view) => view.close()).catch(() => {});
  }

  #snapshot({ head, span }: StateKeys): Promise<StoreView> {
    const { mover, store } = this.#states.parts;
    // Every commit writes the head, so the response waits only for commits of its own key.
    noteGet(mover, this.#context, () => head);
    return store.snapshot(namespaceOf(this.#context), span);
  }

  async #takeTurn(writer: Writer): Promise<StoreView> {
    const { committing, parts, turns } = this.#states;
    const namespace = namespaceOf(this.#context);
    const name = `${namespace}/${this.#context.key}`;
    this.#turn = name;
    await turns.take(writer, name, () => [name]);
    await committing.get(name)?.catch(() => {});
    return await parts.store.view(namespace);
  }
}

function pack(result: unknown): Buffer {
  let packed: Buffer;
  try {
    packed = serialize(toStorable(result));
  } catch (cause) {
    const why = toError(cause).message;
    throw new TypeError(`the result cannot be stored with the state (${why}); return plain data`, {
      cause,
    });
  }
  if (packed.length <= RESULT_BYTES_MAX) return packed;
  throw tooLarge("the response to a change of state", RESULT_BYTES_MAX, "answer with less");
}
