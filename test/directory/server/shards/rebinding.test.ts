// A node id takes a new data directory: the races between the old and the new process (law 13).
import { expect, test, vi } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import { rebindingsOf } from "../../../../src/directory/machine/root/rebinding.ts";
import { reportsReadiness } from "../../../../src/directory/machine/root/state.ts";
import type { Owner, RegisterRequest } from "../../../../src/common/wire/api.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { there } from "../../../kit/there.ts";

const EXPIRY_MS = 30_000;
const PASSING = { error: { reason: "NODE_ID_TAKEN", retryAfterMs: 1_000 } };
const STALE = { error: { reason: "STALE_INCARNATION" } };
const START = { bootId: "b".repeat(32), lockFile: "1:1", startCount: 1, lockSurvivesClose: true };

/** Two shards, and node "n" on directory "a", whose session in the second shard has expired. */
async function withSilentNode(options: ConstructorParameters<typeof VirtualCluster>[0] = {}) {
  const cluster = new VirtualCluster(options);
  await cluster.create("kv");
  await cluster.split("kv", "m");
  const register = (directory: string, more: Partial<RegisterRequest> = {}, at = 1) => {
    const requestId = freshId({ seenRevision: cluster.root.revision });
    const node = { nodeId: "n", addresses: [], zone: "", labels: {}, capacity: 0, start: START };
    const request = { ...node, requestId, dataUuid: directory.repeat(32), severalShards: true };
    return cluster.at(at).ownership.register({ ...request, ...more }, WAIT);
  };
  const open = (owner: Owner, group = 2) =>
    cluster.at(1).ownership.openSession({ owner, group: group as GroupId }, WAIT);
  const old = { nodeId: "n", incarnation: (await cluster.answer(register("a"))).incarnation };
  await cluster.answer(open(old));
  await cluster.clock.advance(EXPIRY_MS);
  return { cluster, old, open, register };
}

/** Starts a call, and holds its first command of this kind back until `resume` is called. */
async function heldAt<T>(
  cluster: VirtualCluster,
  group: number,
  kind: string,
  call: () => Promise<T>,
) {
  const { root, shards } = cluster.core(1 as ServerId).groups;
  const access: { submit(request: { command: { kind: string } }, ms: number): Promise<unknown> } =
    group === 0 ? root : there(shards.get(group as GroupId)).access;
  const [submit, gate] = [access.submit.bind(access), latch()];
  let isHeld = false;
  vi.spyOn(access, "submit").mockImplementation(async (request, ms) => {
    if (!isHeld && request.command.kind === kind) {
      isHeld = true;
      await gate.opened;
    }
    return submit(request, ms);
  });
  const outcome = call();
  await cluster.until(() => isHeld);
  return {
    resume() {
      gate.open();
      return cluster.result(outcome);
    },
  };
}

const STEPS = [
  [0, "beginRebinding"],
  [1, "confirmRebinding"],
  [2, "confirmRebinding"],
  [0, "registerNode"],
] as const;

test("a new directory proves nothing, fences the old process, and can repeat its call", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  const requestId = freshId({ seenRevision: cluster.root.revision });
  const more = { requestId, start: { ...START, startCount: 2 }, reportsReadiness: true };
  const first = await cluster.answer(register("b", more));
  expect(first).toMatchObject({ proven: false, predecessor: old.incarnation });
  expect(await cluster.answer(register("b", more))).toMatchObject({
    incarnation: first.incarnation,
    replayed: true,
  });
  expect(await cluster.result(open(old))).toMatchObject(STALE);
  expect(reportsReadiness(cluster.root, "n")).toBe(true);
  await cluster.answer(register("b"));
  expect(reportsReadiness(cluster.root, "n")).toBe(false);
});

test("while one shard has a session, an attempt records nothing", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  await cluster.answer(open(old));
  expect(await cluster.result(register("b"))).toMatchObject(PASSING);
  expect(rebindingsOf(cluster.root).size).toBe(0);
});

test.each(STEPS)("the old process wins if it returns before group %i's %s", async (group, kind) => {
  const { cluster, old, open, register } = await withSilentNode();
  const attempt = await heldAt(cluster, group, kind, () => register("b"));
  await cluster.answer(open(old));
  expect(await attempt.resume()).toMatchObject(PASSING);
  expect(await cluster.result(open(old, 1))).toMatchObject({ ok: true });
});

