// What a node forgets of deleted keyspaces, and what it must keep (laws 17 and 45).
import { expect, test } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { DataKind } from "../../../src/common/wire/api.ts";
import type { EpochMemory } from "../../../src/library/fence/epochs/epochs.ts";
import { FORGET_EVERY_MS, forgetDeletedKeyspaces } from "../../../src/library/fence/forgetting.ts";
import { openEpochFile } from "../../../src/library/fence/stores/epoch-file.ts";
import { openNodeData } from "../../../src/library/fence/stores/node-data.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import { span } from "../client/support.ts";
import { testFolder } from "../../kit/folders.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { configOf, SHORT_LEASES, VirtualCluster } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";

const mark = (keyspace: string, epoch: number, of = WHOLE_SPAN) => ({
  keyspace,
  span: of,
  epoch: epoch as Epoch,
});

/** The node has a mark for each keyspace that the test creates, and begins to look afterwards. */
async function scene() {
  const raft = configOf(1 as never, [], 1_000).raft;
  const cluster = new VirtualCluster({ count: 1, raft });
  await cluster.clock.advance(40_000);
  const clients = new VirtualClients(cluster);
  const client = clients.client("node");
  const epochs = await new MemoryNodeData().open("node");
  const gone: string[] = [];
  const create = async (name: string, dataKind: DataKind): Promise<void> => {
    await cluster.result(client.keyspaces.createKeyspace({ ...SHORT_LEASES, name, dataKind }));
    await epochs.remember([mark(name, 5)]);
  };
  const remove = async (keyspace: string): Promise<void> => {
    await cluster.result(client.keyspaces.deleteKeyspace({ keyspace }));
    await cluster.until(() => !cluster.root.keyspaceIds.has(keyspace));
  };
  void forgetDeletedKeyspaces({
    client,
    epochs,
    timers: cluster.clock,
    stopped: new AbortController().signal,
    fail: (_reason, message) => expect.fail(message),
    tables: { keyspaces: () => [], forget: () => true },
    onGone: (name) => void gone.push(name),
  });
  const look = async (): Promise<string[]> => {
    await cluster.clock.advance(FORGET_EVERY_MS + 1_000);
    return [...(epochs.markedKeyspaces?.() ?? [])];
  };
  return { clients, create, epochs, gone, look, remove };
}

test("marks go only with a keyspace that is known to be deleted and had no local data", async () => {
  const { clients, create, epochs, gone, look, remove } = await scene();
  for (const kind of ["none", "shared", "local"] as const) await create(kind, kind);
  await create("reused", "local");
  await create("foreign", "none");
  for (const name of ["none", "shared", "local", "reused", "foreign"]) await remove(name);
  await create("reused", "none");
  await remove("reused");
  await create("present", "none");
  // As after a restore from a backup that is older than the keyspace.
  await epochs.remember([mark("unknown", 5)]);
  await epochs.origins?.note(["foreign"], "another cluster");
  expect(await look()).toEqual(["local", "reused", "foreign", "present", "unknown"]);
  expect(gone).toEqual(["none", "shared", "local", "reused", "foreign", "unknown"]);
  clients.answered.length = 0;
  await look();
  const calls = clients.answeredOf("listKeyspaces");
  expect(calls, "the root has not changed").toMatchObject([{ request: { checkNames: [] } }]);
});

test.each([2, 3])("a grant under a reused name stays, if it overtakes answer %i", async (late) => {
  const { clients, create, epochs, look, remove } = await scene();
  await create("kv", "none");
  await remove("kv");
  let count = 0;
  clients.tamper = ({ method }, answer) => {
    if (method !== "listKeyspaces" || ++count < late) return answer;
    // The name is taken again once the server has made that answer.
    if (count === late) void epochs.remember([mark("kv", 9, span("", "m"))]);
    if (count === late || !answer.ok) return answer;
    return { ...answer, value: { ...(answer.value as object), deletedWithoutData: [] } };
  };
  await look();
  expect([count, epochs.lowWater("kv", span("", "m"))]).toEqual([3, 9]);
});

type Opened = readonly [EpochMemory, () => Promise<unknown>];

function stores(dataDir: string): Record<string, () => Promise<Opened>> {
  let fileMark: string | undefined;
  return {
    "a data directory": async () => {
      const data = await openNodeData(dataDir);
      return [data, () => data.close()];
    },
    "an epoch file": async () => {
      const file = await openEpochFile({ dataDir, mark: fileMark });
      return [file, async () => (fileMark = file.mark)];
    },
    "the ready store": async () => {
      const store = await openLevelStore(dataDir);
      return [store.epochs, () => store.close()];
    },
  };
}

test.each(Object.keys(stores("")))("%s drops the chosen marks for good, in turn", async (kind) => {
  const open = there(stores(testFolder())[kind]);
  const [epochs, close] = await open();
  await epochs.origins?.note(["gone", "again"], "cluster");
  await epochs.remember([mark("gone", 3), mark("again", 4), mark("other", 1)]);
  await Promise.all([
    epochs.remember([mark("again", 8, span("", "m"))]),
    epochs.dropMarks?.(["gone", "again"], ({ epoch }) => epoch <= 4),
  ]);
  const check = (memory: EpochMemory): void => {
    expect(new Set(memory.markedKeyspaces?.())).toEqual(new Set(["again", "other"]));
    const halves = [span("", "m"), span("m", "")];
    expect(halves.map((half) => memory.highWater("again", half))).toEqual([8, 0]);
    expect(memory.origins?.foreignKeyspaces("another") ?? ["again"]).toEqual(["again"]);
  };
  check(epochs);
  await close();
  const [reopened, closeAgain] = await open();
  check(reopened);
  await closeAgain();
});
