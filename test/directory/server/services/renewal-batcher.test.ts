/** Renewals share entries: at most one an interval, each with its answer, none forwarded twice. */

import { expect, test, vi } from "vitest";
import type {
  Epoch,
  GroupId,
  Incarnation,
  MonotonicMs,
  Revision,
} from "../../../../src/common/base/brands.ts";
import type { HoldChange } from "../../../../src/directory/machine/shard/types.ts";
import type {
  Renewal,
  RenewalAnswer,
} from "../../../../src/directory/machine/shard/sessions/renewals.ts";
import type { ShardAnswer } from "../../../../src/directory/machine/shard/answers.ts";
import type { ShardRequest } from "../../../../src/directory/machine/shard/commands.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import type { SubmitOutcome } from "../../../../src/directory/replica/requests/group-access.ts";
import { forwardedHandler } from "../../../../src/directory/server/features/leases/forwarded.ts";
import type {
  ClusterGroups,
  ShardAccess,
} from "../../../../src/directory/server/groups/cluster-groups.ts";
import {
  RenewalBatcher,
  type RenewalOutcome,
} from "../../../../src/directory/server/features/leases/renewal-batcher.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { SENT_AGAIN } from "../../../kit/sent-again.ts";
import { rangeWith } from "../../machine/shard/harness.ts";

const INTERVAL_MS = 100;
const GROUP = 1 as GroupId;

function renewal(nodeId: string, exceptedBytes = 0): Renewal {
  const except = { keyspaceId: 1, startKey: new Uint8Array(exceptedBytes), endKey: undefined };
  return {
    nodeId,
    incarnation: 1 as Incarnation,
    asOf: 5 as Revision,
    except: exceptedBytes > 0 ? [except] : [],
    ...SENT_AGAIN,
  };
}

class BatcherBench {
  readonly clock = new VirtualClock();
  /** Node ids of each entry, and when and with which timeout it was submitted. */
  readonly entries: { nodeIds: string[]; atMs: number; timeoutMs: number }[] = [];
  readonly granted = new Set<string>();
  readonly listeners = new Set<() => void>();
  isLeader = true;
  leaderServerId: number | undefined = 1;
  changes: HoldChange[] = [];
  fail: Extract<SubmitOutcome<ShardAnswer>, { kind: "failed" }> | undefined = undefined;
  readonly batcher: RenewalBatcher;

  constructor() {
    const submit = (
      request: ShardRequest,
      timeoutMs: number,
    ): Promise<SubmitOutcome<ShardAnswer>> => {
      const { command } = request;
      if (command.kind !== "renew") throw new Error("only renewals are submitted");
      const nodeIds = command.renewals.map(({ nodeId }) => nodeId);
      this.entries.push({ nodeIds, atMs: this.clock.nowMs(), timeoutMs });
      if (this.fail !== undefined) return Promise.resolve(this.fail);
      const revision = (100 + this.entries.length) as Revision;
      const answers = nodeIds.map((nodeId) => answerFor(nodeId, this.changes));
      const answer: ShardAnswer = {
        replayed: false,
        revision,
        result: { kind: "renewed", answers },
      };
      return Promise.resolve({ kind: "applied", answer });
    };
    this.batcher = new RenewalBatcher({
      access: this.access(submit),
      clock: this.clock,
      timers: this.clock,
      intervalMs: INTERVAL_MS,
      newGrants: {
        has: (nodeId) => this.granted.has(nodeId),
        onNews: (run) => (this.listeners.add(run), () => this.listeners.delete(run)),
      },
    });
  }

  access(submitOnce: ShardAccess["submitOnce"]): ShardAccess {
    const isLeader = (): boolean => this.isLeader;
    return {
      submitOnce,
      get isLeader() {
        return isLeader();
      },
      mayReachLeader: () => this.leaderServerId !== undefined,
    } as ShardAccess;
  }

  renew(
    nodeId: string,
    options: { timeoutMs?: number; isForwarded?: boolean; exceptedBytes?: number } = {},
  ): { value: RenewalOutcome | undefined } {
    const { timeoutMs = 1_000, isForwarded = false, exceptedBytes = 0 } = options;
    const seen: { value: RenewalOutcome | undefined } = { value: undefined };
    const renewals = [renewal(nodeId, exceptedBytes)];
    void this.batcher.renew(renewals, { timeoutMs, isForwarded }).then((outcome) => {
      seen.value = outcome;
    });
    return seen;
  }
}

