/**
 * Maps of Cassandra and Redis through the binary and a real server: keys are routed to the nodes
 * that those systems named themselves.
 */

import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { positionOf } from "../../../src/common/keys/index.ts";
import { fixture } from "../../cli/importers/maps.ts";
import { CASSANDRA_KEYS, cassandraRing, REDIS_KEYS } from "../../cli/importers/oracles.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";

const cluster = await RealCluster.start(1);

function cadastre(line: string, input = ""): unknown {
  const argv = [BINARY, ...line.split(" "), "-o", "json", "--endpoints", cluster.endpoints.join()];
  const run = spawnSync(process.execPath, argv, { input, encoding: "utf8", timeout: 30_000 });
  expect(run.stdout, run.stderr).not.toBe("");
  return JSON.parse(run.stdout);
}

test("route agrees with Cassandra's token() and getendpoints", () => {
  const names = "--as 127.0.0.1:7000=7000 --as 127.0.0.1:8000=8000";
  cadastre(`import - --format cassandra-ring --keyspace ring ${names} --apply`, cassandraRing());
  // A key of each node, the first beyond the last token. test/cli has all ten, without processes.
  for (const [id, token, , address] of CASSANDRA_KEYS.slice(2, 4)) {
    const cqlInt = id.toString(16).padStart(8, "0");
    expect(cadastre(`route hex:${cqlInt} --keyspace ring`)).toMatchObject({
      position: { token },
      intendedNodeId: address.slice(-4),
    });
  }
});

test("route and the client library agree with the nodes of Redis that served the keys", async () => {
  const nodes = fixture("redis/recorded-nodes.txt");
  const idOf = (address: string): string => new RegExp(`(\\w+) ${address}@`).exec(nodes)?.[1] ?? "";
  cadastre("import - --format redis-cluster --keyspace slots --apply", nodes);
  const oneOfEachNode = new Map(REDIS_KEYS.map((one) => [one.address, one]));
  expect(oneOfEachNode.size).toBe(3);
  for (const { key, slot, address } of oneOfEachNode.values()) {
    expect(cadastre(`route hex:${bytesToHex(key)} --keyspace slots`)).toMatchObject({
      position: { token: String(slot) },
      intendedNodeId: idOf(address),
    });
  }
  const client = realClient(cluster.endpoints, "oracles");
  try {
    for (const { key, address } of REDIS_KEYS) {
      const position = positionOf("crc16-redis", key);
      const { route } = await client.directory.lookup({
        keyspace: "slots",
        key: position,
        isPosition: true,
      });
      expect(route.intendedNodeId).toBe(idOf(address));
    }
  } finally {
    client.close();
  }
});
