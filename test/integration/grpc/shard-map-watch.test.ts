// Node closes a connection after a burst of 1,000 stream resets.
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import { HEADER, startHarness } from "./harness.ts";

test("a channel opens no more watches of the shard map in a burst than it may cancel", async () => {
  async function* watchShardMap() {
    yield ok({ header: HEADER, map: undefined });
  }
  const { keyspaces } = (await startHarness({ keyspaces: { watchShardMap } })).channel().services;
  const firstFrame = async () => {
    for await (const frame of keyspaces.watchShardMap({}, {})) {
      return frame.ok ? "opened" : frame.error.reason;
    }
    return "ended";
  };
  const outcomes = await Promise.all(Array.from({ length: 1_000 }, firstFrame));
  expect(outcomes).toContain("opened");
  expect(outcomes).toContain("OVERLOADED");
});
