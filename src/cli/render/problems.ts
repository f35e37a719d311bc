// The cluster's problems as `status`, `keyspace show` and `node show` print them. A cause can
// quote a node or a client, so its control characters are escaped.
import { printableLine } from "../../common/base/text/printable.ts";
import type { Problem } from "../../common/wire/api.ts";
import type { JsonValue } from "../context.ts";
import { countText } from "./table.ts";

const PROBLEMS_SHOWN = 20;

/** Without it, a listing that lacks the problems would look like that of a healthy cluster. */
export const PROBLEMS_UNKNOWN =
  "Problems were not checked: this endpoint did not list them. See `cadastre status`.";

/** Each problem has one line with what to do, and one below it with the detail. */
export function problemLines(problems: readonly Problem[]): string[] {
  const shown = problems.slice(0, PROBLEMS_SHOWN);
  const lines = shown.flatMap(({ cause, remedy, severity, summary }) => [
    printableLine(`${severity === "notice" ? "note: " : ""}${summary}: ${remedy}`),
    printableLine(`  cause: ${cause}`),
  ]);
  const moreCount = problems.length - shown.length;
  return moreCount === 0
    ? lines
    : [...lines, `${countText(moreCount, "more problem")}; see -o json`];
}

export function problemJson(problem: Problem): JsonValue {
  return { ...problem, count: String(problem.count) };
}
