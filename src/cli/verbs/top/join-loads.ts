// The load of a keyspace, from the answers of the shards that hold its spans.
// A node reports its whole load to each shard, so the nodes and the forecast are not added up.
import { defined } from "../../../common/base/assert.ts";
import { bytesToHex } from "../../../common/base/bytes.ts";
import type { GetLoadAnswer } from "../../../common/wire/api.ts";

export function joinLoads(parts: readonly GetLoadAnswer[], limit: number): GetLoadAnswer {
  const top = <T>(all: readonly T[], rateOf: (one: T) => number): T[] =>
    all.toSorted((a, b) => rateOf(b) - rateOf(a)).slice(0, limit);
  const tenants = new Map<string, GetLoadAnswer["tenants"][number]>();
  for (const { prefix, requestsPerSecond } of parts.flatMap((part) => part.tenants)) {
    const before = tenants.get(bytesToHex(prefix))?.requestsPerSecond ?? 0;
    tenants.set(bytesToHex(prefix), { prefix, requestsPerSecond: before + requestsPerSecond });
  }
  const nodes = new Map(parts.flatMap((part) => part.nodes).map((node) => [node.nodeId, node]));
  const ranges = parts.flatMap((part) => part.ranges);
  const keys = parts.flatMap((part) => part.keys);
  return {
    ...defined(parts[0], "a keyspace has a span"),
    isWarm: parts.every((part) => part.isWarm),
    requestsPerSecond: parts.reduce((sum, part) => sum + part.requestsPerSecond, 0),
    ranges: top(ranges, ({ rates }) => rates.requests),
    keys: top(keys, (one) => one.requestsPerSecond),
    tenants: top([...tenants.values()], (one) => one.requestsPerSecond),
    nodes: [...nodes.values()],
  };
}
