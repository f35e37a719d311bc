/**
 * The reply to CLUSTER SLOTS. Each entry is `first last`, then `host port id metadata...` for the
 * master and for each replica. The words are read backwards from each node id, because the raw mode
 * prints nothing for an unknown host or for empty metadata.
 */

import type { FindingList } from "../findings.ts";
import { addressOf, isNodeId, type SlotClaim } from "./claim.ts";
import { numberOf, type Word } from "./reply-words.ts";

/** Far more than a node's metadata and the start of the next node. */
const WORDS_PER_NODE_MAX = 64;
/** In the numbered mode the master is an entry's third item, after the two slots. */
const MASTER_POSITION = 3;

export function* slotsClaims(words: Iterable<Word>, findings: FindingList): Generator<SlotClaim> {
  let before: Word[] = [];
  for (const word of words) {
    if (!isNodeId(word.text) && before.length < WORDS_PER_NODE_MAX) {
      before.push(word);
      continue;
    }
    const node = isNodeId(word.text) ? readNode(word.text, before) : undefined;
    if (node === undefined) {
      const { line } = before.find((one) => numberOf(one) !== undefined) ?? word;
      const message = "expected two slots and then the host, port and id of their master";
      findings.error("malformedLine", [line], `line ${line}: ${message}`);
    } else if (node !== "replica") yield node;
    before = [];
  }
  const { line } = before.find((word) => numberOf(word) !== undefined) ?? {};
  if (line !== undefined) {
    findings.error("truncated", [line], `line ${line}: the text ends before this node's id`);
  }
}

/** `before` holds the words since the previous node's id. Undefined if they make no sense. */
function readNode(nodeId: string, before: readonly Word[]): SlotClaim | "replica" | undefined {
  const port = numberOf(before.at(-1));
  if (port === undefined) return undefined;
  const host = numberOf(before.at(-2)) === undefined ? before.at(-2) : undefined;
  const rest = before.slice(0, host === undefined ? -1 : -2);
  const numberCount = rest.filter((word) => numberOf(word) !== undefined).length;
  if (numberCount === 0) return "replica";
  const [first, last] = [numberOf(rest.at(-2)), numberOf(rest.at(-1))];
  if (numberCount !== 2 || first === undefined || last === undefined) return undefined;
  if ((host?.position ?? MASTER_POSITION) !== MASTER_POSITION) return undefined;
  const address = addressOf(host?.text ?? "", port);
  return {
    nodeId,
    address,
    hasFailed: false,
    runs: [{ first, last }],
    line: rest.at(-2)?.line ?? 0,
  };
}
