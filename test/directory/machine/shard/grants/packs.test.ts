/**
 * Packed entries in the shard machine: each command is judged, answered and remembered alone.
 */

import { expect, test } from "vitest";
import { REQUEST_MEMORY_MS } from "../../../../../src/common/base/time/request-timing.ts";
import type { RequestId } from "../../../../../src/directory/machine/common/requests/request-ids.ts";
import {
  type Pack,
  PACK_RANGES_MAX,
  shardPacker,
} from "../../../../../src/directory/machine/shard/grants/packs.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import type { RangeRecord } from "../../../../../src/directory/machine/shard/types.ts";
import { grantItem, GROUP, ShardHarness, type Step } from "../harness.ts";

type Member = Pack["requests"][number];

function setUp(count = 4) {
  const shard = new ShardHarness();
  shard.stamp = { wallMs: 1 };
  const keyspaceId = shard.keyspace("orders");
  shard.split(keyspaceId, ...Array.from({ length: count - 1 }, (_, at) => String(1_000 + at)));
  shard.open("a");
  shard.open("b");
  const all = () => shard.ranges(keyspaceId);
  const range = (at: number) => all()[at] as RangeRecord;
  const pack = (...requests: Member[]) => shard.apply({ kind: "pack", requests });
  return { shard, all, range, pack };
}

function grant(range: RangeRecord, nodeId: string, clientId?: string): Member {
  const id = { clientId, sequence: 1, seenRevision: 1, acknowledgedBelow: 0 } as RequestId;
  const items = [grantItem(range, nodeId)];
  const command = { kind: "grant", items, onlyUnowned: false, handOver: false } as const;
  return { requestId: clientId === undefined ? undefined : id, command };
}

function report(kind: "takeOver" | "giveUp", { rangeId, epoch }: RangeRecord): Member {
  const ranges = [{ rangeId, epoch, descriptorRevision: 0, handOverRevision: 0 }];
  return { requestId: undefined, command: { kind, nodeId: "a", incarnation: 1, ranges } } as never;
}

function outcomes({ result: whole }: Step): string[] {
  if (whole.kind !== "packDone") throw new Error(whole.kind);
  return whole.answers.map(({ replayed, result }) => {
    if (replayed) return "replayed";
    if (result.kind === "rangesJudged") return result.outcomes[0]?.refused ?? "done";
    if (result.kind === "grantsDone") return String(result.outcomes[0]?.kind);
    return result.kind === "refused" ? result.reason : result.kind;
  });
}

test("a rejected command leaves its neighbours alone, and their grants share one event", () => {
  const { all, range, pack } = setUp();
  const step = pack(grant(range(0), "a"), grant(range(1), "nobody"), grant(range(2), "b"));
  expect(outcomes(step)).toEqual(["granted", "noSession", "granted"]);
  expect(all().map(({ epoch }) => epoch)).toEqual([step.revision, 0, step.revision, 0]);
  expect(step.events.map(({ changes }) => changes.length)).toEqual([2]);
});

test("grants, accepts and releases mix, and a release reaches the successor", () => {
  const { all, range, pack } = setUp();
  pack(...[0, 1, 2].map((at) => grant(range(at), "a")));
  pack(grant(range(1), "b"));
  const releases = [report("giveUp", range(2)), report("giveUp", range(1))];
  const step = pack(report("takeOver", range(0)), ...releases, grant(range(3), "a"));
  expect(outcomes(step)).toEqual(["done", "done", "done", "granted"]);
  expect(all().map(({ owner }) => owner?.nodeId)).toEqual(["a", "b", undefined, "a"]);
});

test("a request is the same request alone and in any pack", () => {
  const { shard, range, pack } = setUp();
  const [alone, packed] = [grant(range(0), "a", "x"), grant(range(1), "a", "y")];
  shard.apply(alone.command, alone.requestId);
  const first = pack(alone, packed);
  expect(outcomes(first)).toEqual(["replayed", "granted"]);
  const { answer } = shard.apply(packed.command, packed.requestId);
  expect(answer).toMatchObject({ replayed: true, revision: first.revision });
  expect(outcomes(pack(grant(range(2), "a", "y")))).toEqual(["requestIdReused"]);
});

test("a caller that guesses the entry's revision cannot give two owners one epoch", () => {
  const { shard, range, pack } = setUp();
  const next = shard.revision + 1;
  const guessed = { ...range(0), epoch: next, descriptorRevision: next } as RangeRecord;
  const second = grant(guessed, "b", "x");
  const step = pack(grant(range(0), "a"), report("giveUp", guessed), second);
  expect(outcomes(step)).toEqual(["granted", "packConflict", "packConflict"]);
  expect(outcomes(pack(second))).toEqual(["successorRecorded"]);
});

test("a repeated id, and a command beyond the limit, are rejected at apply", () => {
  const { all, range, pack } = setUp(PACK_RANGES_MAX + 1);
  const twice = pack(grant(range(0), "a", "x"), grant(range(1), "a", "x"));
  expect(outcomes(twice)).toEqual(["granted", "packConflict"]);
  const tooMany = pack(...all().map((one) => grant(one, "a")));
  expect(outcomes(tooMany).slice(-2)).toEqual(["granted", "packConflict"]);
});

test("what is due ends before the first command", () => {
  const { shard, range, pack } = setUp();
  pack(grant(range(0), "a"));
  shard.timeMs += 3_000;
  const step = pack(report("takeOver", range(0)), grant(range(1), "b"));
  expect(outcomes(step)).toEqual(["notOwner", "granted"]);
  expect(step.events.map(({ cause }) => cause)).toEqual(["expired", "granted"]);
});

test("a restored replica forgets a pack's answers exactly as one that applied it", () => {
  const { shard, all, pack } = setUp(100);
  // A snapshot lists the clients in the opposite order.
  pack(...all().map((one, at) => grant(one, "a", `client-${999 - at}`)));
  shard.advance(20_000);
  const twin = new ShardMachine(GROUP);
  const [cut, restore] = [shard.machine.openCut(), twin.beginRestore()];
  for (let piece = cut.next(); piece !== undefined; piece = cut.next()) restore.accept(piece);
  expect(restore.finish().ok).toBe(true);
  expect(twin.state.requests.answerBytes).toBe(shard.machine.state.requests.answerBytes);
  const { revision } = shard.advance(REQUEST_MEMORY_MS);
  const meta = { index: revision, term: 1, timeMs: shard.timeMs } as never;
  twin.apply(meta, { ...twin.expireRequest(), ...shard.stamp });
  expect(twin.digest()).toBe(shard.machine.digest());
  expect(twin.state.requests.answerCount).toBe(0);
});

test("a pack keeps its bytes, and no other command can be read from one", () => {
  const { shard, range } = setUp();
  const { machine } = shard;
  const packer = shardPacker(() => 4);
  const requests = [grant(range(0), "a", "x"), report("giveUp", range(1))];
  const joined = packer.join(requests.map((one) => machine.encodeRequest(one)));
  expect(Buffer.from(joined).toString("hex")).toMatchInlineSnapshot(
    `"00b402010178010100070105312e322e300002016100000000160161010105312e322e31000000"`,
  );
  const value = { command: { kind: "pack", requests } };
  expect(machine.decodeRequest(joined)).toEqual({ ok: true, value });
  const renewal = { requestId: undefined, command: { kind: "renew", renewals: [] } } as const;
  expect(packer.begin()(renewal)).toBe(false);
  for (const other of [joined, machine.encodeRequest(renewal)]) {
    expect(machine.decodeRequest(packer.join([other])).ok).toBe(false);
  }
});