/** Tells whose answer it is: a floor per node. */
function answerFor(nodeId: string, changes: readonly HoldChange[]): RenewalAnswer {
  if (nodeId === "gone") return { kind: "noSession" };
  if (nodeId.startsWith("old")) return { kind: "viewTooOld", floor: 9 as Revision };
  return { kind: "extended", durations: [], changes };
}

test("the first renewal after a quiet interval leaves at once, the next ones gather", async () => {
  const { clock, entries, ...world } = new BatcherBench();
  const batcher = world.batcher;
  const renew = (nodeId: string): void =>
    void batcher.renew([renewal(nodeId)], { timeoutMs: 1_000, isForwarded: false });
  renew("a");
  await clock.settle();
  renew("b");
  renew("c");
  await clock.advance(99);
  expect(entries.map(({ nodeIds }) => nodeIds)).toEqual([["a"]]);
  renew("d");
  await clock.advance(1);
  expect(entries.map(({ nodeIds }) => nodeIds)).toEqual([["a"], ["b", "c", "d"]]);
  await clock.advance(500);
  expect(entries).toHaveLength(2);
  renew("e");
  await clock.settle();
  expect(entries.map(({ atMs }) => atMs)).toEqual([0, 100, 600]);
});

test("a grant sends its node's renewal at once, also if that is already waiting", async () => {
  const world = new BatcherBench();
  world.granted.add("b");
  for (const nodeId of ["a", "b", "c"]) {
    world.renew(nodeId);
    await world.clock.advance(5);
  }
  for (const nodeId of ["d", "c"]) {
    world.granted.add(nodeId);
    for (const run of world.listeners) run();
    await world.clock.advance(5);
  }
  expect(world.entries.map(({ atMs }) => atMs)).toEqual([0, 5, 20]);
  expect(world.listeners.size).toBe(0);
});

test("a flood of grants adds at most 20 renewal entries a second, after a burst of 8", async () => {
  const world = new BatcherBench();
  world.granted.add("a");
  for (let count = 0; count < 500; count++) {
    world.renew("a");
    await world.clock.advance(2);
  }
  expect(world.entries).toHaveLength(28);
});

test("routine renewals gather for longer, within bounds, and leave with one that cannot wait", async () => {
  const { batcher, clock, entries } = new BatcherBench();
  const renew = async (nodeId: string, mayWaitMs: number, thenMs: number, timeoutMs = 5_000) => {
    void batcher.renew([renewal(nodeId)], { timeoutMs, isForwarded: false, mayWaitMs });
    await clock.advance(thenMs);
  };
  await renew("first", 200, 0);
  await renew("routine", 200, 200);
  await renew("greedy", 60_000, 250);
  await renew("short of time", 200, 150, 600);
  await renew("routine", 200, 20);
  await renew("urgent", 0, 1_000);
  expect(entries.map(({ atMs, nodeIds }) => [atMs, ...nodeIds])).toEqual([
    [0, "first"],
    [200, "routine"],
    [450, "greedy"],
    [600, "short of time"],
    [700, "routine", "urgent"],
  ]);
});

test("each renewal gets its own answer and the entry's revision", async () => {
  const world = new BatcherBench();
  const outcomes = ["a", "gone", "old"].map((nodeId) => world.renew(nodeId));
  await world.clock.settle();
  const kinds = outcomes.map(({ value }) =>
    value?.kind === "answered" ? [value.revision, value.answers.map(({ kind }) => kind)] : value,
  );
  expect(kinds).toEqual([
    [101, ["extended"]],
    [101, ["noSession"]],
    [101, ["viewTooOld"]],
  ]);
  expect(world.batcher.counts).toEqual({ extended: 1, refused: 2, failed: 0 });
});

test("a batch is bounded in number and in bytes; one renewal always fits", async () => {
  const world = new BatcherBench();
  for (let number = 0; number < 600; number++) world.renew(`n${number}`);
  await world.clock.advance(500);
  expect(world.entries.map(({ nodeIds }) => nodeIds.length)).toEqual([256, 256, 88]);
  expect(world.entries.map(({ atMs }) => atMs)).toEqual([0, 100, 200]);
  const heavy = new BatcherBench();
  for (const [at, kibibytes] of [100, 100, 20, 900, 1].entries()) {
    heavy.renew(`n${at}`, { exceptedBytes: kibibytes * 1_024 });
  }
  await heavy.clock.advance(500);
  const gathered = heavy.entries.map(({ nodeIds }) => nodeIds);
  expect(gathered).toEqual([["n0"], ["n1", "n2"], ["n3"], ["n4"]]);
});

test("a batch waits as long as the most patient of its callers", async () => {
  const world = new BatcherBench();
  world.renew("a", { timeoutMs: 50 });
  world.renew("b", { timeoutMs: 700 });
  await world.clock.settle();
  expect(world.entries[0]?.timeoutMs).toBe(700);
});

