/**
 * A copy's answers to the questions by which its owner finds the keys that differ.
 */

import { bytesEqual } from "../../base/bytes.ts";
import { spanCovers } from "../../base/span.ts";
import type { Question, Reply } from "../messages.ts";
import type { MoverContext } from "../ports.ts";
import type { DataRange } from "../range-mover.ts";
import { digestOf, PAGE_BYTES, receiptsAfter, remainingKey } from "../store/reading.ts";
import { touchedSince } from "../store/trail.ts";

export async function answer(
  { holdings, tail }: MoverContext,
  copy: DataRange,
  question: Question,
): Promise<Reply> {
  if (tail === undefined) throw new Error("this node's store replicates by itself");
  const { store } = tail;
  if (question.kind === "receipts") {
    return { kind: "receipts", ...(await receiptsAfter(store, copy, question.after)) };
  }
  const range = { namespace: copy.namespace, span: question.span };
  if (!spanCovers(copy.span, range.span)) throw new Error("the span lies outside the range");
  if (question.kind === "touched") {
    const [holding, ...others] = holdings.within(range);
    const trail = holding && others.length === 0 ? tail.sealed(holding).trail : undefined;
    return { kind: "touched", touched: await touchedSince(store, range, trail, question.since) };
  }
  // Twice the owner's page, so that an equal span is read whole.
  const page = await store.snapshot(range, 2 * PAGE_BYTES);
  const nextKey = remainingKey(page.nextKey, range.span);
  const isEqual = nextKey === undefined && bytesEqual(digestOf(page.entries), question.digest);
  const keys = isEqual
    ? undefined
    : page.entries.map((one) => ({ key: one.key, digest: digestOf([one]) }));
  return { kind: "compared", keys, nextKey };
}
