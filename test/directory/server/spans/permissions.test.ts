/** An identity that is limited to keyspaces keeps its rights, and gains none, after splits. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Client } from "../../../../src/library/client/client.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { guardedServices } from "../../../../src/directory/server/transport/auth/guarded-services.ts";
import type { Security } from "../../../../src/directory/server/transport/auth/security.ts";
import {
  type CallContext,
  methodOf,
  type Unary,
} from "../../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../../src/common/wire/methods.ts";
import { clusterWith, join } from "../../../kit/virtual/calls.ts";
import { clientOf } from "../../../kit/virtual/clients.ts";
import { SHARD, type VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { grantOf, keyspace, scanned, splittable } from "./world.ts";

const SILENT = { logger: { info() {} }, recordDenial() {} } as unknown as Security;

function operatorOf(cluster: VirtualCluster, name: string): Client {
  const guarded = guardedServices(cluster.core(there(cluster.ids[0])).services, SILENT);
  const caller = { identity: { role: "operator", name, keyspaces: [name] }, remote: "" } as const;
  const services: typeof guarded = byMethod((named) => {
    const method: Unary<unknown, unknown> = methodOf(guarded, named);
    return (request: unknown, context: CallContext) => method(request, { ...context, caller });
  });
  const channels = (address: string) => ({ address, services, close: () => {} });
  return clientOf(cluster.clock, ["server-1:1"], channels, { clientId: name });
}

test("calls on moved ranges pass for their keyspace's operator, and for no other", async () => {
  const { at, cluster, run, split } = await splittable();
  const stale = await run(at("g"));
  await run(split("e", "g"));
  const moved = await run(at("h"));
  const { rangeId } = moved;
  const cut = { group: SHARD, range: expectedOf(moved), splitKey: utf8ToBytes("x") };
  const calls: ((client: Client) => Promise<unknown>)[] = [
    ({ ownership }) => ownership.grant(grantOf([stale])),
    ({ ownership }) => ownership.splitRange({ ...cut, atOnce: true }),
    async ({ ownership }) => ownership.grant(grantOf([await at("x")], "n2")),
    ({ ownership }) => ownership.explainRange({ rangeId }),
    ({ directory }) => directory.getRange({ rangeId }),
    ({ directory }) => directory.getHistory({ rangeId }),
    ({ directory }) => directory.listRanges({ keyspace }),
    (client) => client.watch({ keyspace })[Symbol.asyncIterator]().next(),
  ];
  const [own, other] = [operatorOf(cluster, keyspace), operatorOf(cluster, "other")];
  for (const call of calls) {
    await expect(run(call(other))).rejects.toMatchObject({ reason: "DENIED" });
    await run(call(own));
  }
  const { events } = await run(own.directory.getHistory({ rangeId: stale.rangeId }));
  expect(events.at(-1)).toMatchObject({ cause: "granted", actor: "operator/demo" });
});

test("a grant whose range cannot be checked leaves the others of its batch alone", async () => {
  const keys = Array.from({ length: 39 }, (_, at) => `k${100 + at}`);
  const cluster = await clusterWith(keys);
  await join(cluster, await cluster.leader(SHARD), "n1");
  const client = operatorOf(cluster, keyspace);
  const ranges = await cluster.result(scanned(client));
  await cluster.result(client.newRequestId(SHARD));
  const calls = ranges.map((range, at) => {
    const expected = at === 30 ? { ...range, descriptorRevision: 9_999 as never } : range;
    const { group, items } = grantOf([expected]);
    return client.ownership.grant({ group, items, onlyUnowned: true }, { deadlineMs: 1_000 });
  });
  const ends = await cluster.result(Promise.allSettled(calls));
  expect(ends.flatMap(({ status }, at) => (status === "rejected" ? [at] : []))).toEqual([30]);
});

test("a range id that a split shard has yet to make does not pass as one that is gone", async () => {
  const { at, cluster, run, split } = await splittable();
  await run(split("g"));
  const guessed = {
    ...(await run(at("a"))),
    rangeId: "1.9999.0",
    descriptorRevision: 9_999 as never,
  };
  const granting = operatorOf(cluster, "other").ownership.grant(grantOf([guessed]), {
    deadlineMs: 1_000,
  });
  await expect(run(granting)).rejects.not.toMatchObject({ reason: "NOT_FOUND" });
});

test("the shard map shows an identity only the split keys of its own keyspaces", async () => {
  const { cluster, run, split } = await splittable();
  await run(split("g"));
  const mapFor = (name: string) =>
    run(operatorOf(cluster, name).watchShardMap()[Symbol.asyncIterator]().next());
  expect((await mapFor(keyspace)).value).toMatchObject({ keyspaces: [{ name: keyspace }] });
  expect((await mapFor("other")).value).toMatchObject({ keyspaces: [] });
});
