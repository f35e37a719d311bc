/**
 * A copy's answers to the questions by which its owner finds the keys that differ.
 */

import { bytesEqual } from "../../../common/base/bytes.ts";
import { spanCovers } from "../../../common/base/span.ts";
import { type Question, type Reply, TABLE_CURSORS } from "../messages.ts";
import type { MoverContext } from "../ports.ts";
import type { DataRange, RangeMover, ReceiptName } from "../range-mover.ts";
import {
  digestOf,
  PAGE_BYTES,
  type ReceiptPage,
  receiptsAfter,
  remainingKey,
  shortResult,
} from "../store/reading.ts";
import { touchedSince } from "../store/trail.ts";

export interface QuestionedCopy extends DataRange {
  /** The last receipt of each page of the table that the session has listed. */
  pageEnds?: ReceiptName[];
}

export async function answer(
  { holdings, tail }: MoverContext,
  copy: QuestionedCopy,
  question: Question,
): Promise<Reply> {
  if (tail === undefined) throw new Error("this node's store replicates by itself");
  const { store } = tail;
  if (question.kind === "receipts") {
    return { kind: "receipts", ...(await listReceipts(store, copy, question.after)) };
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

/** Lists the log and then the table. */
async function listReceipts(
  store: RangeMover,
  copy: QuestionedCopy,
  cursor: number,
): Promise<ReceiptPage> {
  const table = store.receiptTable;
  if (cursor < TABLE_CURSORS || table === undefined) {
    const { next = table && TABLE_CURSORS, receipts } = await receiptsAfter(store, copy, cursor);
    return { receipts, next };
  }
  const ends = (copy.pageEnds ??= []);
  const range = { namespace: copy.namespace, span: copy.span };
  const page = await table.page(range, ends[cursor - TABLE_CURSORS - 1], PAGE_BYTES);
  const receipts = page.map((one) => ({ id: one.id, key: one.key, result: shortResult(one) }));
  const last = receipts.at(-1);
  return { receipts, next: last && TABLE_CURSORS + ends.push({ id: last.id, key: last.key }) };
}
