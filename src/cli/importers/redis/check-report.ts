/**
 * The report of `redis-cli --cluster check`. A master is a line `M: id host:port`, followed by a
 * line `slots:[0-99],[101] (101 slots) master`. The report's own warnings are passed on, and
 * those that show a resharding become errors.
 */

import type { FindingList } from "../findings.ts";
import { type Line, wholeLine } from "../lines.ts";
import { addressOf, RESHARDING_REMEDY, type SlotClaim } from "./claim.ts";

const NODE = /^([MS]): ([0-9a-f]{40}) (\S*):(\d{1,5})$/;
const SLOTS = /^slots:(\S*) \((\d+) slots\)/;
const SKIPPED =
  /^(?:\[OK\]|replicates |\d+ additional replica|\S+ \(\w+\.\.\.\) ->|\S+ keys per slot)/;

export function* checkClaims(lines: Iterable<Line>, findings: FindingList): Generator<SlotClaim> {
  let node: RegExpExecArray | null = null;
  for (const line of lines) {
    const text = wholeLine(line).trim();
    if (SKIPPED.test(text)) continue;
    if (/^\[(?:WARNING|ERR)\]/.test(text)) {
      noteComplaint(text, line.number, findings);
      continue;
    }
    const previous = node;
    node = NODE.exec(text);
    if (node !== null) continue;
    const runs = runsOf(text);
    if (previous === null || runs === undefined) {
      findings.unreadable(line, "not a line of redis-cli --cluster check");
      continue;
    }
    const [, role, nodeId = "", host = "", port] = previous;
    if (role !== "M" || runs.length === 0) continue;
    const address = addressOf(host, Number(port));
    yield { nodeId, address, hasFailed: false, runs, line: line.number };
  }
}

function noteComplaint(text: string, line: number, findings: FindingList): void {
  const said = `line ${line}: ${text.slice(0, 200)}`;
  const refusal = `${said.replace(/[.!]$/, "")}; ${RESHARDING_REMEDY}`;
  if (/\bopen\b|migrating|importing/.test(text)) findings.error("openSlot", [line], refusal);
  // The nodes name different owners for a slot, and the report shows only one node's view.
  else if (/agree about/.test(text)) findings.error("contradiction", [line], refusal);
  else findings.warning("contradiction", [line], said);
}

/** Undefined unless the runs add up to the count that the line states. */
function runsOf(text: string): SlotClaim["runs"] | undefined {
  const [, list, stated] = SLOTS.exec(text) ?? [];
  if (list === undefined) return undefined;
  const runs = Array.from(list.matchAll(/(\d{1,9})(?:-(\d{1,9}))?/g), ([, first, last]) => ({
    first: Number(first),
    last: Number(last ?? first),
  }));
  const count = runs.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  return count === Number(stated) ? runs : undefined;
}
