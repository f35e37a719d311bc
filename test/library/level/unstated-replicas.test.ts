// The ready store in a keyspace that was created without `replicas`.
import { expect, test } from "vitest";
import { LevelWorld } from "./world.ts";

test.each([1, 3])("it takes no write until an update states %i replicas", async (replicas) => {
  const world = await LevelWorld.start("a", { replicas: undefined });
  await expect(world.put("apple", "red")).rejects.toThrow(
    /without the option replicas.*`cadastre keyspace update kv --replicas 3`/,
  );
  expect(await world.contents("a")).toEqual({});
  await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", replicas });
  await world.pass(5_000);
  await world.put("apple", "red");
  expect(await world.contents("a")).toEqual({ apple: "red" });
});
