// Where Cassandra and Redis said that keys belong (test/fixtures/maps/SOURCES.md).
import type { Bytes } from "../../../src/common/base/bytes.ts";
import { fixture } from "./maps.ts";

// Facts: [key, its Murmur3 token, the ring's next token, the node that owned the key], as three
// listings of one cluster of two nodes on one address gave them.
export const CASSANDRA_KEYS = [
  [1, "-4069959284402364209", "-3838100728625535792", "127.0.0.1:7000"],
  [2, "-3248873570005575792", "-2993724081134374036", "127.0.0.1:7000"],
  [3, "9010454139840013625", "-8782219492892387546", "127.0.0.1:7000"],
  [4, "-2729420104000364805", "-2193895410473243752", "127.0.0.1:8000"],
  [5, "-7509452495886106294", "-7149455155260244352", "127.0.0.1:8000"],
  [6, "2705480034054113608", "3165239676399493005", "127.0.0.1:7000"],
  [7, "1634052884888577606", "1948870471423419075", "127.0.0.1:8000"],
  [8, "-3799847372828181882", "-2993724081134374036", "127.0.0.1:7000"],
  [9, "3728482343045213994", "3825934800936405104", "127.0.0.1:8000"],
  [10, "-6715243485458697746", "-6025439739552686341", "127.0.0.1:7000"],
] as const;

/** A ring of those next tokens. */
export function cassandraRing(): string {
  const ownerOfToken = new Map(
    CASSANDRA_KEYS.map(([, , token, owner]) => [token as string, owner]),
  );
  const tokens = [...ownerOfToken.keys()].toSorted((a, b) => (BigInt(a) < BigInt(b) ? -1 : 1));
  const row = (token: string): string =>
    `${ownerOfToken.get(token)}  rack1       Up     Normal  99.5 KiB        50.00%     ${token}`;
  const table = ["Datacenter: dc", "==========", ` ${tokens.at(-1)}`, ...tokens.map(row), ""];
  return table.join("\r\n");
}

export const REDIS_KEYS: readonly { key: Bytes; slot: bigint; address: string }[] = fixture(
  "redis/recorded-keys.txt",
)
  .trimEnd()
  .split("\n")
  .map((line) => {
    const [slot = "", address = "", hex = ""] = line.split(" ");
    return { key: Buffer.from(hex, "hex"), slot: BigInt(slot), address };
  });
