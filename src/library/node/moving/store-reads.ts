/**
 * What a handler has read from the ready store (decision 0134). If all of it came through `get`,
 * its result waits only for the writes to those keys, and not for all writes of its range.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { RunningHandler } from "../../request/running-handler.ts";
import type { KeysRead } from "../../replication/mover.ts";
import type { RequestContext } from "../../request/context.ts";

/** A handler that reads more keys waits for its whole range. */
const KEYS_MAX = 1_000;

/** By fence token, because a shared queue may run a scan outside its handler's async context. */
const SCANNED = new WeakSet<object>();

export function noteGet(
  store: object,
  context: RequestContext,
  keyOf: (context: RequestContext) => Bytes,
): void {
  const handler = RunningHandler.current();
  if (handler?.contexts === undefined) return;
  const { contexts } = handler;
  giveUp(handler.setting.parent);
  if (contexts[0].readOnly !== true) return;
  // For the same reason, all keys of the request count as read.
  const reads = (handler.reads ??= { store, contexts, keys: contexts.map(keyOf) });
  if (reads === "unknown") return;
  if (reads.store !== store || reads.keys.length > KEYS_MAX) handler.reads = "unknown";
  else if (!contexts.includes(context)) reads.keys.push(keyOf(context));
}

/** The running handler, and that of the context, read keys that cannot be listed. */
export function noteScan(context?: RequestContext): void {
  if (context !== undefined) SCANNED.add(context.fenceToken);
  giveUp(RunningHandler.current());
}

/** To be asked when the handler has ended. undefined: it may have read any key. */
export function keysReadBy(handler: RunningHandler | undefined): KeysRead | undefined {
  const reads = handler?.reads;
  if (typeof reads !== "object") return undefined;
  const { contexts, keys, store } = reads;
  return contexts.some(({ fenceToken }) => SCANNED.has(fenceToken)) ? undefined : { keys, store };
}

/** What a nested `node.run` has read can reach the handlers around it. */
function giveUp(first: RunningHandler | undefined): void {
  for (let one = first; one !== undefined; one = one.setting.parent) one.reads = "unknown";
}
