/**
 * Call chains: which holders of a key's turn are waiting for a call (decision 0100). Each call that
 * such a handler awaits has an id, which the calls below it carry too. A key's owner refuses a call
 * that carries the id of a call which the key's holder still awaits.
 *
 * AsyncLocalStorage says which handler has started a call, but not whether it awaits it. So a
 * handler runs below a function with a known name, which a call looks for in its async stack trace.
 */

import { randomUUID } from "node:crypto";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { CALL_ID_CHARS, CHAIN_TURNS_MAX } from "./claim.ts";
import { HANDLER_FRAME, type RunningHandler } from "./running-handler.ts";

const STACK_FRAMES_MAX = 200;
const WAITING_IDS_MAX = 16;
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

/**
 * Gives `call` the handler's chain if that awaits the result, also through other promises. Each
 * attempt asks anew, so the repeats of a slow call also name the calls that wait for its handler.
 */
export async function callInChain<T>(
  handler: RunningHandler,
  call: (chainOf?: () => string) => Promise<T>,
): Promise<T> {
  const { openCalls } = handler;
  for (let count = 0; count < LINKING_MICROTASKS; count++) await Promise.resolve();
  if (!callSites().some((site) => site.getFunctionName() === HANDLER_FRAME)) return await call();
  if (openCalls === undefined) return await call(() => handler.chain);
  const id = newCallId();
  openCalls.add(id);
  try {
    return await call(() =>
      (waitingIds(handler, id) + handler.chain + id).slice(-CHAIN_TURNS_MAX * id.length),
    );
  } finally {
    openCalls.delete(id);
  }
}

/**
 * Handlers on several nodes may each wait for the next one's key. A call passes on only ids below
 * its own, so only the lowest id gets all the way round, and only one call is refused.
 */
function waitingIds({ waitingChains }: RunningHandler, ownId: string): string {
  const ids = waitingChains?.().flatMap((chain) => chain.split(/(?<=;)/)) ?? [];
  const lowest = [...new Set(ids)].filter((id) => id < ownId).toSorted(compareStrings);
  return lowest.slice(0, WAITING_IDS_MAX).join("");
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
