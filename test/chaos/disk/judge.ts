/**
 * Whether what a store holds after a crash agrees with what it had told before (laws 29 and 30).
 */

import { defined } from "../../../src/common/base/assert.ts";
import type { Expected } from "./script.ts";

/** What a recorded life says of itself. */
export type Mark = "created" | "submitted" | "told" | "secondPassed" | "failed";

export type Duty =
  /** It opens, with all that was told. */
  | "open"
  /** That, or it takes no part. */
  | "notice"
  /**
   * LevelDB's files are as a crash at an earlier moment leaves them, so only the second record can
   * tell. As "notice", but it may lack what law 30 does not have on that record.
   */
  | "keepPromises";

export type Found =
  | { readonly kind: "opened"; readonly digest: string; readonly isNew: boolean }
  /** It takes no part, at two starts in a row. */
  | { readonly kind: "flagged"; readonly what: string }
  | { readonly kind: "failed"; readonly what: string };

export type Verdict =
  | { readonly kind: "whole" | "flagged" | "behind" }
  | { readonly kind: "violation"; readonly what: string };

/** Counts of steps. */
export interface Progress {
  readonly isCreated: boolean;
  readonly submitted: number;
  readonly told: number;
  readonly toldSecondAgo: number;
}

export function progressOf(marks: readonly string[]): Progress {
  const count = (mark: Mark, end = marks.length): number =>
    marks.slice(0, end).filter((one) => one === mark).length;
  return {
    isCreated: count("created") > 0,
    submitted: count("submitted"),
    told: count("told"),
    toldSecondAgo: count("told", marks.lastIndexOf("secondPassed") + 1),
  };
}

export function judge(
  found: Found,
  duty: Duty,
  { isCreated, submitted, told, toldSecondAgo }: Progress,
  expected: readonly Expected[],
): Verdict {
  if (found.kind === "failed") return violation(`neither sound nor flagged: ${found.what}`);
  if (found.kind === "flagged") {
    return duty === "open"
      ? violation(`a sound disk is refused: ${found.what}`)
      : { kind: "flagged" };
  }
  if (found.isNew && isCreated && (duty === "open" || told > 0)) {
    return violation("a new store took the place of the old");
  }
  const held = expected.slice(0, submitted + 1).findLastIndex((one) => one.digest === found.digest);
  if (held < 0) return violation("no prefix of the steps that were submitted");
  if (held >= told) return { kind: "whole" };
  const after = (steps: number, group: number) =>
    defined(expected[steps]?.promised[group], "the script has every step and group");
  const keepsPromises = expected[held]?.promised.every(({ term, votedFor, index }, group) => {
    const [last, old] = [after(told, group), after(toldSecondAgo, group)];
    return (
      term === last.term && votedFor === last.votedFor && (term > old.term || index >= old.index)
    );
  });
  if (duty === "keepPromises" && keepsPromises === true) return { kind: "behind" };
  return violation(`silently short: ${held} steps of ${told} that were told`);
}

function violation(what: string): Verdict {
  return { kind: "violation", what };
}
