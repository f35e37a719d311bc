/**
 * A watch of one incarnation follows the descriptors and successors of what it owns, and no more.
 */

import { expect, test } from "vitest";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import { matchesRecord, type WatchFilter } from "../../src/directory/fanout/filter.ts";
import { WatchCursor } from "../../src/directory/fanout/watch-cursor.ts";
import type { Owner, RangeRecord } from "../../src/directory/machine/shard/types.ts";
import { there } from "../there.ts";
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
    const frame = cursor.next();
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
