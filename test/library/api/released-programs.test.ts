// What programs written against 0.2.0 may do, beyond what the types of that release show.
import { expect, test } from "vitest";
import { connect, ok } from "../../../src/index.ts";
import { latch } from "../../kit/virtual/time.ts";
import { World } from "../../kit/virtual/world.ts";

test("a program may attach its own signal to a context, and its own token to a range", async () => {
  const { node, world } = await World.withNode();
  const own = { signal: "mine", fenceToken: 7 };
  expect({ ...Object.assign(node.ranges()[0] ?? {}, own) }).toMatchObject(own);
  const result = await node.run(await world.claim(), (context) => {
    Object.assign(context, { signal: "mine" });
    return context.signal;
  });
  expect(result).toEqual(ok("mine"));
});

test("a node that only listens for events may give port 0", async () => {
  const { node } = await World.withNode({ address: "127.0.0.1:0" });
  expect(node.ranges()).toHaveLength(1);
});

test("an endpoint may name its gRPC resolver", async () => {
  const cadastre = connect(["dns:localhost:7400", "ipv4:127.0.0.1:7400", "ipv6:[::1]:7400"]);
  await expect(cadastre.close()).resolves.toBeUndefined();
});

test.each(["run", "http"])("maxInFlight counts each key of one operation id: %s", async (way) => {
  const { node, world } = await World.withNode({ maxInFlight: 2 });
  const [kv, slow] = [await world.cadastre.routes("kv"), latch()];
  let runs = 0;
  const handler = () => (runs++, slow.opened.then(() => ({})));
  node.http(handler);
  const options = { operationId: "order-7", method: "PUT" };
  const calls = ["a", "b", "c", "d"].map((key) =>
    way === "http"
      ? kv.fetch(key, options)
      : kv.withOwner(key, ({ claim }) => node.run(claim, handler), options),
  );
  await world.pass(2_000);
  const together = runs;
  slow.open();
  await Promise.all(calls);
  expect([together, runs]).toEqual([2, 4]);
});
