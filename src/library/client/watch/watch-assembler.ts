/**
 * Turns the frames of one watch stream into whole frames: a cut snapshot or a cut revision is held
 * back until its last part is there, so that whoever acts on a frame acts on a complete one.
 *
 * It also holds the stream to its promise (law 21): per group, revisions strictly increase, nothing
 * comes twice, progress never goes back, and nothing comes before the snapshot that was asked for.
 * The cost: a snapshot is in memory twice while it is put together.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import type { RangeChange, RangeRecord, WatchFrame } from "../../../common/wire/api.ts";

/** What has been delivered up to, per group: kept over all streams of one watch. */
export type Positions = Map<GroupId, Revision>;

/** "more": held back. "violation": the stream is not to be trusted any further. */
export type Assembled =
  | { readonly kind: "frame"; readonly frame: WatchFrame }
  | { readonly kind: "more" }
  | { readonly kind: "violation"; readonly what: string };

interface RevisionParts {
  readonly revision: Revision;
  readonly coalescedAfter: Revision | undefined;
  readonly changes: RangeChange[];
}

interface Held {
  readonly frame: WatchFrame;
  readonly position: Revision;
}

export type SnapshotFrame = Extract<WatchFrame, { kind: "snapshot" }>;
type ChangesFrame = Extract<WatchFrame, { kind: "changes" }>;

/** For one stream; a new stream gets a new assembler, and half of what was cut is forgotten. */
export class FrameAssembler {
  readonly #positions: Positions;
  #awaitsSnapshot: boolean;
  #snapshotParts: RangeRecord[] | undefined;
  /** Of the shards in the snapshot that is being put together. */
  readonly #snapshotAt: Positions = new Map();
  #snapshotIsMarked = false;
  #revisionParts: RevisionParts[] | undefined;
  #partsGroup: GroupId | undefined;
  /** Whole but for its addresses. */
  #held: Held | undefined;

  /** `positions` rises with every delivered frame; `awaitsSnapshot`: no token was sent. */
  constructor(positions: Positions, awaitsSnapshot: boolean) {
    this.#positions = positions;
    this.#awaitsSnapshot = awaitsSnapshot;
  }

  push(frame: WatchFrame): Assembled {
    if (this.#held !== undefined) return this.#onAddresses(this.#held, frame);
    const cutOff = this.#brokenOff(frame);
    if (cutOff !== undefined) return violation(cutOff);
    switch (frame.kind) {
      case "snapshot":
        return this.#onSnapshot(frame);
      case "changes":
        return this.#onChanges(frame);
      case "progress": {
        if (this.#awaitsSnapshot) return violation("progress before the snapshot");
        const { group, revision } = frame.header;
        const position = this.#position(group);
        if (revision < position) return violation(`progress fell from ${position} to ${revision}`);
        return this.#deliver(frame, revision);
      }
    }
  }

  #onSnapshot(frame: SnapshotFrame): Assembled {
    const { group, revision } = frame.header;
    if (frame.first !== (this.#snapshotParts === undefined)) {
      return violation("the parts of a snapshot are out of order");
    }
    if (revision < this.#position(group)) {
      return violation(`a snapshot at ${revision}, older than ${this.#position(group)}`);
    }
    this.#snapshotAt.set(group, revision);
    this.#snapshotIsMarked ||= frame.afterCompaction;
    const ranges = this.#snapshotParts ?? [];
    for (const range of frame.ranges) ranges.push(range);
    this.#snapshotParts = frame.last ? undefined : ranges;
    if (!frame.last) return { kind: "more" };
    const afterCompaction = this.#snapshotIsMarked;
    this.#snapshotIsMarked = false;
    this.#awaitsSnapshot = false;
    return this.#deliver({ ...frame, ranges, first: true, afterCompaction }, revision);
  }

  #onChanges(frame: ChangesFrame): Assembled {
    if (this.#awaitsSnapshot) return violation("changes before the snapshot");
    const { group } = frame.header;
    const revisions = this.#revisionParts ?? [];
    let cut = revisions.at(-1);
    let before = cut?.revision ?? this.#position(group);
    for (const { changes, coalescedAfter, revision } of frame.revisions) {
      if (cut !== undefined) {
        if (revision !== cut.revision) return violation(`revision ${cut.revision} broke off`);
        for (const change of changes) cut.changes.push(change);
        cut = undefined;
        continue;
      }
      if (revision <= before) return violation(`revision ${revision} came after ${before}`);
      before = revision;
      revisions.push({ revision, coalescedAfter, changes: [...changes] });
    }
    this.#partsGroup = group;
    this.#revisionParts = frame.continues ? revisions : undefined;
    if (frame.continues) return { kind: "more" };
    if (revisions.length === 0) return violation("changes without a revision");
    return this.#deliver({ ...frame, revisions, continues: false }, before);
  }

  #onAddresses({ frame, position }: Held, next: WatchFrame): Assembled {
    if (next.kind !== "progress") return violation(`addresses broken off by ${next.kind}`);
    this.#held = undefined;
    const { moreAddresses: _, ...whole } = frame;
    const { group } = next.header;
    const isOwn = group === frame.header.group;
    const more = (next.addresses ?? []).map((told) => (isOwn ? told : { ...told, group }));
    const addresses = [...(frame.addresses ?? []), ...more];
    return this.#deliver({ ...(next.moreAddresses ? frame : whole), addresses }, position);
  }

  /** What was cut must be finished by frames of its own kind, and a revision by its group. */
  #brokenOff(frame: WatchFrame): string | undefined {
    const isCut = this.#snapshotParts !== undefined || this.#revisionParts !== undefined;
    if (!isCut) return undefined;
    const kind = this.#snapshotParts === undefined ? "changes" : "snapshot";
    const isOfGroup = kind === "snapshot" || frame.header.group === this.#partsGroup;
    if (frame.kind === kind && isOfGroup) return undefined;
    return `cut ${kind} broken off by ${frame.kind} of group ${frame.header.group}`;
  }

  #deliver(frame: WatchFrame, position: Revision): Assembled {
    if (frame.resumeToken === undefined) return violation("a whole frame without a resume token");
    if (frame.moreAddresses) {
      this.#held = { frame, position };
      return { kind: "more" };
    }
    for (const [group, revision] of this.#snapshotAt) this.#positions.set(group, revision);
    this.#snapshotAt.clear();
    this.#positions.set(frame.header.group, position);
    return { kind: "frame", frame };
  }

  #position(group: GroupId): Revision {
    return this.#positions.get(group) ?? (0 as Revision);
  }
}

function violation(what: string): Assembled {
  return { kind: "violation", what };
}
