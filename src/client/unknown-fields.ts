/**
 * Warnings about fields that a request does not have. The known names come from the proto files.
 * Items of lists are not checked, because callers pass whole records, such as descriptors, there.
 */

import type { Span } from "../base/span.ts";
import {
  type OptionCheck,
  optionCheck,
  type WarningLog,
  warnOfIgnored,
} from "../base/unknown-options.ts";
import type { ReadOptions } from "../wire/api.ts";
import type { NamedRow } from "../wire/methods.ts";

type Level<Kind> = Extract<ReadOptions, { kind: Kind }>;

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

const warnOfSpanFields = optionCheck<Span>("span", { startKey: true, endKey: true });
/** All clients share a method's check, so that each warning is given once. */
const CHECKS = new Map<NamedRow, OptionCheck>();

export function warnOfFields(
  named: NamedRow,
  request: { readonly read?: ReadOptions; readonly span?: Span } | undefined,
  log: WarningLog | undefined,
): void {
  (CHECKS.get(named) ?? addCheck(named))(request, log);
  warnOfSpan(request?.span, log);
  if (!request?.read) return;
  const check = READ_CHECKS.get(request.read.kind);
  if (check === undefined) warnOfIgnored(UNKNOWN_LEVEL, log);
  else check(request.read, log);
}

/** A span with a misspelt end has no end. Any larger record with both ends is a good span. */
export function warnOfSpan(span: Span | undefined, log: WarningLog | undefined): void {
  if (span && !Object.hasOwn(span, "endKey")) warnOfSpanFields(span, log);
}

function addCheck(named: NamedRow): OptionCheck {
  // The client library has no read masks.
  const known = named.row.fieldNames.filter((name) => name !== "readMask");
  const names = Object.fromEntries(known.map((name) => [name, true] as const));
  const check = optionCheck<Record<string, unknown>>(named.method, names);
  CHECKS.set(named, check);
  return check;
}
