// Ownership history on virtual time: three servers, real storage nodes and the client library.
import { expect, test } from "vitest";
import type { Revision } from "../../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../../src/library/client/expected-range.ts";
import type { GetHistoryRequest, HistoryEvent } from "../../../../../src/common/wire/api.ts";
import { backupOf, restore } from "../../../backup/support.ts";
import { grantOf } from "../../../../kit/virtual/calls.ts";
import {
  SHARD,
  VirtualCluster,
  type VirtualClusterOptions,
  WAIT,
} from "../../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../../kit/virtual/nodes.ts";
import { there } from "../../../../kit/there.ts";

const X = { keyspace: "kv", key: utf8ToBytes("x") };

class Scene extends VirtualNodes {
  /** Nodes a and b, and a keyspace of one range, which a owns. */
  static async start(options: VirtualClusterOptions = {}): Promise<Scene> {
    const scene = new Scene(options);
    // A new cluster takes a moment to reach the version that has a history.
    await scene.pass(3_000);
    for (const id of ["a", "b"]) await scene.join(id);
    await scene.create({ partitions: undefined, kind: "range", placement: "manual" });
    await scene.give("x", "a");
    return scene;
  }

  get nowMs(): number {
    return Math.floor(this.cluster.clock.nowMs());
  }

  async range(key: string) {
    return (await this.run(this.client.directory.lookup({ ...X, key: utf8ToBytes(key) }))).route
      .descriptor;
  }

  async give(key: string, nodeId: string, reason?: string): Promise<void> {
    const range = await this.range(key);
    const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
    await this.run(
      this.client.ownership.grant({
        group: range.group,
        items,
        onlyUnowned: false,
        handOver: true,
        reason,
      }),
    );
    await this.pass(1_000);
  }

  async split(key: string): Promise<void> {
    const range = await this.range(key);
    await this.run(
      this.client.ownership.splitRange({
        group: range.group,
        range: expectedOf(range),
        splitKey: utf8ToBytes(key),
        reason: "hot",
      }),
    );
    await this.pass(1_000);
  }

  async merge(leftKey: string, rightKey: string): Promise<void> {
    const [left, right] = [await this.range(leftKey), await this.range(rightKey)];
    await this.run(
      this.client.ownership.mergeRanges({
        group: left.group,
        left: expectedOf(left),
        right: expectedOf(right),
        reason: "cold",
      }),
    );
    await this.pass(1_000);
  }

  async splitShard(key: string): Promise<void> {
    const { group } = await this.run(
      this.client.keyspaces.splitShard({ ...X, key: utf8ToBytes(key), enable: true }),
    );
    await this.pass(10_000);
    expect((await this.range(key)).group).toBe(group);
  }

  history(request: Partial<GetHistoryRequest> = X) {
    return this.run(this.client.directory.getHistory(request));
  }

  async story(request: Partial<GetHistoryRequest> = X): Promise<string[]> {
    return (await this.history(request)).events.map(({ cause, owner, actor, reason }) =>
      [cause, owner?.nodeId, actor, reason].filter(Boolean).join(" "),
    );
  }

  /** The owner of key x, "-", or the reason of the error. */
  ownerAt(moment: { revision?: number; timeMs?: number }): Promise<string> {
    const request = { ...X, ...moment, revision: moment.revision as Revision | undefined };
    return this.run(
      this.client.directory.lookupAt(request).then(
        ({ range }) => range.owner?.nodeId ?? "-",
        (error: unknown) => (error as { reason: string }).reason,
      ),
    );
  }
}

const START = ["keyspaceCreated", "granted a"];

test("a range's history has both sides of a merge, a key's only its own, in pages of any size", async () => {
  const scene = await Scene.start();
  await scene.split("m");
  const [left, right] = [(await scene.range("c")).rangeId, (await scene.range("x")).rangeId];
  await scene.give("c", "b", "left");
  await scene.give("x", "b", "right");
  await scene.merge("c", "x");
  const ofRight = [...START, "split a hot", "released", "granted b right", "merged b cold"];
  expect(await scene.story()).toEqual(ofRight);
  expect(await scene.story({ rangeId: left })).toEqual(
    ofRight.toSpliced(3, 0, "released", "granted b left"),
  );
  const { events, compactedRevision } = await scene.history({ rangeId: left });
  expect(events.at(-1)).toMatchObject({ fromRangeIds: [left, right], toRangeIds: [left] });
  expect(compactedRevision).toBeUndefined();
  const paged: HistoryEvent[] = [];
  let pageToken = "";
  do {
    const page = await scene.history({ rangeId: left, pageSize: 1, pageToken });
    paged.unshift(...page.events);
    pageToken = page.nextPageToken;
    await scene.give("x", "a");
  } while (pageToken !== "");
  expect(paged).toEqual(events);
  expect(await scene.story({ rangeId: right })).toEqual(ofRight);
});

test("the caller's identity is recorded, whichever server it asks", async () => {
  const scene = await Scene.start();
  for (const [at, id] of scene.cluster.ids.entries()) {
    const nodeId = at % 2 === 0 ? "b" : "a";
    const request = {
      ...grantOf([{ ...expectedOf(await scene.range("x")), nodeId, incarnation: undefined }]),
      nowWhy: "hung",
    };
    const caller = {
      identity: { role: "operator", name: `op${id}`, keyspaces: undefined },
      remote: "",
    } as const;
    await scene.cluster.answer(scene.cluster.at(id).ownership.grant(request, { ...WAIT, caller }));
    expect((await scene.story()).at(-1)).toBe(`grantedNow ${nodeId} operator/op${id} hung`);
  }
});

