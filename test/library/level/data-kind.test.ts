// The ready store and a keyspace whose ranges move without their data.
import { expect, test } from "vitest";
import type { RequestContext } from "../../../src/index.ts";
import { World } from "../../kit/virtual/world.ts";
import { ALL, at, open } from "./stores.ts";
import { waitForDisks } from "./world.ts";

const REFUSAL = /no write to keyspace kv.*`cadastre data export kv --to FOLDER`/;

test.each([
  ["none", true],
  ["shared", true],
  ["none", false],
] as const)("with data %s it is read, and not written (mover: %s)", async (data, isMover) => {
  const store = await open();
  await store.put(at("apple"), "old");
  const world = new World();
  waitForDisks(world);
  await world.keyspace({ kind: "range", data });
  const node = await world.join("a", { dataDir: "a", mover: isMover ? store : undefined });
  await world.grant(node);
  const run = async (handler: (context: RequestContext) => Promise<unknown>) =>
    node.run(await world.claim({ key: "apple", operationId: undefined }), handler);
  const error = { reason: "INVALID", message: expect.stringMatching(REFUSAL) as unknown };
  expect(await run((one) => store.put(one, "new"))).toMatchObject({ error });
  expect(await run((one) => store.delete(one))).toMatchObject({ error });
  expect(await run((one) => store.update(one, () => ({ value: "" })))).toMatchObject({ error });
  expect(await run(async (one) => String(await store.get(one)))).toMatchObject({ value: "old" });
  const entries = [{ key: Buffer.from("pear"), value: Buffer.from("new") }];
  if (isMover) await expect(store.write({ namespace: "kv", entries })).rejects.toThrow(REFUSAL);
  expect((await store.snapshot(ALL, 1_000)).entries).toHaveLength(1);
});
