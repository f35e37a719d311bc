/**
 * An event of the ownership history in a few words, for the CLI and the console.
 */

interface Change {
  readonly cause: string;
  readonly previousOwner?: { readonly nodeId: string } | undefined;
  readonly fromRangeIds: readonly string[];
  readonly toRangeIds: readonly string[];
}

export function changeText({ cause, previousOwner, fromRangeIds, toRangeIds }: Change): string {
  const node = previousOwner?.nodeId;
  const [from, to] = [fromRangeIds.join(" and "), toRangeIds.join(" and ")];
  const texts = new Map([
    ["keyspaceCreated", "keyspace created"],
    ["rangesDefined", "ranges defined"],
    ["grantedNow", `taken at once from ${node}`],
    ["reOnboarded", "re-onboarded"],
    ["released", `released by ${node}`],
    ["untrusted", `given up by ${node}, which lacks the data`],
    ["expired", `lease of ${node} expired`],
    ["restarted", `${node} restarted`],
    ["split", `split into ${to}`],
    ["merged", `merged from ${from}`],
    ["restored", "cluster restored"],
    ["epochReported", "a node reported a later epoch"],
  ]);
  return texts.get(cause) ?? cause;
}
