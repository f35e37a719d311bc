// Numbers that an integer field cannot hold are named by field and value, and are never sent.
import { expect, onTestFinished, test } from "vitest";
import type { GroupId, Revision, ServerId } from "../../../src/common/base/brands.ts";
import { EMPTY_BYTES } from "../../../src/common/base/bytes.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { encodeExactly } from "../../../src/common/wire/exact-request.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";

test.each([0.5, -1, Number.NaN, Infinity, 2 ** 53])("a join with capacity %d", async (capacity) => {
  const cluster = createTestCluster();
  onTestFinished(() => cluster.close());
  const node = { id: "a", address: "a:1", dataDir: "a", capacity, wait: true };
  await expect(cluster.connect().join({ ...node, keyspaces: "all" })).rejects.toThrow(
    `capacity is ${capacity}, must be a whole number from 0 to 2^53 - 1`,
  );
});

test("an item of a list is named by its place, and the next request is not blamed", () => {
  const row = METHODS.keyspaces.moveShard;
  const bad = { group: 1 as GroupId, serverIds: [1, 2.5] as ServerId[] };
  const message = "server_ids[1] is 2.5, must be a whole number from 1 to 4294967294";
  expect(encodeExactly(row, bad)).toMatchObject({ error: { reason: "INVALID", message } });
  row.encodeRequest(bad);
  expect(encodeExactly(row, { ...bad, serverIds: [] }).ok).toBe(true);
});

test.each([
  [{ kind: "local", maxStalenessMs: 0 }, "read.max_staleness_ms is 0,"],
  [{ kind: "local", maxStalenessMs: Number.NaN }, "read.max_staleness_ms is NaN,"],
  [{ kind: "atLeast", revision: -3 as Revision }, "read.at_least_revision is -3,"],
] as const)("a lookup over gRPC with %j needs no connection to fail", async (read, text) => {
  const channel = grpcChannel("127.0.0.1:1", { gathersLookups: true });
  channel.close();
  const request = { keyspace: "k", key: EMPTY_BYTES, read };
  const result = await channel.services.directory.lookup(request, { timeoutMs: 1_000 });
  expect(result.ok || result.error.message).toContain(text);
});
