// Caches before whole servers, whose map is changed in every way there is: what a watch has built,
// and what refreshes have, must be what the directory answers.
import { expect, test } from "vitest";
import { Prng } from "../../../../src/common/base/prng.ts";
import { asCoordinationError } from "../../../../src/library/client/errors.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { type Client, ok } from "../../../../src/library/client/index.ts";
import type { Owner } from "../../../../src/common/wire/api.ts";
import { clusterWith, grantOf, register } from "../../../kit/virtual/calls.ts";
import { VirtualClients } from "../../../kit/virtual/clients.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { grantItem } from "../../../kit/values.ts";

const keyspace = "demo";
const KEYS = Array.from({ length: 12 }, (_, at) => Uint8Array.of(97 + at));

/** Nobody renews, so leases end, too, with a successor or without. */
async function changeSomething(
  { directory, ownership }: Client,
  to: Owner,
  prng: Prng,
): Promise<unknown> {
  const key = prng.pick(KEYS);
  const { descriptor } = (await directory.lookup({ keyspace, key })).route;
  const { route: next } = await directory.lookup({ keyspace, key: descriptor.span.endKey ?? key });
  const [range, right] = [expectedOf(descriptor), expectedOf(next.descriptor)];
  const atOnce = { group: SHARD, atOnce: true };
  const grant = grantOf([grantItem(descriptor, to)]);
  await ownership.openSession({ owner: to, group: SHARD });
  return prng.pick<() => Promise<unknown>>([
    () => ownership.grant(grant),
    () => ownership.grant(grant),
    () => ownership.grant({ ...grant, nowWhy: "a test" }),
    () => ownership.release({ owner: descriptor.owner ?? to, group: SHARD, ranges: [descriptor] }),
    () => ownership.splitRange({ ...atOnce, range, splitKey: key }),
    () => ownership.mergeRanges({ ...atOnce, left: range, right }),
  ])();
}

test.each([1, 2])(
  "after every change a cache has the directory's routes (seed %i)",
  async (seed) => {
    const cluster = await clusterWith(["d", "h"]);
    const clients = new VirtualClients(cluster);
    const [operator, prng] = [clients.client("operator"), Prng.fromSeed(seed)];
    const leader = await cluster.leader(SHARD);
    const owners = [await register(cluster, leader, "n1"), await register(cluster, leader, "n2")];
    const watching = await cluster.result(clients.client("w").routes({ keyspace }));
    const onDemand = { keyspace, watch: false, refreshEveryMs: 80 };
    const polling = await cluster.result(clients.client("p").routes(onDemand));
    const uses = KEYS.map((key) => polling.withOwner(key, () => Promise.resolve(ok(0))));
    await cluster.result(Promise.allSettled(uses));
    const present = async () => {
      const answer = await cluster.result(operator.directory.lookupBatch({ keyspace, keys: KEYS }));
      return answer.routeOfKey.map((at) => answer.routes[at]);
    };
    for (let step = 0; step < 80; step++) {
      await cluster.result(
        changeSomething(operator, prng.pick(owners), prng).catch(asCoordinationError),
      );
      const before = await present();
      await cluster.clock.advance(300);
      const cached = [watching, polling].map((cache) => KEYS.map((key) => cache.peek(key)));
      // A lease has ended meanwhile; the next step sees to that.
      if (JSON.stringify(await present()) !== JSON.stringify(before)) continue;
      const told = before.map((route) => [route?.descriptor, route?.addresses]);
      for (const routes of cached) {
        expect(routes.map((route) => [route?.descriptor, route?.addresses])).toEqual(told);
      }
    }
  },
);
