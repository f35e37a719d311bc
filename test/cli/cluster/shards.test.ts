// The verbs of shards and moves on whole servers in virtual time, with nodes that hold data.
import { expect, test } from "vitest";
import { keyText } from "../../../src/cli/render/keys.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type Claim, failed, type RequestContext } from "../../../src/index.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { Stage } from "../../docs/commands/stage.ts";
import { pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";

const LEASE_MS = 10_000;

/** Starts the nodes "a" and "b", and grants all of the keyspace "kv" to "a". */
async function keyValues(stage: Stage) {
  const { placed } = stage;
  const stores = new Map(["a", "b"].map((id) => [id, new MemoryStore()]));
  for (const [id, mover] of stores) await placed.join(id, { mover });
  await stage.must("grant --keyspace kv --all --to a");
  const routes = await placed.run(placed.cadastre.routes("kv"));
  /** Writes the value if there is one, and returns what the key's owner has. */
  return async (key: string, value?: string): Promise<string> => {
    const send = async ({ claim, nodeId }: { claim: Claim; nodeId: string }) => {
      const store = there(stores.get(nodeId));
      const handler = ({ keyBytes, position }: RequestContext): string => {
        // Ranges are spans of positions, which in a hash keyspace are not the keys.
        const stored = Buffer.concat([position, keyBytes]);
        if (value !== undefined)
          store.write({ namespace: "kv", entries: [{ key: stored, value: utf8ToBytes(value) }] });
        return there(bytesToUtf8(store.get("kv", stored) ?? new Uint8Array(0)));
      };
      const down = failed(localRefusal("TRANSIENT", "the node is down"));
      const readOnly = value === undefined;
      return placed.nodes.get(nodeId)?.run(claim, handler, { readOnly }) ?? down;
    };
    return (await routes.withOwner(key, send)).value;
  };
}

test("a range of the second shard moves with its data, and its move is found there", async () => {
  const stage = new Stage({ count: 1, shards: 2 });
  const json = async (line: string) => JSON.parse(await stage.must(`${line} -o json`)) as unknown;
  await stage.must("shard enable --yes");
  await stage.must("keyspace create kv --data local --placement manual --shard 2");
  const request = await keyValues(stage);
  await stage.placed.run(request("apple", "red"));

  const moveId = await stage.field("moveId", "move start apple --keyspace kv --to b --wait");
  expect(await stage.must("range check")).toContain("no differences");
  await stage.placed.kill("a");
  expect(await stage.placed.run(request("apple"))).toBe("red");
  expect(await json("move list")).toMatchObject({ moves: [{ moveId }] });
  expect(await json(`move get ${moveId}`)).toMatchObject({ moveId });
  expect(await json("move list --shard 1")).toEqual({ moves: [] });
});

test("a split under load ends no lease and loses no write, and outlasts a restart", async () => {
  const stage = new Stage({});
  const { placed } = stage;
  await placed.create({ partitions: 4, data: "local", placement: "manual", leaseMs: LEASE_MS });
  const request = await keyValues(stage);
  await placed.until({ a: 4 });
  const thirdRange = async () => there((await placed.ranges())[2]).descriptor;
  const before = await thirdRange();
  const written: string[] = [];
  let isWriting = true;
  const writing = (async () => {
    for (; isWriting; await pass(placed.cluster.clock, 50))
      written.push(await request(`key-${written.length}`, `key-${written.length}`));
  })();

  const split = `shard split --keyspace kv --at=${keyText(before.span.startKey, "hash")}`;
  expect((await stage.type(split)).stderr).toContain("--yes");
  const inside = await stage.type("shard split --keyspace kv --at 12345 --yes");
  expect(inside.stderr).toContain("inside range");
  const done: unknown = JSON.parse(await stage.must(`${split} --yes --wait -o json`));
  expect(done).toMatchObject({ group: 2, done: true });
  expect((await stage.type("shard abandon")).stderr).toContain("no shard split is under way");
  await placed.pass(LEASE_MS);
  expect(await thirdRange()).toEqual({ ...before, group: 2 });

  await stage.must(`move start ${before.rangeId} --to b --wait`);
  placed.cluster.restartAll();
  expect((await thirdRange()).epoch).toBeGreaterThan(before.epoch);
  expect(JSON.parse(await stage.must("shard list -o json"))).toMatchObject({
    shards: [
      { group: 1, ranges: 2, spans: [{ keyspace: "kv", start: null }] },
      { group: 2, ranges: 2, spans: [{ keyspace: "kv", end: null }] },
    ],
  });
  isWriting = false;
  await placed.run(writing);
  expect(written.length).toBeGreaterThan(0);
  expect(await placed.run(Promise.all(written.map((key) => request(key))))).toEqual(written);
});
