/**
 * Warnings about fields that a request does not have or cannot carry. The known names come from the
 * proto files. Items of lists are not checked, because callers pass whole records, such as
 * descriptors, there.
 */

import type { Span } from "../../../common/base/span.ts";
import {
  type OptionCheck,
  optionCheck,
  type WarningLog,
  warnOfIgnored,
} from "../../../common/base/text/unknown-options.ts";
import type { ReadOptions } from "../../../common/wire/api.ts";
import type { NamedRow } from "../../../common/wire/methods.ts";
import { valueText } from "../../../common/wire/protobuf/mistyped.ts";

type Level<Kind> = Extract<ReadOptions, { kind: Kind }>;

interface CheckedFields {
  readonly read?: ReadOptions;
  readonly span?: Span;
  readonly labels?: object;
  readonly requiredLabels?: object;
  readonly setLabels?: object;
}

const READ_CHECKS = new Map<unknown, OptionCheck>(
  Object.entries({
    linearizable: optionCheck<Level<"linearizable">>("a linearizable read", { kind: true }),
    atLeast: optionCheck<Level<"atLeast">>("an atLeast read", {
      kind: true,
      revision: true,
      group: true,
    }),
    local: optionCheck<Level<"local">>("a local read", { kind: true, maxStalenessMs: true }),
  } satisfies Record<ReadOptions["kind"], OptionCheck>),
);
const UNKNOWN_LEVEL =
  "read has no known kind, so it is linearizable; " +
  'give { kind: "linearizable" }, { kind: "atLeast", revision } or { kind: "local" }';
const LABEL_LIST = "labels are a list, so they are named 0, 1 and so on; give an object";

const warnOfSpanFields = optionCheck<Span>("span", { startKey: true, endKey: true });
/** All clients share a method's check, so that each warning is given once. */
const CHECKS = new Map<NamedRow, OptionCheck>();

export function warnOfFields(
  named: NamedRow,
  request: CheckedFields | undefined,
  log: WarningLog | undefined,
): void {
  (CHECKS.get(named) ?? addCheck(named))(request, log);
  warnOfSpan(request?.span, log);
  const labels = request?.labels ?? request?.requiredLabels ?? request?.setLabels;
  if (labels) warnOfLabels(labels, log);
  if (!request?.read) return;
  const check = READ_CHECKS.get(request.read.kind);
  if (check === undefined) warnOfIgnored(UNKNOWN_LEVEL, log);
  else check(request.read, log);
}

/** A span with a misspelt end has no end. Any larger record with both ends is a good span. */
export function warnOfSpan(span: Span | undefined, log: WarningLog | undefined): void {
  if (span && !Object.hasOwn(span, "endKey")) warnOfSpanFields(span, log);
}

function warnOfLabels(labels: object, log: WarningLog | undefined): void {
  if (Array.isArray(labels) && labels.length > 0) return warnOfIgnored(LABEL_LIST, log);
  for (const [name, value] of labels instanceof Map ? labels : Object.entries(labels)) {
    if (typeof value === "string") continue;
    const cause = `the value of label ${valueText(name)} is no string, so it is sent empty`;
    warnOfIgnored(`${cause}; give a string, in the nodes and in requiredLabels alike`, log);
  }
}

function addCheck(named: NamedRow): OptionCheck {
  // The client library has no read masks.
  const known = named.row.fieldNames.filter((name) => name !== "readMask");
  const names = Object.fromEntries(known.map((name) => [name, true] as const));
  const check = optionCheck<Record<string, unknown>>(named.method, names);
  CHECKS.set(named, check);
  return check;
}
