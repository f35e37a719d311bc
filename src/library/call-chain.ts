/**
 * Call chains: which holders of a key's turn are waiting for a call (decision 0100). Each call that
 * such a handler awaits has an id, which the calls below it carry too. A key's owner refuses a call
 * that carries the id of a call which the key's holder still awaits.
 *
 * AsyncLocalStorage says which handler has started a call, but not whether it awaits it. So a
 * handler runs below a function with a known name, which a call looks for in its async stack trace.
 */

import { randomUUID } from "node:crypto";
import { CALL_ID_CHARS, CHAIN_TURNS_MAX } from "./claim.ts";
import { HANDLER_FRAME, type RunningHandler } from "./running-handler.ts";

const STACK_FRAMES_MAX = 200;
/** An async function that returns a promise subscribes to it only in a later microtask. */
const LINKING_MICROTASKS = 3;

/** An id ends in a separator, so a chain is its ids in a row. */
function newCallId(): string {
  return `${randomUUID().slice(-CALL_ID_CHARS)};`;
}

/** Whether the handler's calls need a chain, which costs each of them a stack trace. */
export function isInChain({ chain, openCalls }: RunningHandler): boolean {
  return chain !== "" || openCalls !== undefined;
}

/** Gives `call` the handler's chain if that awaits the result, also through other promises. */
export async function callInChain<T>(
  { chain, openCalls }: RunningHandler,
  call: (chain: string | undefined) => Promise<T>,
): Promise<T> {
  for (let count = 0; count < LINKING_MICROTASKS; count++) await Promise.resolve();
  if (!callSites().some((site) => site.getFunctionName() === HANDLER_FRAME))
    return await call(undefined);
  if (openCalls === undefined) return await call(chain);
  const id = newCallId();
  openCalls.add(id);
  try {
    return await call((chain + id).slice(-CHAIN_TURNS_MAX * id.length));
  } finally {
    openCalls.delete(id);
  }
}

export function hasOpenCall(chain: string, openCalls: ReadonlySet<string>): boolean {
  return chain.split(";").some((id) => openCalls.has(`${id};`));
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