test("while nobody leads renewals wait in one batch, each up to its own timeout", async () => {
  const world = new BatcherBench();
  world.leaderServerId = undefined;
  world.isLeader = false;
  const short = world.renew("a", { timeoutMs: 250 });
  const long = [world.renew("b"), world.renew("c")];
  await world.clock.advance(249);
  expect(short.value).toBeUndefined();
  await world.clock.advance(1);
  expect(short.value).toEqual({ kind: "failed", outcome: "notApplied", reason: "noLeader" });
  world.leaderServerId = 2;
  await world.clock.advance(INTERVAL_MS);
  expect(world.entries.map(({ nodeIds }) => nodeIds)).toEqual([["b", "c"]]);
  expect(long.map(({ value }) => value?.kind)).toEqual(["answered", "answered"]);
  await world.clock.advance(2_000);
  expect(world.entries).toHaveLength(1);
});

test("what certainly had no effect is sent again, first, when a leader is known", async () => {
  const world = new BatcherBench();
  world.fail = { kind: "failed", outcome: "notApplied", reason: "leaderChanged" };
  const early = world.renew("a");
  await world.clock.settle();
  const late = world.renew("b");
  world.fail = undefined;
  await world.clock.advance(INTERVAL_MS);
  expect(world.entries.map(({ nodeIds }) => nodeIds)).toEqual([["a"], ["a", "b"]]);
  expect([early.value?.kind, late.value?.kind]).toEqual(["answered", "answered"]);
});

test("changes that weigh too much are cut short: that answer extends nothing (law 8)", async () => {
  const world = new BatcherBench();
  const range = rangeWith({ startKey: new Uint8Array(200 * 1024), epoch: 1 as Epoch });
  world.changes = [1, 2].map((at) => ({ revision: at as Revision, kind: "expired", range }));
  const one = { timeoutMs: 1_000, isForwarded: true };
  const both = world.batcher.renew([renewal("a"), renewal("b")], one);
  await world.clock.settle();
  const outcome = await both;
  if (outcome.kind !== "answered") throw new Error("it is answered");
  expect(outcome.answers[0]?.kind).toBe("extended");
  expect(outcome.answers[1]).toEqual({ kind: "viewTooOld", floor: outcome.revision });

  // Grants only tell that the watch lags, so a node that is being given many still gets deadlines.
  world.changes = [1, 2, 3, 4, 5].map((at) => ({
    revision: at as Revision,
    kind: "granted",
    range,
  }));
  const [joining] = await Promise.all([
    world.batcher.renew([renewal("a")], one),
    world.clock.advance(100),
  ]);
  expect(joining).toMatchObject({ answers: [{ kind: "extended", changes: [{ revision: 5 }] }] });
});

test.each([
  { grants: 32, listed: 34 },
  { grants: 2_000, listed: 3 },
])("a bulk of grants is told by its last, among all other changes: %o", async (sizes) => {
  const world = new BatcherBench();
  const read = new Set<number>();
  const kinds = ["expired", ...Array<"granted">(sizes.grants).fill("granted"), "released"] as const;
  world.changes = kinds.map((kind, at) => ({
    revision: at as Revision,
    kind,
    get range() {
      read.add(at);
      return rangeWith({});
    },
  }));
  const seen = world.renew("a");
  await world.clock.settle();
  const answer = seen.value?.kind === "answered" ? seen.value.answers[0] : undefined;
  if (answer?.kind !== "extended") throw new Error("it is extended");
  const revisions = answer.changes.map(({ revision }) => revision);
  expect(revisions).toHaveLength(sizes.listed);
  expect([revisions[0], ...revisions.slice(-2)]).toEqual([0, sizes.grants, sizes.grants + 1]);
  expect(read.size).toBe(sizes.listed);
});

test("a failure is that of every renewal in the batch, as certain as it was", async () => {
  const world = new BatcherBench();
  world.fail = { kind: "failed", outcome: "unknown", reason: "deadlineExceeded" };
  const outcomes = ["a", "b"].map((nodeId) => world.renew(nodeId));
  await world.clock.settle();
  for (const { value } of outcomes) expect(value).toEqual(world.fail);
  expect(world.batcher.counts).toEqual({ extended: 0, refused: 0, failed: 2 });
});

