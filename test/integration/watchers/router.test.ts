/** A real router that outlives all servers. */

import { expect, test } from "vitest";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { connect } from "../../../src/library/client/grpc/process-client.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { onCleanup } from "../grpc/harness.ts";
import { keyOf, makeRanges } from "../soak/owners.ts";

const ONE = { keyspace: "map", key: keyOf(1) };
const read = { kind: "local" } as const;

test("with all servers killed a router answers old and new clients, and says how old that is", async () => {
  const cluster = await RealCluster.start();
  const [grpc = "", http = ""] = await freeAddresses(2);
  const flags = ["--listen", grpc, "--http", http, "--max-staleness", "1.5s"];
  const router = start(BINARY, ["router", ...flags, "--endpoints", cluster.endpoints.join()]);
  onCleanup(async () => {
    router.child.kill("SIGTERM");
    expect(await router.ended).toMatchObject({ code: 0 });
  });
  const [operator, warm, cold] = [connect(cluster.endpoints), connect([grpc]), connect([grpc])];
  for (const client of [operator, warm, cold]) onCleanup(() => client.close());
  const statusOf = async (url: string) => (await fetch(`http://${http}${url}`)).status;
  await makeRanges(operator, { name: "map", ranges: 3, leaseMs: 600_000 });
  await router.says("relaying");
  await until(async () => (await statusOf("/readyz")) === 200);

  const facts = { dataUuid: "0".repeat(32), addresses: ["n:1"], zone: "", labels: {}, capacity: 0 };
  const { incarnation } = await operator.ownership.register({ nodeId: "n", ...facts });
  const { descriptor } = (await operator.directory.lookup(ONE)).route;
  const [owner, { group }] = [{ nodeId: "n", incarnation }, descriptor];
  await operator.ownership.openSession({ owner, group });
  const items = [{ ...expectedOf(descriptor), ...owner }];
  await operator.ownership.grant({ group, items, onlyUnowned: true });
  // An entry that changes no range: the copy must have its revision, too.
  await operator.ownership.openSession({ owner, group });
  const { route } = await warm.directory.lookup(ONE);
  expect(route.addresses).toEqual(["n:1"]);
  await Promise.all(cluster.servers.map(({ id }) => cluster.kill(id)));

  expect((await warm.directory.lookup({ ...ONE, read })).route).toEqual(route);
  await until(async () => (await statusOf("/readyz")) === 503);
  expect(await statusOf("/livez")).toBe(200);
  expect(await statusOf("/readyz?exclude=staleness")).toBe(200);
  expect(await cold.keyspaces.listKeyspaces({})).toMatchObject({
    keyspaces: [{ leaseDurationMs: 600_000 }],
    staleness: { revisions: 0 },
  });
  const batch = await cold.directory.lookupBatch({
    keyspace: "map",
    keys: [ONE.key, ONE.key],
    read,
  });
  expect(batch.routes).toEqual([route]);
  expect(batch.staleness?.confirmedMsAgo).toBeGreaterThan(1_500);
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  expect(metrics).toContain('cadastre_router_lookups_total{source="cache"} 3\n');
  expect(metrics).toContain('cadastre_router_lookups_total{source="directory"} 1\n');
  expect(Number(/^cadastre_router_staleness_seconds (.+)$/m.exec(metrics)?.[1])).toBeGreaterThan(
    1.5,
  );
});
