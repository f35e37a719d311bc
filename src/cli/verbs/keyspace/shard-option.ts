// The option `--shard` of `keyspace create`. Only the cluster knows which shards it has and whether
// they are enabled, so this checks no more than the number's bounds.
import { Option } from "commander";
import { parseWholeNumber } from "../../flags/arguments.ts";

export function shardOption(): Option {
  return new Option(
    "--shard <group>",
    "metadata shard that holds it (default: the enabled one with the fewest keyspaces)",
  ).argParser((text) => parseWholeNumber(text, { min: 1, max: 2 ** 32 - 2, what: "a shard" }));
}
