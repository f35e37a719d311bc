// Maps that real systems printed, from the folder that CADASTRE_SAMPLE_MAPS names. The files belong
// to other projects and are not in this repository. Expected numbers come from the folder's index.
import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { defined } from "../../../../src/common/base/assert.ts";
import { type ImportedMap, isImportable } from "../../../../src/cli/importers/imported-map.ts";
import { tidbKey } from "../../../../src/common/keys/index.ts";
import { tokenToKey } from "../../../../src/common/keys/token.ts";
import { importDetected, kindsOf, ownerOfKey, tokenShares } from "../maps.ts";
import { CASSANDRA_KEYS } from "../oracles.ts";

function sample(name: string): ImportedMap {
  const folder = defined(process.env["CADASTRE_SAMPLE_MAPS"], "the samples' folder is named");
  return importDetected(readFileSync(path.join(folder, name)));
}

test.each([
  ["cassandra/ring-dse67-3node-32vnodes.txt", 96, 3],
  ["cassandra/ring-3node-1token-mintoken.txt", 3, 3],
  ["cassandra/ring-1node-1token.txt", 1, 1],
  ["cassandra/ring-2node-16vnodes-ports.txt", 32, 2],
  ["redis/nodes-6node-healthy-view-7000.conf", 3, 3],
  ["redis/nodes-6node-empty-host-myself.txt", 3, 3],
  ["redis/failover-views/nodes-6382.conf", 3, 3],
  ["redis/epoch-zero-views/nodes-7000.conf", 3, 3],
  ["redis/redis7-shard-id/nodes_7002.conf", 3, 3],
  ["redis/nodes-2master-uneven-no-myself-address.conf", 2, 2],
  ["redis/nodes-2master-uneven-no-trailing-newline.conf", 2, 2],
  ["redis/nodes-tls-3node-no-trailing-newline.conf", 2, 2],
  ["redis/cluster-slots-with-hostnames.txt", 3, 3],
  ["redis/cluster-shards.txt", 3, 3],
  ["tikv/show-table-regions-3.txt", 3, 1],
  ["tikv/show-table-regions-4-after-split.txt", 4, 1],
  ["tikv/show-table-regions-4-auto-random.txt", 4, 3],
  ["tikv/show-table-regions-6-record-split.txt", 6, 4],
  ["tikv/show-table-regions-7-index-split.txt", 7, 5],
  ["tikv/split-region-two-partitions-initial-2.txt", 2, 1],
  ["tikv/split-region-two-partitions-10.txt", 10, 5],
  ["tikv/split-region-three-tables-5.txt", 5, 3],
  ["tikv/pd-region-2.json", 1, 1],
  ["cockroachdb/show-ranges-users-after-partition-27.txt", 27, 5],
  ["cockroachdb/show-ranges-users-before-partition-9.txt", 9, 4],
  ["cockroachdb/show-ranges-users-split-at-7.txt", 7, 1],
  ["cockroachdb/ranges-internal-pretty-7.txt", 7, 0],
  ["cockroachdb/ranges-internal-table-and-index-13.txt", 13, 0],
  ["cockroachdb/show-ranges-partition-boxed-13.txt", 13, 2],
  ["cockroachdb/show-ranges-index-null-null-1.txt", 1, 1],
  ["cockroachdb/show-ranges-binary-and-cjk-keys-3.txt", 3, 2],
])("%s has %i ranges of %i owners", (name, ranges, owners) => {
  const map = sample(name);
  expect(kindsOf(map, "error")).toEqual([]);
  expect(isImportable(map)).toBe(true);
  expect([map.sourceRanges, map.owners.length]).toEqual([ranges, owners]);
});

test.each([
  ["cassandra/describering-6ranges-with-gaps-2dc.txt", "gap"],
  ["cassandra/dsetool-ring-dse67-3node.txt", "noRanges"],
  ["redis/nodes-gap-5462-5601.txt", "gap"],
  ["redis/nodes-hostname-partial-coverage.txt", "gap"],
  ["redis/nodes-edge-lines.txt", "duplicate"],
  ["redis/nodes-open-slots-contradictory.txt", "openSlot"],
  ["redis/nodes-ipv6-open-slots.txt", "openSlot"],
  ["redis/redis7-shard-id/nodes-unassigned-singleton.conf", "noRanges"],
  ["tikv/pd-regions-rawkv-count13-cut.json", "truncated"],
  ["cockroachdb/show-ranges-partition-gaps-6.txt", "gap"],
  ["cockroachdb/show-ranges-partition-gaps-cities-6.txt", "gap"],
  ["cockroachdb/show-range-for-row-two-answers.txt", "gap"],
  ["cockroachdb/relocate-outcome-lease-9.txt", "otherFormat"],
  ["cockroachdb/rides-truncated/1-initial-8.txt", "malformedLine"],
] as const)("%s is refused: %s", (name, kind) => {
  expect(kindsOf(sample(name), "error")).toContain(kind);
});

test("a real ring gives each node its share, and each key the node that Cassandra named", () => {
  const shares = tokenShares(sample("cassandra/ring-dse67-3node-32vnodes.txt"));
  expect(Object.values(shares)).toEqual(["31.91", "35.36", "32.73"]);
  const ring = sample("cassandra/ring-2node-16vnodes-ports.txt");
  for (const [, token, , owner] of CASSANDRA_KEYS) {
    expect(ownerOfKey(ring, tokenToKey(BigInt(token)))).toBe(owner);
  }
});

test("real TiDB boundaries become raw keys, and RawKV boundaries stay as they are", () => {
  const table = sample("tikv/show-table-regions-6-record-split.txt");
  const ownerOf = (text: string): string | undefined =>
    ownerOfKey(table, defined(tidbKey(text), "the text is a TiDB key"));
  expect(["t_43_r_5", "t_43_r_50000", "t_43_r_100000"].map((row) => ownerOf(row))).toEqual([
    "store-7",
    "store-9",
    "store-8",
  ]);
  const messages = (name: string): string => JSON.stringify(sample(name).findings);
  expect(messages("tikv/pd-region-2.json")).toMatch(/starts at t_29_ .*ends at t_31_ /);
  expect(messages("tikv/pd-regions-rawkv-count13-cut.json")).toContain("starts at usertable:user");
});
