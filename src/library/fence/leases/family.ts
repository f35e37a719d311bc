/**
 * The lease keepers of a shard and of the shards that splits have made from it. A hold keeps its
 * number, its deadline and its admitted requests when it passes from one to another.
 */

import { defined } from "../../../common/base/assert.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { Span } from "../../../common/base/span.ts";
import type { KeyspaceSpan, RangeRecord } from "../../../common/wire/api.ts";
import type { EndedEpochs } from "./ended-epochs.ts";
import type { GivenUpRanges } from "./given-up-ranges.ts";
import type { Hold, HoldRun } from "./hold.ts";
import type { HoldTable } from "./hold-table.ts";

interface Member {
  readonly holds: HoldTable;
  readonly ended: EndedEpochs;
  readonly released: GivenUpRanges;
}

/** The ranges that are moved in one turn. */
const SLICE = 2_000;

export class KeeperFamily {
  /** Of the newest hold of any member. */
  lastNumber = 0;
  readonly members: Map<GroupId, Member> = new Map();
  /** Makes `Hold.entry`. A seat that is used without `cadastre.join` has no entries. */
  newEntry: ((record: RangeRecord) => object) | undefined;

  newRun(): HoldRun {
    const number = ++this.lastNumber;
    return { number, unbrokenSince: number };
  }

  hold(rangeId: string): Hold | undefined {
    return this.#first((holds) => holds.get(rangeId));
  }

  find(keyspace: string, key: Bytes): Hold | undefined {
    return this.#first((holds) => holds.find(keyspace, key));
  }

  within(keyspace: string, span: Span): readonly Hold[] {
    return [...this.members.values()].flatMap(({ holds }) => holds.within(keyspace, span));
  }

  /** Moves the next holds of a span to its new group, and returns them. None: all have moved. */
  handOn(
    parent: GroupId,
    { group, keyspace, span }: KeyspaceSpan & { readonly group: GroupId },
  ): readonly Hold[] {
    const from = defined(this.members.get(parent), "the parent is a member");
    const to = defined(this.members.get(group), "and so is the child");
    const moved = from.holds.within(keyspace, span, SLICE).map((before) => {
      const record = { ...before.record, descriptor: { ...before.descriptor, group } };
      const lease = to.holds.leaseWith(before.lease);
      const hold = before.with(lease, to.holds.compact(record, before));
      from.holds.delete(hold.rangeId);
      to.holds.put(hold);
      return hold;
    });
    // What was given up here may still be ours in the new group, and must stay given up.
    for (const note of moved.length === 0 ? from.released.within(keyspace, span) : []) {
      const { rangeId } = note.descriptor;
      to.released.note(rangeId, note);
      if (to.holds.get(rangeId) === undefined) to.ended.note(rangeId, note);
    }
    return moved;
  }

  #first(find: (holds: HoldTable) => Hold | undefined): Hold | undefined {
    for (const { holds } of this.members.values()) {
      const hold = find(holds);
      if (hold !== undefined) return hold;
    }
    return undefined;
  }
}
