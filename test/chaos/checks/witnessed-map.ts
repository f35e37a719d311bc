/**
 * The map of the shard at every revision since a round began, from the frames of one watch: what
 * everything else that clients were told must agree with. The grants that it tells of are checked
 * as they come.
 */

import type { Revision } from "../../../src/common/base/brands.ts";
import type { RangeRecord, RevisionChanges, WatchFrame } from "../../../src/common/wire/api.ts";
import type { Witness } from "../history/judge.ts";
import { checkTiling } from "../../sim/checkers/p15-tiling.ts";
import { EpochsChecker } from "../../sim/checkers/p17-epochs.ts";
import { type MapHistory, RangeVersions } from "../../sim/properties/range-versions.ts";
import { machineRecordOf } from "../../sim/properties/wire-records.ts";
import { type Violation, violationOf } from "./violation.ts";

export class WitnessedMap implements MapHistory {
  readonly versions: RangeVersions = new RangeVersions();
  readonly keyspaceIds: Map<string, number> = new Map();
  readonly violations: Violation[] = [];
  readonly #epochs = new EpochsChecker();
  readonly #start: RangeRecord[] = [];
  readonly #changes: RevisionChanges[] = [];
  #startRevision: number | undefined;
  #revision = 0;

  /** Up to here everything is known. */
  get revision(): number {
    return this.#revision;
  }

  /** undefined: the watch has not begun yet. */
  get startRevision(): number | undefined {
    return this.#startRevision;
  }

  /** In the form of the judge of histories. */
  get witness(): Witness {
    const startRevision = this.#startRevision ?? 0;
    return { startRevision, start: this.#start, changes: this.#changes };
  }

  /** The ranges of a keyspace now, in key order, as the API shows them. */
  ranges(keyspace: string): readonly RangeRecord[] {
    const latest = new Map(this.#start.map((range) => [range.descriptor.rangeId, range]));
    for (const { changes } of this.#changes) {
      for (const { after } of changes) if (after) latest.set(after.descriptor.rangeId, after);
    }
    const keyspaceId = this.keyspaceIds.get(keyspace) ?? 0;
    return this.versions
      .mapAt(keyspaceId, this.#revision)
      .flatMap(({ rangeId }) => latest.get(rangeId) ?? []);
  }

  onFrame(frame: WatchFrame): void {
    const { revision } = frame.header;
    switch (frame.kind) {
      case "snapshot":
        this.#begin(revision, frame.ranges);
        break;
      case "changes":
        for (const changed of frame.revisions) this.#add(changed);
        break;
      case "progress":
        break;
    }
    this.#revision = Math.max(this.#revision, revision);
  }

  #begin(revision: Revision, ranges: readonly RangeRecord[]): void {
    if (this.#startRevision !== undefined) {
      this.violations.push({ check: "watch", what: `it starts over at ${revision}` });
      return;
    }
    this.#startRevision = revision;
    this.#start.push(...ranges);
    const created = ranges.map((range) => {
      const keyspaceId = this.#idOf(range.descriptor.keyspace);
      return { keyspaceId, before: undefined, after: machineRecordOf(range, keyspaceId) };
    });
    this.versions.add(
      revision,
      created.map(({ keyspaceId, ...change }) => ({
        cause: "keyspaceCreated",
        keyspaceId,
        changes: [change],
      })),
    );
  }

  #add(changed: RevisionChanges): void {
    const { revision, changes } = changed;
    if (revision <= this.#revision) {
      this.violations.push({ check: "watch", what: `${revision} after ${this.#revision}` });
      return;
    }
    this.#revision = revision;
    this.#changes.push(changed);
    const events = changes.map(({ cause, before, after }) => {
      const keyspaceId = this.#idOf((after ?? before)?.descriptor.keyspace ?? "");
      const toMachine = (range: RangeRecord | undefined) =>
        range && machineRecordOf(range, keyspaceId);
      return {
        cause,
        keyspaceId,
        changes: [{ before: toMachine(before), after: toMachine(after) }],
      };
    });
    const seen = this.versions.add(revision, events);
    if (seen === undefined) return;
    const broken = [
      violationOf(() => checkTiling(seen, (id) => this.versions.mapAt(id, revision))),
      violationOf(() => this.#epochs.onRevision(seen)),
    ];
    this.violations.push(...broken.filter((one) => one !== undefined));
  }

  /** Any number does that stands for the name alone. */
  #idOf(keyspace: string): number {
    let id = this.keyspaceIds.get(keyspace);
    if (id === undefined) {
      id = this.keyspaceIds.size + 1;
      this.keyspaceIds.set(keyspace, id);
    }
    return id;
  }
}
