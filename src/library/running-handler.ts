/**
 * One run of an application's handler, which the calls that it makes can find (decision 0128). A
 * handler may run again at the next owner. So each write that it starts gets an operation id that
 * is the same in every run, and the write's own owner recognizes the repeat (law 56).
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { Timers } from "./client/ports.ts";
import type { RequestContext, Some } from "./node/request.ts";
import { derivedId } from "./operation.ts";

/** The name by which call-chain.ts finds a handler in a stack trace. */
export const HANDLER_FRAME = "cadastreHandler";

const CURRENT = new AsyncLocalStorage<RunningHandler>();

/** A write that a handler has started without an operation id. */
export interface NestedWrite {
  readonly operationId: string;
  /** The age of the handler's own operation. undefined: that is no repeat. */
  readonly operationAgeMs: number | undefined;
  /** Call it if the write has certainly not run. The handler's next try then gets the same id. */
  withdraw(): void;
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

export class RunningHandler {
  readonly setting: HandlerSetting;
  readonly chain: string;
  /** The ids of the calls that it awaits now. undefined: it has not had a key's turn. */
  openCalls: Set<string> | undefined;
  /** How many of its nested writes may have taken effect. */
  writeCount = 0;
  /** Cleared at the end, because a timer of the handler's keeps this object. */
  contexts: Some<RequestContext> | undefined;
  #onEnd: (() => void)[] | undefined;
  #ordinals: Map<string, { next: number; readonly withdrawn: number[] }> | undefined;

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

  onEnd(listener: () => void): void {
    (this.#onEnd ??= []).push(listener);
  }

  end(): void {
    const listeners = this.#onEnd;
    this.contexts = this.#onEnd = this.#ordinals = undefined;
    if (listeners !== undefined) for (const listener of listeners) listener();
  }

  /** `target` names the write's keys and route. Writes to other targets do not change its id. */
  startWrite(target: string): NestedWrite | undefined {
    const { contexts } = this;
    if (contexts === undefined) return undefined;
    this.#ordinals ??= new Map();
    const ordinals = this.#ordinals.get(target) ?? { next: 0, withdrawn: [] };
    this.#ordinals.set(target, ordinals);
    const ordinal = ordinals.withdrawn.pop() ?? ordinals.next++;
    const { bodyDigest, epochFloor, keyspace, operationAgeMs, operationId, route } = contexts[0];
    const keys = contexts.map(({ key }) => key);
    const parent = [keyspace, epochFloor, keys, route, operationId, bodyDigest];
    this.writeCount++;
    return {
      operationId: derivedId(JSON.stringify([parent, target, ordinal])),
      operationAgeMs,
      withdraw: () => {
        this.writeCount--;
        ordinals.withdrawn.push(ordinal);
      },
    };
  }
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
