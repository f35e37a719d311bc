/**
 * The lines of nodes.conf and of CLUSTER NODES:
 * `id host:port[@bus[,more]] flags master ping pong config-epoch link slots...`.
 *
 * A slot that is being moved is an error. Config epochs are not carried over: epochs come from
 * grants.
 */

import { failed, ok, type Result } from "../../../common/base/result.ts";
import { type FindingList, linesToText } from "../findings.ts";
import type { MapSize } from "../limits.ts";
import { type Line, wholeLine } from "../lines.ts";
import { addressOf, isNodeId, RESHARDING_REMEDY, type SlotClaim } from "./claim.ts";

const VARS = /^vars currentEpoch (\d{1,20})\b/;
const ADDRESS = /^([^@,]{0,255}):(\d{1,5})(?:[@,]|$)/;
const RUN = /^(\d{1,9})(?:-(\d{1,9}))?$/;
const OPEN_SLOT = /^\[(\d{1,5})-([<>])-([0-9a-f]{40})\]$/;

/** RESP3's mark for a verbatim string, or the node's address as `--cluster call` prints it. */
const PREFIX = /^(?:txt:|\S+:\d+: )/;

export function* nodeClaims(
  lines: Iterable<Line>,
  findings: FindingList,
  size: MapSize,
): Generator<SlotClaim> {
  const reader = new NodeLines(findings);
  for (const line of lines) {
    for (const text of unquote(wholeLine(line).trim())) {
      size.add(line.number);
      const claim = reader.read(text.replace(PREFIX, ""), line.number);
      if (!claim.ok) findings.unreadable(line, claim.error);
      else if (claim.value !== undefined) yield claim.value;
    }
  }
}

/** A client that does not know the command prints the whole reply as one quoted string. */
function unquote(text: string): string[] {
  if (!text.startsWith('"') || !text.endsWith('"')) return [text];
  return text
    .slice(1, -1)
    .split(/(?:\\r)?\\n/)
    .filter((part) => part !== "");
}

class NodeLines {
  readonly #findings: FindingList;
  readonly #lineOfNode = new Map<string, number>();
  #hasMyself = false;
  #configEpochMax = 0;

  constructor(findings: FindingList) {
    this.#findings = findings;
  }

  read(text: string, line: number): Result<SlotClaim | undefined, string> {
    const currentEpoch = VARS.exec(text)?.[1];
    if (currentEpoch !== undefined) {
      const highest = this.#configEpochMax;
      if (Number(currentEpoch) < highest) {
        this.#noteOdd(line, `currentEpoch ${currentEpoch} is below the config epoch ${highest}`);
      }
      return ok(undefined);
    }
    const fields = text.trim().split(/\s+/);
    const [nodeId = "", address = "", flagsText = ""] = fields;
    const [configEpoch = "", link = "", ...slots] = fields.slice(6);
    if (!isNodeId(nodeId) || !/^\d+$/.test(configEpoch) || !/^(?:dis)?connected$/.test(link)) {
      return failed("not a line of CLUSTER NODES");
    }
    const [, host, port] = ADDRESS.exec(address) ?? [];
    if (host === undefined) return failed("the address is not host:port");
    const runs = this.#readSlots(slots, nodeId, line);
    if (!runs.ok) return runs;
    const flags = flagsText.split(",");
    this.#configEpochMax = Math.max(this.#configEpochMax, Number(configEpoch));
    this.#noteNode(nodeId, flags, line);
    if (runs.value.length === 0) return ok(undefined);
    if (!flags.includes("master")) this.#noteOdd(line, `${nodeId} has slots but is not a master`);
    return ok({
      nodeId,
      address: addressOf(host, Number(port)),
      hasFailed: flags.includes("fail") || flags.includes("fail?"),
      runs: runs.value,
      line,
    });
  }

  #readSlots(
    slots: readonly string[],
    nodeId: string,
    line: number,
  ): Result<SlotClaim["runs"], string> {
    const runs = [];
    for (const text of slots) {
      const [, first, last = first] = RUN.exec(text) ?? [];
      if (first !== undefined) {
        runs.push({ first: Number(first), last: Number(last) });
        continue;
      }
      const [, slot, arrow, other] = OPEN_SLOT.exec(text) ?? [];
      if (slot === undefined) return failed("slots are written N, N-M, [N->-id] or [N-<-id]");
      const way = `${arrow === ">" ? "to" : "from"} ${other === nodeId ? "itself" : other}`;
      const message = `slot ${slot} is being moved ${way}, so no node has all of its keys`;
      this.#findings.error("openSlot", [line], `line ${line}: ${message}; ${RESHARDING_REMEDY}`);
    }
    return ok(runs);
  }

  #noteNode(nodeId: string, flags: readonly string[], line: number): void {
    const before = this.#lineOfNode.get(nodeId);
    this.#lineOfNode.set(nodeId, line);
    if (before !== undefined) {
      const lines = [before, line];
      const message = `node ${nodeId} occurs twice (${linesToText(lines)}); give one node's view`;
      this.#findings.error("duplicate", lines, message);
    }
    if (!flags.includes("myself")) return;
    if (this.#hasMyself) this.#noteOdd(line, 'another node is "myself" already');
    this.#hasMyself = true;
  }

  #noteOdd(line: number, what: string): void {
    this.#findings.warning("contradiction", [line], `line ${line}: ${what}`);
  }
}
