// The option `--shard` of `keyspace create`. Only the cluster knows which shards it has and whether
// they are enabled, so this checks no more than the number's bounds.
import { Option } from "commander";
import { SHARDS_MAX } from "../../wire/limits.ts";
import { parseWholeNumber } from "../arguments.ts";

export function shardOption(): Option {
  return new Option(
    "--shard <group>",
    "metadata shard that holds it (default: the enabled one with the fewest keyspaces)",
  ).argParser((text) => parseWholeNumber(text, { min: 1, max: SHARDS_MAX, what: "a shard" }));
}