test("a failover names the planner", async () => {
  const scene = await Scene.start();
  await scene.run(scene.client.keyspaces.updateKeyspace({ keyspace: "kv", placement: "auto" }));
  await scene.kill("a");
  await scene.until({ b: 1 });
  expect(await scene.story()).toEqual([...START, "expired", "granted b planner failover"]);
});

test("history survives an outage, and a lease that ends afterwards is dated afterwards", async () => {
  const scene = await Scene.start();
  const { cluster } = scene;
  for (const id of ["a", "b"]) await scene.kill(id);
  for (const id of cluster.ids) cluster.crash(id);
  await scene.pass(600_000);
  const backMs = scene.nowMs;
  for (const id of cluster.ids) cluster.restart(id);
  await scene.pass(20_000);
  expect(await scene.story()).toEqual([...START, "expired"]);
  expect(await scene.ownerAt({ timeMs: backMs })).toBe("a");
  expect(await scene.ownerAt({ timeMs: scene.nowMs })).toBe("-");
});

test("a restore keeps the backup's history, and does not guess what happened after it", async () => {
  const old = await Scene.start();
  const kept = { timeMs: old.nowMs, revision: (await old.range("x")).epoch };
  await old.pass(5_000);
  const backup = await backupOf(old.cluster);
  await old.give("x", "b");
  const lost = { timeMs: old.nowMs, revision: (await old.range("x")).epoch };
  await restore(old.cluster, backup, { ownersStopped: true });
  const scene = new Scene({}, old);
  await scene.pass(15_000);
  const after = { timeMs: scene.nowMs, revision: (await scene.history()).header.revision };
  for (const [{ timeMs, revision }, owner] of [
    [kept, "a"],
    [lost, "COMPACTED"],
    [after, "-"],
  ] as const) {
    expect([await scene.ownerAt({ timeMs }), await scene.ownerAt({ revision })]).toEqual([
      owner,
      owner,
    ]);
  }
  expect((await scene.story()).slice(0, 3)).toEqual([...START, "restored"]);
});

test("bad questions are rejected by name, and a range is not shown under another keyspace", async () => {
  const scene = await Scene.start();
  const { rangeId } = await scene.range("x");
  await scene.create({}, "other");
  for (const [request, reason] of [
    [{ rangeId, keyspace: "other" }, "NOT_FOUND"],
    [{ rangeId: "1.2.9" }, "NOT_FOUND"],
    [{ rangeId, pageToken: "x" }, "INVALID"],
  ] as const) {
    expect((await scene.error(scene.client.directory.getHistory(request))).reason).toBe(reason);
  }
  expect(await scene.ownerAt({ revision: 1e9 })).toBe("INVALID");
  expect(await scene.ownerAt({ revision: 1 })).toBe("NOT_FOUND");
});

test("a history of several ledger pages has every change once", async () => {
  const scene = await Scene.start();
  const { access } = there(
    scene.cluster.core(await scene.cluster.leader(SHARD)).groups.shards.get(SHARD),
  );
  const epochs: number[] = [];
  for (let count = 0; count < 90; count++) {
    const nodeId = count % 2 === 0 ? "b" : "a";
    const items = [{ ...expectedOf(await scene.range("x")), nodeId, incarnation: undefined }];
    const command = { kind: "grantNow", items, why: "w".repeat(4_000) } as const;
    await scene.run(access.submit({ requestId: undefined, command }, 1_000));
    epochs.push((await scene.range("x")).epoch);
  }
  expect((await scene.history()).events.slice(2).map(({ epoch }) => epoch)).toEqual(epochs);
});

test("history continues through two shard splits", async () => {
  const scene = await Scene.start();
  for (const key of ["g", "m", "w"]) await scene.split(key);
  const { rangeId } = await scene.range("x");
  const moments: { timeMs: number; revision: number; owner: string }[] = [];
  for (const [key, owner, next] of [
    ["g", "a", "b"],
    ["m", "b", "a"],
  ] as const) {
    moments.push({ timeMs: scene.nowMs, revision: (await scene.range("x")).epoch, owner });
    await scene.splitShard(key);
    await scene.give("c", next, "stayed in the parent");
    await scene.give("x", next);
  }
  await scene.merge("m", "x");
  const splits = ["split a hot", "split a hot", "split a hot"];
  const story = [
    ...START,
    ...splits,
    "released",
    "granted b",
    "released",
    "granted a",
    "merged a cold",
  ];
  expect(await scene.story()).toEqual(story);
  expect(await scene.story({ rangeId })).toEqual(story);
  for (const { timeMs, revision, owner } of moments) {
    expect([await scene.ownerAt({ timeMs }), await scene.ownerAt({ revision })]).toEqual([
      owner,
      owner,
    ]);
  }
});

test("every server answers when none holds both the key's shard and its parent", async () => {
  const cluster = new VirtualCluster({ count: 7 });
  await cluster.create("kv");
  const child = await cluster.split("kv", "m");
  for (const [group, serverIds] of [
    [SHARD, [1, 2, 3]],
    [child, [4, 5, 6]],
  ] as const) {
    expect(await cluster.move(group, serverIds)).toMatchObject({ ok: true });
    await cluster.settled();
    await cluster.until(() => cluster.holders(group).join() === serverIds.join());
  }
  for (const id of cluster.ids) {
    const { directory, ownership } = cluster.at(id);
    expect(await cluster.answer(directory.getHistory(X, WAIT))).toMatchObject({
      header: { serverId: id },
      events: [{ cause: "keyspaceCreated" }],
    });
    const request = { keyspace: "kv", group: child, limit: 0, askLeader: true };
    expect((await cluster.answer(ownership.getLoad(request, WAIT))).isLeader).toBe(true);
  }
});
