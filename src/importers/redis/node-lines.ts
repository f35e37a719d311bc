/**
 * The lines of nodes.conf and of CLUSTER NODES:
 * `id host:port[@bus[,more]] flags master ping pong config-epoch link slots...`.
 *
 * A slot that is being moved stays with the node that lists it as its own, as it does for Redis,
 * whose clients ask there first. Config epochs are not carried over: epochs come from grants.
 */

import { failed, ok, type Result } from "../../base/result.ts";
import { type FindingList, linesToText } from "../findings.ts";
import type { Line } from "../lines.ts";
import { addressOf, isNodeId, type SlotClaim } from "./claim.ts";

const VARS = /^vars currentEpoch (\d{1,20})\b/;
const ADDRESS = /^([^@,]{0,255}):(\d{1,5})(?:[@,]|$)/;
const RUN = /^(\d{1,9})(?:-(\d{1,9}))?$/;
const OPEN_SLOT = /^\[(\d{1,5})-([<>])-([0-9a-f]{40})\]$/;

export class NodeLines {
  readonly #findings: FindingList;
  readonly #claims: SlotClaim[] = [];
  readonly #lineOfNode = new Map<string, number>();
  #hasMyself = false;
  #configEpochMax = 0;

  constructor(findings: FindingList) {
    this.#findings = findings;
  }

  read({ text, number: line }: Line): Result<undefined, string> {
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
      return failed("not a line of CLUSTER NODES; for SLOTS or SHARDS run redis-cli --no-raw");
    }
    const [, host, port] = ADDRESS.exec(address) ?? [];
    if (host === undefined) return failed("the address is not host:port");
    const runs = this.#readSlots(slots, nodeId, line);
    if (!runs.ok) return runs;
    const flags = flagsText.split(",");
    this.#configEpochMax = Math.max(this.#configEpochMax, Number(configEpoch));
    this.#noteNode(nodeId, flags, line);
    if (runs.value.length === 0) return ok(undefined);
    if (!flags.includes("master")) this.#noteOdd(line, `${nodeId} has slots and is no master`);
    this.#claims.push({
      nodeId,
      address: addressOf(host, Number(port)),
      hasFailed: flags.includes("fail") || flags.includes("fail?"),
      runs: runs.value,
      line,
    });
    return ok(undefined);
  }

  end(): readonly SlotClaim[] {
    return this.#claims;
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
      const message = `slot ${slot} is being moved ${way}: its owner may not have all of its keys`;
      this.#findings.warning("openSlot", [line], `line ${line}: ${message}`);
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
