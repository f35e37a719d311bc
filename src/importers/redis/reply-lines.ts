/**
 * CLUSTER SLOTS and CLUSTER SHARDS as redis-cli prints them over RESP2: nested, numbered lists.
 * Numbers are aligned to the right, so the column of a `)` tells which list an item belongs to.
 */

import { failed, ok, type Result } from "../../base/result.ts";
import type { FindingList } from "../findings.ts";
import type { Line } from "../lines.ts";
import { addressOf, isNodeId, type SlotClaim } from "./claim.ts";

type Reply = string | number | Reply[];

export class ReplyLines {
  readonly #findings: FindingList;
  readonly #entries: Reply[] = [];
  /** Where each of the entries begins. */
  readonly #entryLines: number[] = [];
  /** The lists that may go on, the outermost first. */
  readonly #open: { readonly column: number; readonly items: Reply[] }[] = [];

  constructor(findings: FindingList) {
    this.#findings = findings;
  }

  read({ text, number }: Line): Result<undefined, string> {
    const marks = Array.from(text.matchAll(/ *(\d+)\) /gy), (match) => ({
      ordinal: Number(match[1]),
      column: match.index + match[0].length,
    }));
    const [outer, ...inner] = marks;
    if (outer === undefined) return failed("not an item of a list as redis-cli -2 prints it");
    if (this.#open.length === 0) this.#open.push({ column: outer.column, items: this.#entries });
    const depth = this.#open.findIndex(({ column }) => column === outer.column);
    let items = this.#open[depth]?.items;
    if (items?.length !== outer.ordinal - 1 || inner.some(({ ordinal }) => ordinal !== 1)) {
      return failed("the item before this one is missing, or is indented otherwise");
    }
    this.#open.length = depth + 1;
    if (depth === 0) this.#entryLines.push(number);
    for (const { column } of inner) {
      const list: Reply[] = [];
      items.push(list);
      items = list;
      this.#open.push({ column, items });
    }
    items.push(textToReply(text.slice(marks.at(-1)?.column).trim()));
    return ok(undefined);
  }

  end(): readonly SlotClaim[] {
    return this.#entryLines.flatMap((line, at) => {
      const entry = listOf(this.#entries[at]);
      const found = typeof entry[0] === "number" ? slotsEntry(entry) : shardsEntry(entry);
      if (Array.isArray(found.bounds) && found.bounds.length === 0) return [];
      const claim = entryToClaim(found, line);
      if (claim !== undefined) return [claim];
      const message = `line ${line}: the entry does not name slots and the id of their one master`;
      this.#findings.error("malformedLine", [line], message);
      return [];
    });
  }
}

function textToReply(text: string): Reply {
  if (text.startsWith("(empty ")) return [];
  const integer = /^\(integer\) (\d{1,20})$/.exec(text)?.[1];
  return integer === undefined ? text.replace(/^"(.*)"$/, "$1") : Number(integer);
}

/** What stands in the places of an entry, whatever it is. */
type Entry = Record<"bounds" | "nodeId" | "host" | "port", Reply | undefined> & {
  readonly hasFailed: boolean;
};

/** `first, last, master, replicas...` */
function slotsEntry(entry: Reply[]): Entry {
  const [host, port, nodeId] = listOf(entry[2]);
  return { bounds: entry.slice(0, 2), nodeId, host, port, hasFailed: false };
}

/** After a fail-over the dead master may be listed as a master still, beside its successor. */
function shardsEntry(entry: Reply[]): Entry {
  const nodes = listOf(fieldOf(entry, "nodes"));
  const masters = nodes.filter((node) => fieldOf(node, "role") === "master");
  const alive = masters.filter((node) => {
    const health = fieldOf(node, "health");
    return health !== "fail" && health !== "failed";
  });
  const [master, rival] = alive.length > 0 ? alive : masters;
  return {
    bounds: fieldOf(entry, "slots"),
    nodeId: rival === undefined ? fieldOf(master, "id") : undefined,
    host: fieldOf(master, "ip"),
    port: fieldOf(master, "port") ?? fieldOf(master, "tls-port"),
    hasFailed: alive.length === 0,
  };
}

function entryToClaim(entry: Entry, line: number): SlotClaim | undefined {
  const { bounds, nodeId, host, port, hasFailed } = entry;
  if (typeof nodeId !== "string" || !isNodeId(nodeId) || !Array.isArray(bounds)) return undefined;
  const runs = [];
  for (let at = 0; at < bounds.length; at += 2) {
    const [first, last] = [bounds[at], bounds[at + 1]];
    if (typeof first !== "number" || typeof last !== "number") return undefined;
    runs.push({ first, last });
  }
  const hasAddress = typeof host === "string" && typeof port === "number";
  return { nodeId, address: hasAddress ? addressOf(host, port) : undefined, hasFailed, runs, line };
}

/** In a list of names and values by turns. */
function fieldOf(reply: Reply | undefined, name: string): Reply | undefined {
  return listOf(reply).find((_, at, items) => at % 2 === 1 && items[at - 1] === name);
}

function listOf(reply: Reply | undefined): Reply[] {
  return Array.isArray(reply) ? reply : [];
}
