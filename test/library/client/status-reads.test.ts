// Concurrent calls share the status reads that come before them.
import { expect, test } from "vitest";
import type { GroupId } from "../../../src/common/base/brands.ts";
import { answer, errorOf, FakeNetwork, status } from "./support.ts";

const ADDRESSES = ["a:1"];
const GRANT = { group: 1 as GroupId, items: [], onlyUnowned: true };

test("a new client's burst reads the revision once", async () => {
  const network = new FakeNetwork();
  network.serve(ADDRESSES, (method) => (method === "getStatus" ? status(ADDRESSES) : answer()));
  const { ownership } = network.client(ADDRESSES);
  await Promise.all(Array.from({ length: 50 }, () => ownership.grant(GRANT)));
  expect(network.callsOf("getStatus").length).toBe(1);
  expect(network.callsOf("grant").length).toBe(50);
});

test.each([
  ["fails", 50, 5_000],
  ["is too slow for it", 5_000, 200],
])("a call reads for itself if the shared read %s", async (_, firstMs, secondMs) => {
  const network = new FakeNetwork();
  network.serve(ADDRESSES, () => new Promise(() => {}));
  const client = network.client(ADDRESSES);
  const first = errorOf(client.ownership.grant(GRANT, { deadlineMs: firstMs, attemptMs: firstMs }));
  await network.clock.settle();
  network.serve(ADDRESSES, (method) => (method === "getStatus" ? status(ADDRESSES) : answer()));
  const second = client.ownership.grant(GRANT, { deadlineMs: secondMs });
  await network.clock.settle();
  expect(network.callsOf("grant")).toHaveLength(0);
  await network.clock.advance(150);
  expect(network.callsOf("grant")).toHaveLength(1);
  await second;
  client.close();
  expect(await first).toMatchObject({ outcome: "notApplied" });
});
