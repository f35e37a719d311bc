// A keyspace's number of replicas changes while its nodes run and take writes.
import { expect, test, vi } from "vitest";
import type { KeyspaceRecord, UpdateKeyspaceRequest } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { MoverWorld } from "./world.ts";

type Change = Pick<UpdateKeyspaceRequest, "replicas" | "minInSync">;

async function update({ cadastre }: MoverWorld, change: Change): Promise<KeyspaceRecord> {
  return (await cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", ...change })).keyspace;
}

function holders(world: MoverWorld): string[] {
  return [...world.stores.keys()].filter((id) => Object.keys(world.contents(id)).length > 0);
}

test.each(["manual", "auto"] as const)(
  "a %s keyspace goes from one copy to three, to one and to two without losing a write",
  async (placement) => {
    const world = await MoverWorld.start("abc", { splitAt: ["m"] });
    await world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", placement });
    const load = world.load(["apple", "pear"], 200);
    expect(await update(world, { replicas: 3 })).toMatchObject({ replicas: 3 });
    await world.inSync(3);
    await update(world, { minInSync: 2 });
    await world.kill("a");
    await world.pass(8_000);
    await world.start("a");
    await world.inSync(3);
    await expect(update(world, { replicas: 1 })).rejects.toThrow("fewer replicas than min_in_sync");
    expect((await update(world, { replicas: 1, minInSync: 1 })).replicas).toBeUndefined();
    await world.inSync(1);
    await world.until(() => holders(world).filter((id) => world.contents(id)["pear"]).length === 1);
    await update(world, { replicas: 2, minInSync: 1 });
    await world.inSync(2);
    await load.stop();
    expect(await world.findings(true)).toEqual([]);
  },
);

test("the copy on a node that is down goes first, and the minimum keeps the working ones", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 2 });
  await world.append("apple", "1");
  await world.kill("b");
  await update(world, { replicas: 2 });
  await world.inSync(2);
  expect(await world.members()).toBe("ac");
  expect(await world.append("apple", "2")).toBe("12");
});

test("the copies that remain are spread over the nodes", async () => {
  const world = await MoverWorld.start("abc", { replicas: 3, splitAt: ["c", "f", "m"] });
  await update(world, { replicas: 2 });
  await world.inSync(2);
  const members = await Promise.all(["a", "c", "f", "m"].map((key) => world.members(key)));
  expect(members.toSorted((a, b) => (a < b ? -1 : 1))).toEqual(["ab", "ab", "ac", "ac"]);
});

test("an owner that was rolled back loses no write to a lower number of replicas", async () => {
  const world = await MoverWorld.start("ab", { replicas: 2 });
  await world.append("apple", "1");
  const image = world.imageOf("a");
  await world.append("apple", "2");
  await world.kill("a");
  world.fault = () => Promise.reject(new Error("cut"));
  await world.startFrom("a", image);
  await update(world, { replicas: 1 });
  await world.pass(5_000);
  world.fault = () => undefined;
  await world.inSync(1);
  expect((await world.read("apple")).value).toBe("12");
});

test("a running node refuses a write across ranges only while the keyspace has replicas", async () => {
  const world = await MoverWorld.start("a", { splitAt: ["m"] });
  const writeBoth = async (): Promise<string> => {
    const claimOf = async (key: string) => ({
      keyspace: "kv",
      key,
      epoch: (await world.rangeOf(key)).epoch,
    });
    const claims = [await claimOf("apple"), await claimOf("pear")] as const;
    const ran = await world.node("a").runAll(claims, (all) => world.write("a", all, "x"));
    return ran.ok ? "written" : ran.error.reason;
  };
  for (const [replicas, outcome] of [
    [2, "INVALID"],
    [1, "written"],
  ] as const) {
    await update(world, { replicas, minInSync: 1 });
    await world.pass(1_500);
    expect(await writeBoth()).toBe(outcome);
  }
});

test("ensureKeyspace refuses another number until an update, and then only warns", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const world = await MoverWorld.start("abc", { replicas: 3, minInSync: 2 });
  const ensure = (replicas: number, minInSync: number) =>
    world.cadastre.ensureKeyspace("kv", { replicas, minInSync });
  await update(world, { replicas: 3 });
  await expect(ensure(2, 2)).rejects.toThrow("exists with replicas 3, not 2");
  await update(world, { replicas: 2, minInSync: 1 });
  await expect(ensure(3, 2)).rejects.toThrow("exists with minInSync 1");
  await update(world, { replicas: 1 });
  expect(await ensure(3, 2)).toMatchObject({ replicasUpdated: true });
  expect(String(there(warn.mock.calls[0])[0])).toContain("did not apply replicas 3");
  warn.mockRestore();
});

test("only local data with exclusive leases can get replicas", async () => {
  const world = new MoverWorld();
  await world.keyspace({ data: "shared" });
  await expect(update(world, { replicas: 2 })).rejects.toThrow("need local data");
});
