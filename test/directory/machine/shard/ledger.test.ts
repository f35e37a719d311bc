// The ledger: answers against a record of every past state, who asked, mass changes and retention.
import { expect, test } from "vitest";
import type { LogIndex, LogTimeMs, Revision, Term } from "../../../../src/common/base/brands.ts";
import { type Bytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import type { ShardCommand } from "../../../../src/directory/machine/shard/commands.ts";
import { LEDGER_BYTES_MAX } from "../../../../src/directory/machine/shard/ledger/ledger.ts";
import {
  type Moment,
  MomentQuery,
  PageQuery,
  type Query,
} from "../../../../src/directory/machine/shard/ledger/queries.ts";
import {
  type PastRange,
  recordsIn,
} from "../../../../src/directory/machine/shard/ledger/records.ts";
import { Rewind } from "../../../../src/directory/machine/shard/ledger/rewind.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { there } from "../../../kit/there.ts";
import { drain, restore, snapshotOf } from "../snapshots.ts";
import { grantItem, GROUP, ShardHarness, shardWithOwner } from "./harness.ts";
import { ownedRange } from "./moves/harness.ts";
import { RandomRun } from "./random/random-run.ts";

const KEY = utf8ToBytes("x");

function rangeAt({ state }: ShardMachine, key: Bytes, keyspaceId = 1) {
  return there(state.keyspaces.get(keyspaceId)?.ranges.floorValue(key)).record;
}

function rewindOf(machine: ShardMachine, key: Bytes, keyspaceId = 1): Rewind {
  const span = { startKey: key, endKey: Uint8Array.of(...key, 0) };
  return new Rewind(keyspaceId, span, rangeAt(machine, key, keyspaceId));
}

function feed<Q extends Query>({ state }: ShardMachine, query: Q): Q {
  there(state.ledger)
    .page(Infinity)
    .blocks.every((block) =>
      recordsIn(block)
        .toReversed()
        .every((record) => query.take(record)),
    );
  return query;
}

function answerAt(machine: ShardMachine, key: Bytes, moment: Moment, keyspaceId = 1) {
  const query = feed(machine, new MomentQuery(rewindOf(machine, key, keyspaceId), moment));
  return query.answer(there(machine.state.ledger).floor);
}

function story({ machine }: ShardHarness): string[] {
  return feed(machine, new PageQuery(rewindOf(machine, KEY), 100))
    .changes.toReversed()
    .map(({ at }) => [at.cause, at.actor, at.reason].join(" ").trim());
}

function facts({ rangeId, startKey, endKey, epoch, owner }: PastRange): string {
  return [rangeId, startKey, endKey, epoch, owner?.nodeId, owner?.incarnation].join(" ");
}

function storedBytes({ state }: ShardMachine): number {
  return there(state.ledger)
    .page(Infinity)
    .blocks.reduce((sum, { length }) => sum + length, 0);
}

/** Without the harness's checks, which walk every range. */
function applyFast(machine: ShardMachine, command: ShardCommand, timeMs = 0): Revision {
  const index = (machine.revision + 1) as LogIndex;
  const meta = { index, term: 1 as Term, timeMs: timeMs as LogTimeMs };
  return machine.apply(meta, { requestId: undefined, command, wallMs: index }).revision;
}

test("after random entries and snapshots, every past state of a key is answered exactly", () => {
  const causes = new Set<string>();
  for (let seed = 1; seed <= 25; seed++) {
    const run = new RandomRun(seed);
    const { shard } = run;
    const follower = new ShardMachine(GROUP);
    const past = Array.from({ length: 300 }, (_, at) => {
      shard.stamp = { wallMs: 1 + at };
      const { meta, request } = run.step();
      follower.apply(meta, request && { ...request, ...shard.stamp });
      if (at % 50 === 0) expect(restore(follower, snapshotOf(follower)).ok).toBe(true);
      const ranges = [...shard.machine.state.keyspaces.keys()].flatMap((id) => shard.ranges(id));
      return { revision: shard.revision, ranges };
    });
    expect(follower.digest()).toBe(shard.machine.digest());
    for (const { keyspaceId, startKey } of there(past.at(-1)).ranges) {
      for (const { revision, ranges } of past) {
        const was = ranges.find(
          (one) => one.keyspaceId === keyspaceId && spanContains(one, startKey),
        );
        const answer = answerAt(follower, startKey, { revision }, keyspaceId);
        const [got, wanted] =
          answer.kind === "found"
            ? [facts(answer.range), facts(there(was))]
            : [`${answer.kind} ${was?.epoch ?? 0}`, "beforeMap 0"];
        expect(got, `seed ${seed}, revision ${revision}`).toBe(wanted);
        if (answer.kind === "found") causes.add(there(answer.until ?? answer.since).at.cause);
      }
    }
  }
  const common = ["granted", "grantedNow", "expired", "released", "restarted", "split", "merged"];
  expect([...causes]).toEqual(expect.arrayContaining(common));
}, 120_000);

test("a retry with another stamp is a replay, and adds nothing", () => {
  const { shard, rangeId } = shardWithOwner();
  shard.open("b");
  const command = {
    kind: "grantNow",
    items: [grantItem(shard.range(rangeId), "b")],
    why: "hung",
  } as const;
  const id = { clientId: "c", sequence: 1, seenRevision: shard.revision, acknowledgedBelow: 0 };
  shard.stamp = { wallMs: 5, actor: "operator/ann" };
  shard.apply(command, id);
  shard.stamp = { wallMs: 9, actor: "operator/bob" };
  expect(shard.apply(command, id).answer.replayed).toBe(true);
  expect(story(shard)).toEqual(["grantedNow operator/ann hung"]);
});

test("a successor's grant names who asked for it, not the entry that ended the lease", () => {
  const { shard, rangeId } = shardWithOwner();
  shard.open("b");
  shard.stamp = { wallMs: 5, actor: "operator/ann", reason: "disk swap" };
  shard.grant(rangeId, "b");
  shard.stamp = { wallMs: 9, actor: "node/c" };
  shard.timeMs += 4_000;
  shard.open("c");
  expect(story(shard)).toEqual(["expired", "granted operator/ann disk swap"]);
});

test("an approved split and a move name who asked for them", () => {
  const { shard, rangeId } = ownedRange();
  shard.stamp = { wallMs: 5, actor: "operator/ann", reason: "hot" };
  shard.splitAt(rangeId, "m", false);
  shard.stamp = { wallMs: 6, actor: "node/a" };
  shard.splitAt(rangeId, "m");
  const right = rangeAt(shard.machine, KEY).rangeId;
  shard.stamp = { wallMs: 7, actor: "operator/bob", reason: "full" };
  const { moveId } = shard.moveTo(right, "b", "handOver");
  shard.stamp = { wallMs: 8, actor: "node/a" };
  shard.report(right, "b", "confirmed");
  expect(story(shard)).toEqual([
    "split operator/ann hot",
    "released node/a",
    `granted operator/bob move ${moveId}: full`,
  ]);
});

test("two nodes' 40,000 leases end in one entry: about a byte each, and each owner is known", () => {
  const shard = new ShardHarness();
  const { machine } = shard;
  const keyspaceId = shard.keyspace("kv");
  for (const nodeId of ["a", "b"]) shard.open(nodeId);
  const rows = Array.from({ length: 50_000 }, (_, at) => ({
    startKey: utf8ToBytes(at === 0 ? "" : String(100_000 + at)),
    intendedNodeId: ["a", "b", "a", "b", undefined][at % 5],
  }));
  const named = { importId: "i", keyspaceId };
  applyFast(machine, { kind: "stageImport", ...named, part: 0, rows });
  const owned = applyFast(machine, { kind: "commitImport", ...named, rowCount: rows.length });
  const before = storedBytes(machine);
  const expired = applyFast(machine, { kind: "expire" }, 60_000);
  expect(storedBytes(machine) - before).toBeLessThan(41_000);
  for (const { startKey, intendedNodeId } of [...rows.slice(0, 5), ...rows.slice(-5)]) {
    const owners = [owned, expired].map((revision) => {
      const answer = answerAt(machine, startKey, { revision });
      return answer.kind === "found" ? answer.range.owner?.nodeId : answer.kind;
    });
    expect(owners).toEqual([intendedNodeId, undefined]);
  }
});

test("a full ledger drops its oldest changes and says so, alike on a restored replica", () => {
  const { shard } = shardWithOwner();
  const { machine } = shard;
  shard.open("b");
  const swap = (on: ShardMachine, count: number): void => {
    for (let done = 0; done < count; done++) {
      const items = [grantItem(rangeAt(on, KEY), done % 2 === 0 ? "b" : "a")];
      applyFast(on, { kind: "grantNow", items, why: "w".repeat(5_000) });
    }
  };
  swap(machine, 2_002);
  const cut = machine.openCut(2 * LEDGER_BYTES_MAX);
  const { next } = there(machine.state.ledger).page(16);
  const nextPage = ({ state }: ShardMachine) => there(state.ledger).page(1, next);
  const promised = nextPage(machine);
  swap(machine, 10);
  const follower = new ShardMachine(GROUP);
  expect(restore(follower, there(drain(cut)[0])).ok).toBe(true);
  swap(follower, 10);
  expect(follower.digest()).toBe(machine.digest());
  expect(nextPage(follower)).toEqual(promised);
  expect(storedBytes(follower)).toBeLessThanOrEqual(LEDGER_BYTES_MAX);
  const { revision, wallMs } = there(follower.state.ledger).floor;
  for (const moment of [{ revision }, { wallMs }]) {
    expect(answerAt(follower, KEY, moment)).toMatchObject({ range: { epoch: revision } });
  }
  for (const moment of [{ revision: (revision - 1) as Revision }, { wallMs: wallMs - 1 }]) {
    expect(answerAt(follower, KEY, moment).kind).toBe("beforeRetention");
  }
});