test.each(STEPS)("a registration wins if it comes before group %i's %s", async (group, kind) => {
  for (const directory of ["a", "c"]) {
    const { cluster, open, register } = await withSilentNode();
    const attempt = await heldAt(cluster, group, kind, () => register("b"));
    const { incarnation } = await cluster.answer(register(directory));
    expect(await attempt.resume()).toMatchObject(PASSING);
    expect(await cluster.result(register("b"))).toMatchObject(PASSING);
    expect(await cluster.result(open({ nodeId: "n", incarnation }))).toMatchObject({ ok: true });
  }
});

test("a request for a session that was already on its way is fenced", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  const opening = await heldAt(cluster, 2, "openSession", () => open(old));
  await cluster.answer(register("b"));
  expect(await opening.resume()).toMatchObject({ error: { reason: "TRANSIENT" } });
});

test("a cancellation that comes too late opens no session", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  await heldAt(cluster, 1, "confirmRebinding", () => register("b"));
  const opening = await heldAt(cluster, 0, "cancelRebinding", () => open(old));
  await cluster.answer(register("b"));
  expect(await opening.resume()).toMatchObject(STALE);
});

test("confirmations of a cancelled rebinding do not count for the next one", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  const attempt = await heldAt(cluster, 0, "registerNode", () => register("b"));
  await cluster.answer(open(old));
  const command = { kind: "beginRebinding", ...old } as const;
  const { root } = cluster.core(1 as ServerId).groups;
  await cluster.result(root.submit({ requestId: undefined, command }, WAIT.timeoutMs));
  expect(await attempt.resume()).toMatchObject(PASSING);
});

test.each([0, 2])("a shard that a split makes before group %i's step is fenced", async (group) => {
  const { cluster, register } = await withSilentNode();
  const kind = group === 0 ? "registerNode" : "confirmRebinding";
  const attempt = await heldAt(cluster, group, kind, () => register("b"));
  const { revision } = there(rebindingsOf(cluster.root).get("n"));
  const child = await cluster.split("kv", "t");
  expect(await attempt.resume()).toMatchObject({ ok: true });
  const { shards } = cluster.core(await cluster.leader(child)).groups;
  expect(shards.get(child)?.state.registryFloor).toBe(revision);
});

test("an attempt that a crash of all servers cuts short locks nobody out", async () => {
  const { cluster, old, open, register } = await withSilentNode();
  await heldAt(cluster, 0, "registerNode", () => register("b"));
  cluster.restartAll();
  await cluster.clock.advance(5_000);
  expect(await cluster.result(open(old))).toMatchObject({ ok: true });
  await cluster.clock.advance(EXPIRY_MS);
  expect(await cluster.result(register("b"))).toMatchObject({ ok: true });
});

test("a dead shard holds a new directory back, but not the old one", async () => {
  const { cluster, register } = await withSilentNode();
  for (const id of cluster.ids) cluster.stall(id, 2 as GroupId);
  await cluster.clock.advance(5_000);
  expect(await cluster.result(register("b"))).toMatchObject({ error: { reason: "UNCERTAIN" } });
  expect(await cluster.result(register("a"))).toMatchObject({ ok: true });
});

test("a process that died before its first session keeps its id for five seconds", async () => {
  const { cluster, register } = await withSilentNode();
  await cluster.answer(register("b"));
  expect(await cluster.result(register("c"))).toMatchObject(PASSING);
  await cluster.clock.advance(5_000);
  expect(await cluster.result(register("c"))).toMatchObject({ ok: true });
});

test("a server without a replica of a shard asks that shard's servers", async () => {
  const { cluster, old, open, register } = await withSilentNode({ count: 4 });
  await cluster.move(2, [1, 2, 3]);
  await cluster.settled();
  expect(cluster.holders(2)).toEqual([1, 2, 3]);
  await cluster.answer(open(old));
  expect(await cluster.result(register("b", {}, 4))).toMatchObject(PASSING);
  await cluster.clock.advance(EXPIRY_MS);
  expect(await cluster.result(register("b", {}, 4))).toMatchObject({ ok: true });
});
