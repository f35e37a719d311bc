// Lookups that ask the server to hash, in a cluster where only some servers can.
import { expect, test } from "vitest";
import { ok } from "../../src/common/base/result.ts";
import { errorOf, FakeNetwork, header, status } from "./support.ts";

const KEY = Uint8Array.of(1);
const POSITION = new Uint8Array(8);

test("the answer of a server that did not hash is never used", async () => {
  const network = new FakeNetwork();
  network.serve(["old:1"], (method) =>
    method === "getStatus" ? status([]) : ok({ header: header(), route: "wrong" }),
  );
  network.serve(["new:1"], () => ok({ header: header(), route: "right", position: POSITION }));
  const asked = { keyspace: "k", key: KEY, keys: [KEY], hashKey: true, hashKeys: true };
  const mixed = network.client(["old:1", "new:1"]).directory;
  const old = network.client(["old:1"]).directory;
  const answers = Promise.all([mixed.lookup(asked), mixed.lookup(asked)]);
  const errors = Promise.all([errorOf(old.lookup(asked)), errorOf(old.lookupBatch(asked))]);
  await network.clock.advance(10_000);
  expect(await answers).toMatchObject([{ route: "right" }, { route: "right" }]);
  for (const error of await errors) expect(String(error)).toContain("too old to hash keys");
});
