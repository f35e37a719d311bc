/**
 * Call chains: which `serial` handlers are waiting for a routed call (decision 0100). Each call
 * that such a handler awaits has an id, which the calls below it carry too. A key's owner refuses a
 * call that carries the id of a call which the key's holder still awaits.
 *
 * A handler runs below a function with a known name, and a call looks for that name in V8's async
 * stack trace. Unlike AsyncLocalStorage, the trace leaves out a handler that has started the call
 * without awaiting it, and adds nothing to the cost of the process's other promises.
 */

import { randomUUID } from "node:crypto";

/** A longer chain keeps its latest turns. */
export const CHAIN_TURNS_MAX = 64;
const ID_CHARS = 12;
const CHAIN = new RegExp(`^(?:[0-9a-f]{${ID_CHARS}};){1,${CHAIN_TURNS_MAX}}$`);
const STACK_FRAMES_MAX = 200;
/** An async function that returns a promise subscribes to it only in a later microtask. */
const LINKING_MICROTASKS = 3;

type Frame = <T>(handler: () => T | Promise<T>) => Promise<T>;

interface RunningHandler {
  /** The chain of its request. */
  readonly chain: string;
  /** The ids of the calls that it awaits now. undefined: it is not serial. */
  readonly openCalls: Set<string> | undefined;
}

/** By the name of their frame. */
const handlers = new Map<string | null, RunningHandler>();
/** Names are reused, because they show in the stack traces by which applications group errors. */
const freeFrames: Frame[] = [];

/** An id ends in a separator, so a chain is its ids in a row. */
function newCallId(): string {
  return `${randomUUID().slice(-ID_CHARS)};`;
}

export function isCallChain(text: unknown): boolean {
  return typeof text === "string" && CHAIN.test(text);
}

/** The routed calls that `handler` awaits will carry its chain. */
export function runInChain<T>(running: RunningHandler, handler: () => T | Promise<T>): Promise<T> {
  const frame = freeFrames.pop() ?? newFrame(`cadastreTurn${handlers.size}`);
  handlers.set(frame.name, running);
  return frame(handler);
}

export function isAnyChainRunning(): boolean {
  return handlers.size > 0;
}

/** Gives `call` the chain of the handler that awaits the result, also through other promises. */
export async function callInChain<T>(call: (chain: string | undefined) => Promise<T>): Promise<T> {
  for (let count = 0; count < LINKING_MICROTASKS; count++) await Promise.resolve();
  const handler = awaitingHandler();
  if (handler?.openCalls === undefined) return await call(handler?.chain);
  const id = newCallId();
  handler.openCalls.add(id);
  try {
    return await call((handler.chain + id).slice(-CHAIN_TURNS_MAX * id.length));
  } finally {
    handler.openCalls.delete(id);
  }
}

export function hasOpenCall(chain: string, openCalls: ReadonlySet<string>): boolean {
  return chain.split(";").some((id) => openCalls.has(`${id};`));
}

function awaitingHandler(): RunningHandler | undefined {
  const sites = callSites();
  for (const site of sites) {
    const handler = handlers.get(site.getFunctionName());
    // Another copy of this library uses the same names.
    if (handler !== undefined && site.getFileName() === sites[0]?.getFileName()) return handler;
  }
  return undefined;
}

function newFrame(name: string): Frame {
  const frame: Frame = async (handler) => {
    try {
      return await handler();
    } finally {
      handlers.delete(name);
      freeFrames.push(frame);
    }
  };
  return Object.defineProperty(frame, "name", { value: name });
}

/** Returns none if the process has frozen `Error`. */
function callSites(): readonly NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
  Reflect.set(Error, "stackTraceLimit", STACK_FRAMES_MAX);
  const sites: unknown = new Error().stack;
  Reflect.set(Error, "prepareStackTrace", prepare);
  Reflect.set(Error, "stackTraceLimit", limit);
  return Array.isArray(sites) ? (sites as NodeJS.CallSite[]) : [];
}
