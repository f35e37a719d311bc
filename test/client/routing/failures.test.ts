// Route cache failures that must neither spread to other operations nor hide their cause.
import { expect, test } from "vitest";
import { World } from "./world.ts";

test("a key that is no token of a keyspace with given tokens fails alone", async () => {
  const world = new World();
  world.hashFunction = "given";
  const cache = await world.open();
  const both = Promise.all([world.begin(cache, "abc"), world.begin(cache, "abcdefgh")]);
  expect(await world.run(both)).toMatchObject([{ reason: "INVALID" }, { value: "n1" }]);
  expect(world.lookups.flatMap(({ keys }) => keys)).toHaveLength(1);
});
