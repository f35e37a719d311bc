// A storage node whose data directory has the higher epochs of an earlier cluster (law 17).
import { expect, onTestFinished, test, vi } from "vitest";
import { REVISION_INDEX_LIMIT } from "../../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import { replaceableKeyspaces } from "../../../../src/library/fence/group/foreign-marks.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { epoch } from "../../../library/fence/support.ts";
import { cadastreOf } from "../../../kit/virtual/clients.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";

const HIGH = epoch(1e6);

async function clusterWithId(digit: string, directories: MemoryNodeData) {
  const withId: typeof createServerCore = (parts) => {
    const cluster = { ...parts.config.cluster, id: digit.repeat(32) };
    return createServerCore({ ...parts, config: { ...parts.config, cluster } });
  };
  const nodes = new VirtualNodes({ count: 1, coreOf: () => withId });
  const cadastre = cadastreOf(nodes.client, nodes.cluster.clock, {
    openNodeData: (dir) => directories.open(dir),
  });
  const join = async (mover?: MemoryStore) => {
    const node = await nodes.run(
      cadastre.join({ keyspaces: "all", id: "a", address: "a:1", dataDir: "a", mover }),
    );
    const warnings: string[] = [];
    nodes.nodes.set(
      "a",
      node.on("warning", ({ message }) => warnings.push(message)),
    );
    return warnings;
  };
  return { nodes, join };
}

/** The directory of a node that served "kv" in cluster 111..., which ran for a long time. */
async function usedDirectory(data: KeyspaceOptions["data"]): Promise<MemoryNodeData> {
  const directories = new MemoryNodeData();
  const { join, nodes } = await clusterWithId("1", directories);
  await nodes.create({ data });
  await join();
  await nodes.until({ a: 12 });
  await nodes.kill("a");
  const opened = await directories.open("a");
  await opened.remember([{ keyspace: "kv", span: WHOLE_SPAN, epoch: HIGH }]);
  await opened.close();
  return directories;
}

test("without data it serves in a new cluster, and has dropped its marks when it has joined", async () => {
  const directories = await usedDirectory("none");
  const { join, nodes } = await clusterWithId("2", directories);
  await nodes.create();
  const warnings = await join();
  const claim = { nodeId: "a", keyspace: "kv", key: "k", epoch: 5, operationId: "op" };
  const early = await nodes.run(Promise.resolve(nodes.nodes.get("a")?.run(claim, () => "served")));
  expect(JSON.stringify(early)).not.toContain(String(HIGH));
  await nodes.until({ a: 12 });
  expect(warnings).toEqual([]);
});

test("so it does if the keyspace is created later, had data before, and the node has a mover", async () => {
  const { join, nodes } = await clusterWithId("2", await usedDirectory("shared"));
  const warnings = await join(new MemoryStore());
  await nodes.create();
  await nodes.until({ a: 12 });
  expect(warnings).toEqual([]);
});

test.each([
  ["shared", "2"],
  ["none", "1"],
] as const)("with data %s it serves nothing in an empty cluster %s", async (data, digit) => {
  const { join, nodes } = await clusterWithId(digit, await usedDirectory(data));
  await nodes.create({ data });
  const warnings = await join();
  await nodes.pass(3_000);
  expect(nodes.counts()).toEqual({});
  expect(warnings[0]).toContain(`epoch ${HIGH} was used here before`);
});

test("with local data it does not join a new cluster", async () => {
  const { join, nodes } = await clusterWithId("2", await usedDirectory("local"));
  await nodes.create({ data: "local" });
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  await expect(join()).rejects.toThrow("not so after");
  expect(warned.mock.calls[0]?.[0]).toMatch(/belongs to another cluster.* delete a$/);
  expect(warned).toHaveBeenCalledTimes(2);
});

test("a restored cluster replaces no marks, even under a new id", async () => {
  const data = await (await usedDirectory("none")).open("a");
  const other = { clusterId: "2".repeat(32) };
  expect(replaceableKeyspaces(data, other, 7)).toEqual(["kv"]);
  expect(replaceableKeyspaces(data, other, REVISION_INDEX_LIMIT + 7)).toEqual([]);
});
