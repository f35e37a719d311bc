// `cadastre balancer spread` against a cluster in memory.
import { expect, test } from "vitest";
import { failureOf } from "../placement/operator.ts";
import { Movers } from "./movers.ts";

const SPREAD = "balancer spread --keyspace kv --span d..p";

async function cluster(options: string): Promise<Movers> {
  const movers = new Movers();
  await movers.start("a", "b", "c");
  await movers.operator.must(`keyspace create kv --placement auto ${options}`);
  await movers.operator.wait(20_000);
  await movers.operator.must("balancer pause --for 1h");
  return movers;
}

test.each(["--data none", "--data local", "--data local --replicas 3"])(
  "with %s, the span's parts go to the nodes in turn, and a second run changes nothing",
  async (options) => {
    const movers = await cluster(options);
    const { operator } = movers;
    const owners = (keys: string): string =>
      keys
        .split("")
        .flatMap((key) => movers.admitting(key))
        .join("");
    const outside = owners("cp");
    const line = `${SPREAD} --at f,e,g,h,i,j,k,l,m,n,o --to b,c,a`;
    expect(await operator.must(line)).toBe("Dealt 12 ranges to 3 nodes.\n");
    await operator.wait(30_000);
    expect([owners("defghijklmno"), owners("cp")]).toEqual(["bca".repeat(4), outside]);
    const before = await operator.ranges("kv");
    await operator.must(line);
    expect(await operator.ranges("kv")).toEqual(before);
  },
  60_000,
);

test("a key outside the span, or an unknown node, is refused before any split", async () => {
  const { operator } = await cluster("--data none");
  expect(failureOf(await operator.run(`${SPREAD} --at e,p --to a`), 2)).toContain('"p" is outside');
  expect((await operator.run(`${SPREAD} --at e --to a,nobody`)).stderr).toContain("nobody");
  expect(await operator.ranges("kv")).toHaveLength(1);
});
