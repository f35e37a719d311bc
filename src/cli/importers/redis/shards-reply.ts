/**
 * The reply to CLUSTER SHARDS. Each shard is `slots first last ...`, then `nodes` and the named
 * fields of each node, starting with its `id`. Fields that an import does not need are ignored.
 */

import type { FindingList } from "../findings.ts";
import type { MapSize } from "../limits.ts";
import type { Line } from "../lines.ts";
import { isFields, jsonObjects, parseFields } from "../text/json-objects.ts";
import { addressOf, isNodeId, type SlotClaim } from "./claim.ts";
import { numberOf, type Word } from "./reply-words.ts";

/** `id` comes first, because it starts a node. */
const FIELDS = new Set(["id", "ip", "port", "tls-port", "role", "health"]);

interface Shard {
  readonly line: number;
  readonly bounds: number[];
  /** Undefined until the word `nodes`. */
  nodes: Map<string, string>[] | undefined;
  isDamaged: boolean;
}

export function* shardsClaims(
  words: Iterable<Word>,
  findings: FindingList,
  size: MapSize,
): Generator<SlotClaim> {
  let shard: Shard | undefined;
  let field: string | undefined;
  for (const word of words) {
    const { text, line } = word;
    if (text === "slots") {
      if (shard !== undefined) yield* claimOf(shard, findings);
      shard = { line, bounds: [], nodes: undefined, isDamaged: false };
      field = undefined;
    } else if (shard === undefined) {
      findings.error("malformedLine", [line], `line ${line}: a shard starts with its slots`);
    } else if (shard.nodes === undefined) {
      size.add(line);
      const slot = numberOf(word);
      if (slot !== undefined) shard.bounds.push(slot);
      else if (text === "nodes") shard.nodes = [];
      else shard.isDamaged = true;
    } else if (FIELDS.has(text)) {
      field = text;
      if (text !== "id") continue;
      size.add(line);
      shard.nodes.push(new Map());
    } else if (field !== undefined) {
      const node = shard.nodes.at(-1);
      if (node === undefined || node.has(field)) shard.isDamaged = true;
      else node.set(field, text);
      field = undefined;
    }
  }
  if (shard !== undefined) yield* claimOf(shard, findings);
}

/** RESP3's JSON has one object for each shard, whose fields a tool such as `jq -S` may reorder. */
export function* shardObjectWords(lines: Iterable<Line>, findings: FindingList): Generator<Word> {
  for (const { text, line } of jsonObjects(lines, findings)) {
    const { slots, nodes } = parseFields(text) ?? {};
    if (!Array.isArray(slots) || !Array.isArray(nodes) || !nodes.every((node) => isFields(node))) {
      findings.error("malformedLine", [line], `line ${line}: not a shard with slots and nodes`);
      continue;
    }
    const fields = nodes.flatMap((node) =>
      [...FIELDS].flatMap((name) => (name in node ? [name, node[name]] : [])),
    );
    for (const value of ["slots", ...(slots as unknown[]), "nodes", ...fields]) {
      yield { text: String(value), line, position: undefined };
    }
  }
}

/** After a failover the dead master may still be listed as a master, beside its successor. */
function claimOf(
  { line, bounds, nodes = [], isDamaged }: Shard,
  findings: FindingList,
): SlotClaim[] {
  if (bounds.length === 0 && !isDamaged) return [];
  const masters = nodes.filter((node) => /^(?:master|primary)$/.test(node.get("role") ?? ""));
  const alive = masters.filter((node) => !/^fail(?:ed)?$/.test(node.get("health") ?? ""));
  const [master, other] = alive.length > 0 ? alive : masters;
  const nodeId = master?.get("id") ?? "";
  if (isDamaged || bounds.length % 2 !== 0 || other !== undefined || !isNodeId(nodeId)) {
    const message = `line ${line}: the entry does not name slots and the id of their one master`;
    findings.error("malformedLine", [line], message);
    return [];
  }
  const runs = bounds.flatMap((first, at) =>
    at % 2 === 0 ? [{ first, last: bounds[at + 1] ?? 0 }] : [],
  );
  const port = Number(master?.get("port") ?? master?.get("tls-port"));
  const address = addressOf(master?.get("ip") ?? "", port);
  return [{ nodeId, address, hasFailed: alive.length === 0, runs, line }];
}
