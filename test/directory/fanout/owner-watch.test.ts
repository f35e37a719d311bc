/**
 * A watch of one incarnation follows the descriptors and successors of what it owns, and no more.
 */

import { expect, test } from "vitest";
import type { Revision } from "../../../src/common/base/brands.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { matchesRecord, type WatchFilter } from "../../../src/directory/fanout/filter.ts";
import { OwnerIndex } from "../../../src/directory/fanout/owner-index.ts";
import { WatchCursor } from "../../../src/directory/fanout/watch-cursor.ts";
import {
  ListChanges,
  type ListedRows,
} from "../../../src/directory/machine/shard/ranges/store/range-list.ts";
import type {
  Owner,
  RangeRecord,
  RangeStatus,
} from "../../../src/directory/machine/shard/types.ts";
import { there } from "../../kit/there.ts";
import { ShardRun } from "./shard-run.ts";

function viewOf(records: Iterable<RangeRecord>): Set<string> {
  return new Set(
    [...records].map((one) => `${one.rangeId} ${one.descriptorRevision} ${one.successor?.nodeId}`),
  );
}

function follow(run: ShardRun, { incarnation, nodeId }: Owner, causes: Set<string>): () => void {
  const filter: WatchFilter = {
    keyspaceId: undefined,
    span: WHOLE_SPAN,
    nodeId,
    ownerIncarnation: incarnation,
  };
  const owned = (): RangeRecord[] =>
    run
      .present()
      .filter(({ owner }) => owner?.nodeId === nodeId && owner.incarnation === incarnation);
  const table = new Map(owned().map((one) => [one.rangeId, one]));
  const cursor = new WatchCursor({
    filter,
    history: run.history,
    snapshot: () => expect.fail("the history is long enough"),
    resumeAfter: run.history.revision,
    frameBytesMax: 100_000,
    failIfCompacted: true,
    everyRevision: true,
  });
  return () => {
    const frame = cursor.passOthers() ? undefined : cursor.next();
    const changes = frame?.kind === "changes" ? frame.revisions.flatMap((one) => one.changes) : [];
    for (const { after, before, cause } of changes) {
      causes.add(cause);
      const { rangeId } = there(after ?? before);
      expect(before !== undefined).toBe(table.delete(rangeId));
      if (cause === "accepted") expect(after?.descriptorRevision).toBe(run.history.revision);
      if (after !== undefined && matchesRecord(filter, after)) table.set(rangeId, after);
    }
    expect(viewOf(table.values())).toEqual(viewOf(owned()));
  };
}

test("over random lives of a shard", () => {
  const causes = new Set<string>();
  for (let seed = 1; seed <= 6; seed++) {
    const run = new ShardRun(seed, { changesMax: 10_000, revisionsMax: 10_000 });
    const checks = new Map<string, () => void>();
    for (let entry = 0; entry < 200; entry++) {
      run.step();
      for (const check of checks.values()) check();
      for (const owner of run.present().flatMap((record) => record.owner ?? [])) {
        const name = `${owner.nodeId} ${owner.incarnation}`;
        if (!checks.has(name)) checks.set(name, follow(run, owner, causes));
      }
    }
  }
  expect([...causes]).toEqual(expect.arrayContaining(["granted", "expired", "successorSet"]));
});

test("the index names each entry of an owner while a short history turns over", () => {
  const run = new ShardRun(3, { changesMax: 20, revisionsMax: 8 });
  const index = OwnerIndex.of(run.history);
  let foundCount = 0;
  for (let entry = 0; entry < 300; entry++) {
    run.step();
    if (entry % 3 > 0) continue;
    const { floor } = run.history;
    const expected = new Map<string, Set<Revision>>();
    for (const { events, revision } of run.history.after(floor)) {
      const records = events
        .flatMap(({ changes }) => [...changes])
        .flatMap((one) => [one.before, one.after]);
      for (const { nodeId } of records.flatMap((one) => one?.owner ?? []))
        expected.set(nodeId, (expected.get(nodeId) ?? new Set<Revision>()).add(revision));
    }
    for (const [nodeId, revisions] of expected) {
      const found = [...index.after(nodeId, floor)].map(({ revision }) => revision);
      expect(found).toEqual(expect.arrayContaining([...revisions]));
      foundCount += found.length;
    }
  }
  expect(foundCount).toBeGreaterThan(100);
});

test("many owners find their parts of one large event without each reading all of it", () => {
  const [ownerCount, length] = [100, 1_000];
  const statuses = (shift: number): RangeStatus[] =>
    Array.from({ length }, (_, at) => {
      return { owner: { nodeId: `n${(at + shift) % ownerCount}` } } as RangeStatus;
    });
  const keys = { id: String, key: () => WHOLE_SPAN.startKey };
  const rows = Int32Array.from({ length }, (_, at) => at);
  const listed = { keys, rows, ends: rows.map(() => -1) } as unknown as ListedRows;
  const changes = new ListChanges(listed, { before: statuses(1), after: statuses(0) });
  let looks = 0;
  for (let node = 0; node < ownerCount; node++) {
    const id = `n${node}`;
    const own = changes.select(WHOLE_SPAN, ({ owner }) => (looks++, owner?.nodeId === id), id);
    const isOwn = (at: number): boolean =>
      at % ownerCount === node || (at + 1) % ownerCount === node;
    expect([...own].map(({ after }) => Number(after?.rangeId))).toEqual([...rows].filter(isOwn));
  }
  expect(looks).toBeLessThan(25 * length);
});
