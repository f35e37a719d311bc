// Which copy of a span wins after a restore, and what a node reports of its copies.
import { expect, test } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import type { Claim } from "../../../src/directory/machine/shard/restore/claims.ts";
import { ofKeyspace, verdictOf } from "../../../src/directory/machine/shard/restore/verdict.ts";
import { epochMarks } from "../../../src/library/replication/epoch-marks.ts";
import { markToClaim } from "../../../src/directory/server/features/backups/epoch-reports.ts";

/** "a owner 5 4.2 @3": node, kind, epoch, and optionally position and epoch floor. */
function claimOf(text: string): Claim {
  const [nodeId, kind, epoch, at, floor = "@0"] = text.split(" ");
  const [written, offset] = at?.split(".").map(Number) ?? [];
  const isSaved = kind === "recorded" || kind === "listed";
  return {
    kind,
    nodeId,
    dataUuid: nodeId,
    incarnation: isSaved ? 0 : 1,
    epoch: Number(epoch),
    epochFloor: at !== undefined || isSaved ? Number(floor.slice(1)) : undefined,
    position: at && { epoch: written, offset },
  } as Claim;
}

// The last column has the holder and its epoch, and then the same after an accepted loss.
test.each([
  ["the owner wins a tie", "a replica 5 5.1, b owner 5 5.1", "b5 b5"],
  ["a rolled-back owner loses", "a recorded 5, a owner 5 5.1, b replica 5 5.2", "b5 b5"],
  ["an emptied owner loses", "a recorded 5, a granted 7, b replica 5 5.2", "b5 b5"],
  ["an Accept wins nothing", "a recorded 7, a owner 7 0.0, b replica 5 5.2", "b5 b5"],
  ["a listed replica is current", "a recorded 7, b listed 5, b replica 5 5.2", "b5 b5"],
  ["a rolled-back replica is not", "a recorded 7, b listed 6, b replica 5 5.2", "a7 a7"],
  ["an unused grant is no loss", "a recorded 7, a granted 7, a owner 5 5.1", "a5 a5"],
  ["a disk older than the backup is stale", "a recorded 7, a owner 5 5.1", "-7 a5"],
  ["a later partial copy shows a loss", "a owner 5 5.1, b partial 7", "-7 a5"],
  ["so does the emptied target of a move", "a owner 5 5.1, b granted 7", "-7 a5"],
  ["an owner without a position beats its replica", "a owner 5, b replica 5 5.1", "a5 a5"],
  ["but not a later one", "a owner 5, b replica 7 5.1", "b7 b7"],
  ["data from before the mover counts", "a recorded 5, b granted 7", "b7 b7"],
  ["two owners of an epoch cannot be told apart", "a owner 7, b owner 7", "7 7"],
  ["a later keyspace does not count", "a owner 5 5.1, b owner 8 8.1 @6, c owner 9", "a5 a5"],
])("%s", (_name, text, wanted) => {
  const claims = text.split(", ").map(claimOf);
  for (const order of [claims, claims.toReversed()]) {
    const verdicts = [false, true].map((loss) => verdictOf(ofKeyspace(order, 0 as Epoch), loss));
    const told = verdicts.map(({ epoch, holder }) => `${holder?.nodeId ?? "-"}${epoch}`);
    expect(told.join(" ")).toBe(wanted);
  }
});

function spanOf(from: number, to: number) {
  return { startKey: Uint8Array.of(from), endKey: Uint8Array.of(to) };
}

test("a node reports each copy, and the marks that its copies do not account for", () => {
  const rows = [
    ["kv", 0, "owner", 3],
    ["kv@4", 0, "owner", 9],
    ["kv", 1, "copy", 5],
    ["kv", 2, "dropping", 9],
    ["kv@4", 3, "dropped", 5],
    ["#kept/kv", 4, "copy", 9],
  ] as const;
  const copies = rows.map(([namespace, at, role, epoch]) => {
    return { keyspace: "kv", namespace, span: spanOf(at, at + 1), role, epoch };
  });
  const marks = epochMarks([{ keyspace: "kv", span: spanOf(0, 5), epoch: 9 as Epoch }], copies);
  const told = marks.map(({ epoch, epochFloor = "?", holds, isCopy, span }) => {
    return `${span.startKey[0]}-${span.endKey?.[0]} ${holds} ${epoch}@${epochFloor} ${isCopy}`;
  });
  expect(told).toEqual([
    "0-1 complete 3@0 false",
    "0-1 complete 9@4 false",
    "1-2 complete 5@0 true",
    "2-3 partial 9@0 true",
    "3-4 nothing 5@4 true",
    "1-2 unrecorded 9@? false",
    "4-5 unrecorded 9@? false",
    "3-4 unrecorded 9@? true",
  ]);
});

// The node has stored a grant under epoch 30, and was killed before it accepted it.
test.each([
  ["nothing else", []],
  ["an earlier keyspace that was purged", [["kv", "dropped", 5]]],
  ["an earlier keyspace that is being purged", [["kv@2", "dropping", 5]]],
  ["half a copy of an earlier keyspace", [["kv@2", "partial", 5]]],
  ["a whole copy of an earlier keyspace", [["kv", "copy", 5]]],
  ["a later keyspace that was purged", [["kv@40", "dropped", 0]]],
] as const)("an unused grant is no loss at a node that also has %s", (_name, others) => {
  const [keyspace, span] = ["kv", spanOf(0, 1)];
  const position = { epoch: 20, offset: 1 };
  const copies = [
    { keyspace, namespace: "kv@10", span, role: "owner", epoch: 20, position } as const,
    ...others.map(([namespace, role, epoch]) => ({ keyspace, namespace, span, role, epoch })),
  ];
  const reporter = { nodeId: "a", dataUuid: "a", incarnation: 1 };
  const claims = epochMarks([{ keyspace, span, epoch: 30 as Epoch }], copies).map((mark) =>
    Object.assign(markToClaim(mark), reporter),
  );
  expect(verdictOf(ofKeyspace(claims, 10 as Epoch), false).holder?.nodeId).toBe("a");
});
