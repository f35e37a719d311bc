/**
 * One run of an application's handler, which the calls that it makes can find (decision 0128). A
 * handler may run again at the next owner. So each write that it starts gets an operation id that
 * is the same in every run, and the write's own owner recognizes the repeat (law 56).
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { Bytes } from "../../common/base/bytes.ts";
import { type Reason, reasonRow } from "../../common/wire/errors.ts";
import type { Timers } from "../client/ports.ts";
import type { RequestContext, Some } from "./context.ts";
import { derivedId } from "./operation.ts";

/** The name by which call-chain.ts finds a handler in a stack trace. */
export const HANDLER_FRAME = "cadastreHandler";

const NOT_A_RETRY =
  "a write to this key and route has failed, and another run of the handler could not tell " +
  "whether this one is its retry; repeat it with the same body and headers, or give each write " +
  "an operationId";

/** What a write sends, as digests. undefined: the body cannot be compared. */
export interface Content {
  readonly body: string | undefined;
  readonly headers: string;
}

/** A number that a failed write has given back, and what that write sent. */
interface Freed {
  readonly ordinal: number;
  readonly content: Content | undefined;
}

/** A handler's writes to one target. */
export interface Series {
  next: number;
  readonly freed: Freed[];
  /** In a repeat: resolves when the latest write has ended. */
  latest?: Promise<unknown>;
  /** Why the numbers may be out of step with those of another run. Further writes fail with it. */
  mismatch?: Error;
}

/** By target. */
type Ordinals = Map<string, Series>;

/** A part of a handler that another run may skip, or that one run may begin again. */
interface Step {
  readonly handler: RunningHandler;
  readonly name: string;
  readonly ordinals: Ordinals;
}

const CURRENT = new AsyncLocalStorage<RunningHandler>();
const STEP = new AsyncLocalStorage<Step>();

/** A write that a handler has started without an operation id. */
export interface NestedWrite {
  readonly operationId: string;
  /** The age of the handler's own operation. undefined: that is no repeat. */
  readonly operationAgeMs: number | undefined;
  readonly series: Series;
  /** Call it if the write has certainly not run. The handler's next try then gets the same id. */
  withdraw(): void;
  /**
   * Call it if the write has failed and left its id free. If its retry got another id, a later run
   * of the handler could succeed under both.
   */
  reuseId(): void;
}

/**
 * Whether a failure says that nothing has run, and asks for a retry. A final refusal may come from
 * a handler that has made nested writes under the id, so that id is never used again.
 */
export function isWithdrawable(reason: Reason): boolean {
  const { outcome, retry } = reasonRow(reason);
  return outcome !== "unknown" && retry !== "never";
}

/** What the node knows of a handler's request besides its contexts. */
export interface HandlerSetting {
  readonly timers: Timers;
  /** The call chain of the request. */
  readonly chain: string;
  /** The handler that has started this one with `node.run` or `node.runAll`. */
  readonly parent: RunningHandler | undefined;
  /** Whether a caller still waits for the result. */
  isWanted(): boolean;
}

/** The keys that a handler has read from one store. */
interface StoreReads {
  readonly store: object;
  readonly contexts: Some<RequestContext>;
  readonly keys: Bytes[];
}

export class RunningHandler {
  readonly setting: HandlerSetting;
  /** That of its request's latest attempt. */
  chain: string;
  /** Set by the ready store: the chains of the requests that wait for this handler's turns. */
  waitingChains: (() => readonly string[]) | undefined;
  /** Set by the ready store, which then looks for a cycle. */
  onChain: (() => void) | undefined;
  /** Set by the ready store, for a read-only handler (store-reads.ts). */
  reads: StoreReads | "unknown" | undefined;
  /** The ids of the calls that it awaits now. undefined: it has not had a key's turn. */
  openCalls: Set<string> | undefined;
  /** How many of its nested writes may have taken effect. */
  writeCount = 0;
  /** Cleared at the end, because a timer of the handler's keeps this object. */
  contexts: Some<RequestContext> | undefined;
  #onEnd: (() => void)[] | undefined;
  #ordinals: Ordinals | undefined;