test("a forwarded renewal that finds another leader goes back, own ones go on to it", async () => {
  const world = new BatcherBench();
  const first = world.renew("a");
  await world.clock.settle();
  expect(first.value?.kind).toBe("answered");
  const forwarded = world.renew("b", { isForwarded: true });
  const own = world.renew("c");
  world.isLeader = false;
  await world.clock.advance(INTERVAL_MS);
  expect(forwarded.value).toEqual({ kind: "failed", outcome: "notApplied", reason: "notLeader" });
  expect(own.value?.kind).toBe("answered");
  expect(world.entries.map(({ nodeIds }) => nodeIds)).toEqual([["a"], ["c"]]);
});

/** A server whose shard group is scripted: what the forwarded handler does with a command. */
function server(world: BatcherBench): {
  handle: (request: ShardRequest) => Promise<unknown>;
  manners: object[];
  proposed: Uint8Array[];
} {
  const machine = new ShardMachine(GROUP);
  const proposed: Uint8Array[] = [];
  const manners: object[] = [];
  const proposeEncoded = (command: Uint8Array, _: number, manner: object): Promise<unknown> => {
    proposed.push(command);
    manners.push(manner);
    return Promise.resolve({ kind: "failed", outcome: "unknown", reason: "leaderChanged" });
  };
  const access = {
    group: GROUP,
    get isLeader() {
      return world.isLeader;
    },
    replica: { machine, proposeEncoded, appliedIndex: 3 },
  } as unknown as ShardAccess;
  const groups = {
    root: { group: 0 },
    shards: new Map([[GROUP, { access }]]),
    clock: { nowMs: () => 0 as MonotonicMs },
  } as unknown as ClusterGroups;
  const handler = forwardedHandler(groups, new Map([[GROUP, world.batcher]]));
  const handle = (request: ShardRequest): Promise<unknown> =>
    handler({ group: GROUP, command: machine.encodeRequest(request), timeoutMs: 500 });
  return { handle, manners, proposed };
}

test("forwarded renewals share the leader's next entry, and come back as the machine's answer", async () => {
  const world = new BatcherBench();
  const { handle, proposed } = server(world);
  const own = world.renew("own");
  const command = { kind: "renew", renewals: [renewal("a"), renewal("old")] } as const;
  const answer = handle({ requestId: undefined, command });
  await world.clock.settle();
  expect(world.entries.map(({ nodeIds }) => nodeIds)).toEqual([["own", "a", "old"]]);
  expect(own.value?.kind).toBe("answered");
  const applied = (await answer) as { kind: string; result: Uint8Array };
  expect(applied.kind).toBe("applied");
  const decoded = new ShardMachine(GROUP).decodeAnswer(applied.result);
  expect(decoded).toMatchObject({
    value: { revision: 101, result: { answers: [{ kind: "extended" }, { kind: "viewTooOld" }] } },
  });
  expect(proposed).toEqual([]);
});

test("a large forwarded command waits without its decoded form", async () => {
  const { handle, manners } = server(new BatcherBench());
  for (const length of [1, 1_000]) {
    const ranges = Array.from({ length }, () => ({ rangeId: "1.2.3", epoch: 1 }));
    const command = { kind: "accept", nodeId: "a", incarnation: 1, ranges };
    await handle({ requestId: undefined, command } as unknown as ShardRequest);
  }
  expect(manners).toMatchObject([{ request: { command: {} } }, { request: undefined }]);
});

test("other commands are proposed here, with what came of them; a follower refuses all", async () => {
  const world = new BatcherBench();
  const { handle, proposed } = server(world);
  const expire: ShardRequest = { requestId: undefined, command: { kind: "expire" } };
  expect(await handle(expire)).toEqual({
    kind: "failed",
    outcome: "unknown",
    reason: "leaderChanged",
  });
  expect(proposed).toHaveLength(1);
  world.isLeader = false;
  const command = { kind: "renew", renewals: [renewal("a")] } as const;
  const refused = { kind: "failed", outcome: "notApplied", reason: "notLeader" };
  expect(await handle(expire)).toEqual(refused);
  expect(await handle({ requestId: undefined, command })).toEqual(refused);
  expect(proposed).toHaveLength(1);
  expect(world.entries).toEqual([]);
});

test("a timer that fires early, as Node's do, makes no more entries than one an interval", async () => {
  const world = new BatcherBench();
  const { clock, entries } = world;
  const after = clock.after.bind(clock);
  vi.spyOn(clock, "after").mockImplementation((ms, run) => after(Math.max(1, ms - 2), run));
  for (const nodeId of ["a", "b"]) {
    world.renew(nodeId);
    await clock.settle();
  }
  await clock.advance(2 * INTERVAL_MS);
  expect((entries[1]?.atMs ?? 0) - (entries[0]?.atMs ?? 0)).toBe(INTERVAL_MS);
});
