/**
 * The comparison of data positions after a restart (law 38), as a pure decision. Any restarted copy
 * may have been rolled back. If at most one was, the further of two members has every acknowledged
 * write.
 */

import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import { type Span, spansOverlap } from "../../../common/base/span.ts";
import {
  common,
  isComplete,
  isOutdated,
  isWhole,
  type SharedHolding,
} from "../holdings/holding.ts";
import { isAhead, UNWRITTEN } from "../holdings/version.ts";

/** How another member's copy stands to the owner's. */
export type Standing =
  | { readonly kind: "notAhead" | "ahead" | "lost" }
  /** After a merge, each is ahead on one side of this key. */
  | { readonly kind: "crossed"; readonly splitKey: Bytes };

/** `isAfterLoss`: an operator has accepted a loss, so the copies on older images count too. */
export function standingOf(
  span: Span,
  own: readonly SharedHolding[],
  told: readonly SharedHolding[],
  isAfterLoss = false,
): Standing {
  const theirs = told.map((one): SharedHolding => {
    return isAfterLoss && isOutdated(one) ? { ...one, role: "copy" } : one;
  });
  let [aheadAt, behindAt]: (Bytes | undefined)[] = [];
  for (const copy of theirs.filter(isComplete)) {
    for (const part of own.filter((one) => spansOverlap(one.span, copy.span))) {
      const [ours, other] = [part.version ?? UNWRITTEN, copy.version ?? UNWRITTEN];
      const { startKey } = common(part.span, copy.span);
      if (isAhead(other, ours)) aheadAt = startKey;
      if (isAhead(ours, other)) behindAt = startKey;
    }
  }
  if (!isWhole(span, theirs)) return { kind: "lost" };
  if (aheadAt === undefined) return { kind: "notAhead" };
  if (behindAt === undefined) return { kind: "ahead" };
  return { kind: "crossed", splitKey: compareBytes(aheadAt, behindAt) > 0 ? aheadAt : behindAt };
}

/**
 * "pending": it may yet answer. "unfit": it is ahead, but the directory does not let it take over.
 */
export type Answer = Standing["kind"] | "pending" | "silent" | "unfit";

/**
 * Whether the owner may serve, given one answer for each other member. `mayStopWaiting`: the
 * keyspace puts availability first, and the owner has waited long enough.
 */
export function judgeAnswers(
  answers: readonly Answer[],
  mayStopWaiting: boolean,
): "proven" | "unproven" | "wait" {
  const has = (answer: Answer): boolean => answers.includes(answer);
  if (has("ahead") || has("crossed") || has("pending")) return "wait";
  if (has("notAhead")) return "proven";
  return has("unfit") || (has("silent") && !mayStopWaiting) ? "wait" : "unproven";
}