  constructor(contexts: Some<RequestContext>, setting: HandlerSetting) {
    this.contexts = contexts;
    this.setting = setting;
    this.chain = setting.chain;
  }

  /** The handler that has started the present code, unless it has returned. */
  static current(): RunningHandler | undefined {
    const handler = CURRENT.getStore();
    return handler?.hasEnded === false ? handler : undefined;
  }

  /** The writes of `work` are numbered by themselves, so those after it keep their ids. */
  static step<T>(name: string, work: () => T): T {
    const handler = RunningHandler.current();
    return handler === undefined ? work() : STEP.run({ handler, name, ordinals: new Map() }, work);
  }

  get hasEnded(): boolean {
    return this.contexts === undefined;
  }

  /** Runs `work` as a part of the handler, which goes on until `end`. */
  enter<T>(work: () => T): T {
    return CURRENT.run(this, work);
  }

  /** Runs the whole handler. */
  run<T>(handler: () => T | Promise<T>): Promise<T> {
    return runInFrame(this, handler);
  }

  /** A repeat may know of more calls that wait for the request than the first attempt did. */
  noteRepeat(chain: string): void {
    this.chain = chain;
    this.onChain?.();
  }

  onEnd(listener: () => void): void {
    (this.#onEnd ??= []).push(listener);
  }

  end(): void {
    const listeners = this.#onEnd;
    this.contexts = this.#onEnd = this.#ordinals = undefined;
    this.waitingChains = this.onChain = undefined;
    if (listeners !== undefined) for (const listener of listeners) listener();
  }

  /** `target` names the write's keys and route. Writes to other targets do not change its id. */
  startWrite(target: string, contentOf?: () => Content): NestedWrite | undefined {
    const { contexts } = this;
    if (contexts === undefined) return undefined;
    const step = STEP.getStore()?.handler === this ? STEP.getStore() : undefined;
    this.#ordinals ??= new Map();
    const byTarget = step?.ordinals ?? this.#ordinals;
    const ordinals = byTarget.get(target) ?? { next: 0, freed: [] };
    byTarget.set(target, ordinals);
    const taken = takeFreed(ordinals, contentOf);
    const ordinal = taken?.ordinal ?? ordinals.next++;
    const free = (): void => void ordinals.freed.push(taken ?? { ordinal, content: contentOf?.() });
    const { bodyDigest, epochFloor, keyspace, operationAgeMs, operationId, route } = contexts[0];
    const keys = contexts.map(({ key }) => key);
    const parent = [keyspace, epochFloor, keys, route, operationId, bodyDigest];
    this.writeCount++;
    return {
      operationId: derivedId(JSON.stringify([parent, step?.name, target, ordinal])),
      operationAgeMs,
      series: ordinals,
      withdraw: () => {
        this.writeCount--;
        free();
      },
      reuseId: free,
    };
  }
}

/**
 * Only its own retry takes a failed write's number. A write that differs may be that retry with a
 * new timestamp, or the next write. Under either number, another run could make it a second time.
 */
function takeFreed(series: Series, contentOf: (() => Content) | undefined): Freed | undefined {
  const { freed } = series;
  if (freed.length === 0 || contentOf === undefined) return freed.pop();
  const { body, headers } = contentOf();
  const at = freed.findIndex(
    ({ content }) => content?.body === body && content?.headers === headers,
  );
  if (at !== -1 && body !== undefined) return freed.splice(at, 1)[0];
  series.mismatch ??= new TypeError(NOT_A_RETRY);
  return undefined;
}

async function runInFrame<T>(running: RunningHandler, handler: () => T | Promise<T>): Promise<T> {
  try {
    return await running.enter(handler);
  } finally {
    running.end();
  }
}
// A minifier would change the function's own name.
Object.defineProperty(runInFrame, "name", { value: HANDLER_FRAME });
