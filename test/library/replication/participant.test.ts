// One step of the seat may reshape the same keys several times, and reports that only afterwards.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { ParticipantEntry } from "../../../src/library/fence/participant.ts";
import type { OwnerContext } from "../../../src/library/replication/owner/context.ts";
import {
  type ParticipantParts,
  ReplicationParticipant,
} from "../../../src/library/replication/owner/participant.ts";
import { ReplicatedRange } from "../../../src/library/replication/owner/replicated-range.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";

/** The bounds are two letters, and the first is also the range's id. */
function entryOf([start = "", end = ""]: string): ParticipantEntry {
  const span = { startKey: utf8ToBytes(start), endKey: utf8ToBytes(end) };
  return { range: { keyspace: "kv", rangeId: start, epoch: 1, span } } as ParticipantEntry;
}

test.each([
  ["am mz", "az"],
  ["am mz", "at tz"],
  ["am mz", "ag gm mt tz"],
  ["ag gm mz", "am mz", "az"],
])("every range is replicated after %s and %s in one step", (...steps) => {
  let table = [entryOf("az")];
  const get = (id: string) => table.find(({ range }) => range.rangeId === id);
  const started: ReplicatedRange[] = [];
  const parts = {
    ranges: { get, all: () => table, within: () => [] },
    seat: { recordOf: (id: string) => ({ descriptor: get(id)?.range }) },
    start: (record: RangeRecord) => {
      started.push(new ReplicatedRange({} as OwnerContext, record, () => true));
      return started.at(-1);
    },
    onEnded: () => {},
  };
  const participant = new ReplicationParticipant(parts as unknown as ParticipantParts);
  for (const entry of table) participant.onLease(entry, "accepted");
  const changes = steps.map((bounds) => {
    const before = table;
    table = bounds.split(" ").map(entryOf);
    return { before, after: table };
  });
  for (const change of changes) participant.onReshaped(change);
  expect(participant.all().map(({ span }) => span)).toEqual(table.map(({ range }) => range.span));
  expect(started.filter(({ hasEnded }) => !hasEnded)).toEqual(participant.all());
  for (const entry of table) {
    expect(participant.hasRangeIn("kv")).toBe(true);
    participant.onEnded(entry);
  }
  expect(participant.hasRangeIn("kv")).toBe(false);
});
