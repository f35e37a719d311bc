// The cluster id in a claim, and the addresses that a node may advertise.
import { expect, test } from "vitest";
import { foreignClaim, headersToClaim, isAddress } from "../../../src/library/request/claim.ts";
import { World } from "../../kit/virtual/world.ts";

test("an address has a port that exists, and brackets around an IPv6 host", () => {
  const good = ["a:0", "kv_0.kv.svc:65535", "127.0.0.1:80", "[::1]:80", "[::ffff:127.0.0.1]:80"];
  const bad = ["::1:80", "[::1]", "[a]:80", "a:65536", "a", ":80", "u@a:80", "http://a:80"];
  expect([...good, ...bad].filter(isAddress)).toEqual(good);
});

test("a request names its cluster, and only a node of another cluster rejects it", async () => {
  const { node, world } = await World.withNode();
  const { client } = world.cadastre;
  node.http((_, { headers }) => ({ body: JSON.stringify(headersToClaim(headers)) }));
  const response = await (await world.cadastre.routes("kv")).fetch("apple");
  const { clusterId } = (await client.cluster.getStatus({})).header;
  expect(await response.json()).toMatchObject({ value: { clusterId } });
  expect(foreignClaim({ clusterId }, client) ?? foreignClaim({}, client)).toBeUndefined();
  const refusal = foreignClaim({ clusterId: "other" }, client);
  expect(refusal).toMatchObject({ reason: "WRONG_NODE", descriptors: [] });
});
