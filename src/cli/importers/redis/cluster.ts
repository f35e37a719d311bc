/**
 * One node's view of a Redis or Valkey Cluster: nodes.conf, or what redis-cli prints for CLUSTER
 * NODES, SLOTS, SHARDS or `--cluster check`. Gives a hash map whose tokens are slots.
 *
 * Owners are named by node id: addresses change, and a node often does not know its own. Slots
 * that nobody claims are a gap, since a listing that was cut off looks just the same.
 */

import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { SLOT_COUNT } from "../../../common/keys/hash/redis-slot.ts";
import { tokenToKey } from "../../../common/keys/token.ts";
import type { ParsedMap } from "../assemble.ts";
import type { FindingList } from "../findings.ts";
import type { ImportedRange } from "../imported-map.ts";
import { MapSize } from "../limits.ts";
import { linesOf, peek, type TextInput } from "../lines.ts";
import { JSON_START, openListing } from "../text/terminal.ts";
import { checkClaims } from "./check-report.ts";
import type { SlotClaim } from "./claim.ts";
import { nodeClaims } from "./node-lines.ts";
import { numberOf, wordsOf } from "./reply-words.ts";
import { shardObjectWords, shardsClaims } from "./shards-reply.ts";
import { slotsClaims } from "./slots-reply.ts";

/** How each kind of listing starts. */
const REPLY = new RegExp(
  String.raw`${JSON_START.source}|^"?slots\b|^1\) |^"?\d{1,5}"?(?:$|[\s,;|]+"?\d)`,
);
const CHECK = /^[MS]: |\.\.\.\) -> \d+ keys/;
const START = new RegExp(`${REPLY.source}|${CHECK.source}|[0-9a-f]{40}`);

export function parseRedisCluster(input: TextInput, findings: FindingList): ParsedMap {
  const size = new MapSize();
  const claims: SlotClaim[] = [];
  for (const claim of readClaims(input, findings, size)) {
    for (const _ of claim.runs) size.add(claim.line);
    claims.push(claim);
  }
  const owners = new Map(claims.map((claim) => [claim.nodeId, claim]));
  for (const { nodeId, address, hasFailed, line } of owners.values()) {
    const who = `line ${line}: ${nodeId}`;
    if (hasFailed)
      findings.warning("failedOwner", [line], `${who} has slots, and seems to be down`);
    if (address === undefined) findings.info("unknownAddress", [line], `${who} has no address`);
  }
  const ranges = claims.flatMap((claim) => rangesOf(claim, findings));
  return {
    format: "redis-cluster",
    ranges,
    sourceRanges: ranges.length,
    findings,
    addressOf: (owner) => owners.get(owner)?.address,
  };
}

function readClaims(input: TextInput, findings: FindingList, size: MapSize): Iterable<SlotClaim> {
  const { firstText, lines } = openListing(linesOf(input), START, findings);
  if (CHECK.test(firstText)) return checkClaims(lines, findings);
  if (!REPLY.test(firstText)) return nodeClaims(lines, findings, size);
  // Indented JSON has the list's bracket on a line of its own.
  let count = 0;
  const opening = peek(lines, (line) => line.text.trim() !== "[" || ++count > 1);
  if (/^\s*\[?\s*\{/.test(opening.head.at(-1)?.text ?? "")) {
    return shardsClaims(shardObjectWords(opening.all, findings), findings, size);
  }
  const { head, all } = peek(wordsOf(opening.all), () => true);
  const isSlots = numberOf(head[0]) !== undefined;
  return isSlots ? slotsClaims(all, findings) : shardsClaims(all, findings, size);
}

/** The outer slots reach to -inf and +inf, where no key hashes to (law 24). */
function rangesOf({ nodeId, runs, line }: SlotClaim, findings: FindingList): ImportedRange[] {
  return runs.flatMap(({ first, last }) => {
    if (first > last || last >= SLOT_COUNT) {
      const message = `line ${line}: ${first}-${last} is not a run of slots 0 to ${SLOT_COUNT - 1}`;
      findings.error(first > last ? "inverted" : "malformedLine", [line], message);
      return [];
    }
    const startKey = first === 0 ? EMPTY_BYTES : tokenToKey(BigInt(first));
    const endKey = last === SLOT_COUNT - 1 ? undefined : tokenToKey(BigInt(last + 1));
    return [{ span: { startKey, endKey }, owner: nodeId, source: { line } }];
  });
}
