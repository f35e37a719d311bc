import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Cost, isLess, Ranking } from "../../../src/directory/balancer/view/ranking.ts";
import { TUNING } from "../../../src/directory/balancer/tuning.ts";
import { there } from "../../kit/there.ts";
import { Model } from "./model.ts";

const cost = fc.option(fc.tuple(fc.nat(2), fc.nat(2)), { nil: undefined });
const nodeIds = (length: number) => Array.from({ length }, (_, at) => String(at));

test("after any changes, the best node is the first of the cheapest", async () => {
  const changes = fc.array(fc.tuple(fc.nat(25), cost));
  await fc.assert(
    fc.property(fc.array(cost, { maxLength: 20 }), changes, (first, later) => {
      const costs: (Cost | undefined)[] = [...first];
      const nodes = [...new Model(...nodeIds(first.length)).nodes.values()];
      const ranking = new Ranking(nodes, ({ nodeId }) => costs[Number(nodeId)]);
      for (const [changed, value] of later) {
        costs[changed] = value;
        ranking.update(String(changed));
        const present = costs.slice(0, nodes.length);
        const isBest = (own?: Cost) => own && !present.some((other) => other && isLess(other, own));
        expect(ranking.best).toBe(nodes[present.findIndex((own) => isBest(own) === true)]);
      }
    }),
  );
});

test("a large cluster balances more ranges at a time", () => {
  const model = new Model(...nodeIds(150));
  const keyspace = model.keyspace("k", 600);
  model.settle();
  for (const nodeId of nodeIds(300)) model.node(nodeId);
  expect(model.step()).toHaveLength(300 / TUNING.nodesPerBalanceMove);
  model.settle();
  expect(there(model.counts(keyspace)["299"])).toBe(2);
});
