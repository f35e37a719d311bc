/**
 * Call chains: which `serial` handlers are waiting for a routed call (decision 0100). Each turn on
 * a key has an id. A call carries the ids of the turns that await it, so that the key's owner can
 * refuse a call that would wait for one of them.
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

/** The chains of the running handlers, by the name of their frame. */
const chains = new Map<string | null, string>();
/** Names are reused, because they show in the stack traces by which applications group errors. */
const freeFrames: Frame[] = [];

/** An id ends in a separator, so a chain is its ids in a row. */
export function newTurnId(): string {
  return `${randomUUID().slice(-ID_CHARS)};`;
}

export function isCallChain(text: unknown): boolean {
  return typeof text === "string" && CHAIN.test(text);
}

/** The routed calls that `handler` awaits will carry `chain`. */
export function runInChain<T>(chain: string, handler: () => T | Promise<T>): Promise<T> {
  const frame = freeFrames.pop() ?? newFrame(`cadastreTurn${chains.size}`);
  chains.set(frame.name, chain.slice(-CHAIN_TURNS_MAX * (ID_CHARS + 1)));
  return frame(handler);
}

export function isAnyChainRunning(): boolean {
  return chains.size > 0;
}

/** The chain of the handler that awaits the result, directly or through other promises. */
export async function awaitingChain(): Promise<string | undefined> {
  for (let count = 0; count < LINKING_MICROTASKS; count++) await Promise.resolve();
  const sites = callSites();
  for (const site of sites) {
    const chain = chains.get(site.getFunctionName());
    // Another copy of this library uses the same names.
    if (chain !== undefined && site.getFileName() === sites[0]?.getFileName()) return chain;
  }
  return undefined;
}

function newFrame(name: string): Frame {
  const frame: Frame = async (handler) => {
    try {
      return await handler();
    } finally {
      chains.delete(name);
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
