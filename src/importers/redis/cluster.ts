/**
 * One node's view of a Redis or Valkey Cluster: nodes.conf, or what redis-cli prints for CLUSTER
 * NODES, SLOTS or SHARDS. Gives a hash map whose tokens are slots.
 *
 * Owners are named by node id: addresses change, and a node often does not know its own. Slots
 * that nobody claims are a gap, since a listing that was cut off looks just the same.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { SLOT_COUNT } from "../../keys/hash/redis-slot.ts";
import { tokenToKey } from "../../keys/token.ts";
import type { ParsedMap } from "../assemble.ts";
import { FindingList } from "../findings.ts";
import type { ImportedRange } from "../imported-map.ts";
import { linesOf, type TextInput } from "../lines.ts";
import type { SlotClaim } from "./claim.ts";
import { NodeLines } from "./node-lines.ts";
import { ReplyLines } from "./reply-lines.ts";

/** An empty line, or the command behind its prompt. */
const SKIPPED = /^\s*$|^\S{0,255}[>$#] .{0,255}\bcluster (?:nodes|slots|shards)\s*$/i;

export function parseRedisCluster(input: TextInput): ParsedMap {
  const findings = new FindingList();
  let reader: NodeLines | ReplyLines | undefined;
  for (const line of linesOf(input)) {
    if (SKIPPED.test(line.text)) continue;
    reader ??= /^ *\d+\) /.test(line.text) ? new ReplyLines(findings) : new NodeLines(findings);
    const read = reader.read(line);
    if (read.ok) continue;
    const kind = line.isEnded ? "malformedLine" : "truncated";
    findings.error(kind, [line.number], `line ${line.number}: ${read.error}`);
  }
  const claims = reader?.end() ?? [];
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
    kind: "hash",
    hashFunction: "crc16-redis",
    ranges,
    sourceRanges: ranges.length,
    findings,
    addressOf: (owner) => owners.get(owner)?.address,
  };
}

/** The outer slots reach to -inf and +inf, where no key hashes to (law 24). */
function rangesOf({ nodeId, runs, line }: SlotClaim, findings: FindingList): ImportedRange[] {
  return runs.flatMap(({ first, last }) => {
    if (first > last || last >= SLOT_COUNT) {
      const message = `line ${line}: ${first}-${last} is no run of slots 0 to ${SLOT_COUNT - 1}`;
      findings.error(first > last ? "inverted" : "malformedLine", [line], message);
      return [];
    }
    const startKey = first === 0 ? EMPTY_BYTES : tokenToKey(BigInt(first));
    const endKey = last === SLOT_COUNT - 1 ? undefined : tokenToKey(BigInt(last + 1));
    return [{ span: { startKey, endKey }, owner: nodeId, source: { line } }];
  });
}
