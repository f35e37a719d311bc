/**
 * Receipts: how an operation id travels with the data. A handler stores the receipt in the same
 * atomic write as its change, the mover copies both, and a repeat of the operation at any later
 * owner gets the stored result without running the handler.
 */

import { createHash } from "node:crypto";
import { deserialize, serialize } from "node:v8";
import type { Mover } from "../../../mover/mover.ts";
import type { Receipt } from "../../../mover/range-mover.ts";
import { toStorable } from "../../http/response.ts";
import type { RequestContext, Some } from "../request.ts";

/**
 * The receipt to store with a handler's write. `result` is what the handler is going to return, and
 * must survive `structuredClone`. undefined: the request has no operation id, or is read-only.
 */
export function receiptOf(context: RequestContext, result: unknown): Receipt | undefined {
  const { position: key, receiptId: id } = context;
  return id === undefined ? undefined : { id, key, result: serialize(toStorable(result)) };
}

/** Runs a handler, unless the store has a receipt for the operation, which is its full name. */
export function runWithReceipt<T>(
  { handlers }: Mover,
  operation: string | undefined,
  contexts: Some<RequestContext>,
  handler: (contexts: Some<RequestContext>) => T | Promise<T>,
  replay: (result: unknown) => T,
): Promise<T> {
  // The name includes the keys, which may be kilobytes long.
  const receiptId =
    operation && createHash("sha256").update(operation).digest().toString("base64url", 0, 18);
  const [first] = contexts;
  const ranges = contexts.map(({ fenceToken }) => fenceToken);
  return handlers.run({ ranges, isWrite: first.readOnly !== true, receiptId }, async () => {
    if (receiptId === undefined) return handler(contexts);
    const receipt = await handlers.receipt(receiptId);
    if (receipt !== undefined) return replay(deserialize(receipt.result));
    // Spreading would count as the handler having read its signal.
    for (const context of contexts) Object.assign(context, { receiptId });
    return handler(contexts);
  });
}
