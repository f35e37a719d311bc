/**
 * Receipts: how an operation id travels with the data. A handler stores the receipt in the same
 * atomic write as its change, the mover copies both, and a repeat of the operation at any later
 * owner gets the stored result without running the handler.
 *
 * A receipt's `result` is the value in V8's serialization. The caller and the body's digest may
 * follow it, each as one byte of length and ASCII text. A reader ignores what it does not know.
 */

import { hash } from "node:crypto";
import { DefaultDeserializer, serialize } from "node:v8";
import type { Refusal } from "../../../common/wire/api.ts";
import type { Mover } from "../../replication/mover.ts";
import { namespaceOf, type Receipt } from "../../replication/range-mover.ts";
import { toStorable } from "../../request/results.ts";
import {
  AGE_MARGIN_MS,
  isSameBody,
  isSameCaller,
  otherBody,
  otherCaller,
} from "../../request/operation.ts";
import { Rejection, type RequestContext, type Some } from "../../request/context.ts";
import { WRITERS } from "../writer.ts";

/** The first 18 bytes of the digest. Every release must derive the same id. */
const ID_CHARS = 24;
/** No value is so short in V8's serialization, so an earlier release fails the repeat too. */
const PARTIAL = Buffer.of(0);

/**
 * The receipt to store with a handler's write. `result` is what the handler is going to return, and
 * must survive `structuredClone`. undefined: the request has no operation id, or is read-only.
 */
export function receiptOf(context: RequestContext, result: unknown): Receipt | undefined {
  if (context.receiptId === undefined) return undefined;
  const receipt = receiptWith(context, serialize(toStorable(result)));
  const writer = WRITERS.get(context.fenceToken);
  if (receipt !== undefined && writer !== undefined) WRITERS.set(receipt, writer);
  return receipt;
}

/** As `receiptOf`, for a result that is serialized already. */
export function receiptWith(context: RequestContext, value: Buffer): Receipt | undefined {
  const { bodyDigest, caller = "", position: key, receiptId: id } = context;
  if (id === undefined) return undefined;
  if (caller === "" && bodyDigest === undefined) return { id, key, result: value };
  const trailer = withLength(caller) + (bodyDigest === undefined ? "" : withLength(bodyDigest));
  return { id, key, result: Buffer.concat([value, Buffer.from(trailer, "latin1")]) };
}

/** Replaces the receipt of an operation that has made one write and failed at a second. */
export function partialReceipt({ id, key }: Receipt): Receipt {
  return { id, key, result: PARTIAL };
}

function withLength(text: string): string {
  return String.fromCharCode(text.length) + text;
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
  const receiptId = operation && hash("sha256", operation, "base64url").slice(0, ID_CHARS);
  const [first] = contexts;
  const ranges = contexts.map(({ fenceToken }) => fenceToken);
  return handlers.run({ ranges, isWrite: first.readOnly !== true, receiptId }, async () => {
    if (receiptId === undefined) return handler(contexts);
    const receipt = await handlers.receipt(
      receiptId,
      contexts.map((one) => ({ namespace: namespaceOf(one), key: one.position })),
    );
    if (receipt !== undefined) return replay(resultFor(first, receipt));
    if (first.operationAgeMs !== undefined) {
      for (const context of new Map(contexts.map((one) => [one.rangeId, one])).values()) {
        const range = { namespace: namespaceOf(context), span: context.fenceToken.span };
        checkAge(await handlers.reachMs(range), first.operationAgeMs);
      }
    }
    // Spreading would count as the handler having read its signal.
    for (const context of contexts) Object.assign(context, { receiptId });
    return handler(contexts);
  });
}

export function refuseParted(): never {
  const message =
    "the keys lie in several ranges with replicas, and a failover could keep part of the " +
    "write; write each range separately, or merge them";
  throw new Rejection("INVALID", message);
}

/** The receipt lies in one of the ranges, and cannot vouch for the others. */
export function refusePartedRepeat(): never {
  const message =
    "an earlier attempt wrote before a split came between the keys; read the data to check it";
  throw new Rejection("EXPIRED_ID", message);
}

function checkAge(reachMs: number, ageMs: number): void {
  if (ageMs + AGE_MARGIN_MS <= reachMs) return;
  const message =
    `the operation began ${Math.ceil(ageMs)} ms ago, and the range's receipts vouch only for the ` +
    `last ${Math.max(0, reachMs - AGE_MARGIN_MS)} ms; read the data to see whether it was applied`;
  throw new Rejection("EXPIRED_ID", message, { metadata: { cause: "age" } });
}

function resultFor({ bodyDigest, caller }: RequestContext, { result }: Receipt): unknown {
  if (PARTIAL.equals(result)) {
    const message = "an earlier attempt wrote once, and failed at a second write; read the data";
    throw new Rejection("EXPIRED_ID", message, { metadata: { cause: "partial" } });
  }
  const reader = new DefaultDeserializer(result);
  reader.readHeader();
  const value: unknown = reader.readValue();
  if (!isSameCaller(readText(reader), caller)) throw toRejection(otherCaller());
  if (!isSameBody(readText(reader), bodyDigest)) throw toRejection(otherBody());
  return value;
}

function readText(reader: DefaultDeserializer): string | undefined {
  try {
    return reader.readRawBytes(reader.readUint32()).toString("latin1") || undefined;
  } catch {
    // The reader has no other way to say that nothing follows the value.
    return undefined;
  }
}

function toRejection({ message, metadata, reason }: Refusal): Rejection {
  return new Rejection(reason, message, { metadata });
}
