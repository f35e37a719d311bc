// The reference client over a route cache. What follows each signal, case by case, is in
// test/library/client/routing/signal-table.test.ts; here: that it does so, with all that a node
// must get.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { failed, ok } from "../../../src/common/base/result.ts";
import type { Signal } from "../../../src/library/client/index.ts";
import { DemoClient, type NodeStub } from "../../../src/cli/demo/client.ts";
import { type Reason, REASON_NAMES } from "../../../src/common/wire/errors.ts";
import { MOVED, RoutingBench, said } from "../../library/client/routing/routing-bench.ts";
import { record } from "../../library/client/support.ts";

const KEY = utf8ToBytes("a");

/** The range has gone from n1 to n2 unseen; the first write gets the signal. */
async function staleClient(signal: Signal) {
  const world = new RoutingBench();
  const routes = await world.warm();
  world.commit(MOVED);
  const puts: string[] = [];
  const at = (address: string): NodeStub => ({
    get: () => Promise.resolve(ok(undefined)),
    put: ({ epoch, nodeId }, { operation }) => {
      puts.push(`${address} ${nodeId}@${epoch} #${operation.sequence}`);
      return Promise.resolve(puts.length === 1 ? failed(signal) : ok({ epoch, replayed: false }));
    },
  });
  return { world, puts, client: new DemoClient({ routes, nodes: { at }, clientId: "c1" }) };
}

const [OLD, NEW] = ["n1:1 n1@10 #1", "n2:1 n2@11 #1"];
/** The second attempt, and how often the directory is asked before it. */
const PRESCRIBED: Partial<Record<Reason, readonly [string, number]>> = {
  NOT_OWNER: [NEW, 0],
  STALE_EPOCH: [NEW, 1],
  TRANSIENT: [OLD, 0],
  OVERLOADED: [OLD, 0],
  LOST_AUTHORITY: [NEW, 1],
  UNCERTAIN: [OLD, 0],
  UNTRUSTED: [NEW, 1],
  WRONG_NODE: [NEW, 1],
  WRONG_GROUP: [NEW, 1],
  UNOWNED: [NEW, 1],
};

test.each(REASON_NAMES)("after %s it does what is prescribed, and nothing else", async (reason) => {
  const { client, puts, world } = await staleClient(
    said(reason, { descriptors: [record(MOVED).descriptor] }),
  );
  await world.run(client.put(KEY, KEY).catch(() => undefined));
  expect([...puts, world.lookups.length]).toEqual([OLD, ...(PRESCRIBED[reason] ?? [0])]);
});

test("a write does not overtake the repeat of the one before", async () => {
  const { client, puts, world } = await staleClient(said("UNCERTAIN"));
  await world.run(Promise.all([client.put(KEY, KEY), client.put(KEY, KEY)]));
  expect(puts).toEqual([OLD, OLD, "n1:1 n1@10 #2"]);
});
