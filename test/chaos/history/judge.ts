/**
 * What clients saw, as records, and the judge of it: by positions, against the map that the watch
 * stream gives at every revision.
 *
 * The watch is the witness of what the log did; acknowledged answers must fit it exactly:
 * - every acknowledged grant, acceptance and release is there, at its revision, once;
 * - every change in it was asked for by somebody (acknowledged or of unknown outcome) or expired;
 * - every read shows the map as it was at its revision, and so does a refused acceptance or
 *   release; a refused grant has no revision, but what it calls stale is so for all later calls;
 * - an answer's revision is at least that of everything acknowledged before the call began;
 * - epochs rise with every grant, and otherwise only by a merge.
 */

import type { Cause, RangeRecord, RevisionChanges } from "../../../src/common/wire/api.ts";
import { Floors } from "./floors.ts";

export type Operation = {
  readonly client: string;
  readonly startedAt: number;
  /** Infinity: never answered. */
  readonly endedAt: number;
} & (
  | {
      readonly kind: "grant";
      readonly rangeId: string;
      readonly nodeId: string;
      readonly expectedEpoch: number;
      readonly expectedDescriptorRevision: number;
      /** Whoever owned it (law 12). */
      readonly isImmediate?: boolean;
      readonly outcome: GrantOutcome;
    }
  | {
      readonly kind: "release" | "accept";
      readonly rangeId: string;
      readonly nodeId: string;
      readonly epoch: number;
      /** Of the range as its owner knew it, if it said so. */
      readonly descriptorRevision?: number | undefined;
      readonly outcome:
        | { readonly kind: "done" | "refused"; readonly revision: number }
        | { readonly kind: "unknown" };
    }
  | {
      readonly kind: "lookup";
      readonly rangeId: string;
      readonly epoch: number;
      readonly owner: string | undefined;
      readonly revision: number;
    }
);

export type GrantOutcome =
  | { readonly kind: "granted" | "successorRecorded" | "alreadyOwner"; readonly revision: number }
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "unknown" };

export interface Witness {
  readonly startRevision: number;
  readonly start: readonly RangeRecord[];
  readonly changes: readonly RevisionChanges[];
}

/** Everything that does not fit; empty: the history is right. */
export function judge(operations: readonly Operation[], witness: Witness): string[] {
  const map = new MapOverTime(witness);
  const problems = [...map.problems];
  const floors = floorsOf(operations, revisionOf);
  problems.push(...judgeOrder(operations, floors), ...judgeStaleness(operations, map));
  for (const operation of operations) {
    const problem = judgeOne(operation, map);
    if (problem !== undefined) problems.push(`${describe(operation)}: ${problem}`);
  }
  problems.push(...judgeCauses(operations, witness, floors));
  return problems;
}

interface Version {
  readonly revision: number;
  readonly record: RangeRecord | undefined;
}

/** The map at every revision, from the watch. */
class MapOverTime {
  readonly problems: string[] = [];
  /** By range id, ascending by revision; at last undefined, when the range is no more. */
  readonly #versions = new Map<string, Version[]>();

  constructor({ startRevision, start, changes }: Witness) {
    for (const record of start) {
      this.#versions.set(record.descriptor.rangeId, [{ revision: startRevision, record }]);
    }
    let last = startRevision;
    for (const { revision, changes: inRevision } of changes) {
      if (revision <= last) this.problems.push(`the watch repeats or goes back at ${revision}`);
      last = revision;
      for (const { after, before, cause } of inRevision) {
        if (before !== undefined) this.#follow(revision, before);
        if (after !== undefined) this.#add(revision, after, cause);
        else if (before !== undefined) this.#retire(revision, before);
      }
    }
  }

  at(rangeId: string, revision: number): RangeRecord | undefined {
    const versions = this.#versions.get(rangeId) ?? [];
    return versions[firstWhere(versions, (version) => version.revision > revision) - 1]?.record;
  }

  /** The revision from which this descriptor is stale; Infinity: it never is. */
  staleFrom(rangeId: string, descriptorRevision: number): number {
    const versions = this.#versions.get(rangeId) ?? [];
    const isLater = ({ record }: Version): boolean =>
      (record?.descriptor.descriptorRevision ?? Infinity) > descriptorRevision;
    return versions[firstWhere(versions, isLater)]?.revision ?? Infinity;
  }

  before(rangeId: string, revision: number): RangeRecord | undefined {
    return this.at(rangeId, revision - 1);
  }

  #follow(revision: number, { descriptor: { rangeId, descriptorRevision } }: RangeRecord): void {
    if (this.at(rangeId, revision)?.descriptor.descriptorRevision === descriptorRevision) return;
    this.problems.push(`range ${rangeId}: the watch has a gap before ${revision}`);
  }

  #retire(revision: number, { descriptor }: RangeRecord): void {
    this.#versions.get(descriptor.rangeId)?.push({ revision, record: undefined });
  }

  #add(revision: number, record: RangeRecord, cause: Cause): void {
    const { rangeId, epoch } = record.descriptor;
    const versions = this.#versions.get(rangeId) ?? [];
    const previous = versions.at(-1)?.record?.descriptor;
    if (previous !== undefined && epoch < previous.epoch) {
      this.problems.push(`range ${rangeId}: epoch ${epoch} after ${previous.epoch}`);
    }
    const isGrant = cause === "granted" || cause === "grantedNow";
    if (epoch > (previous?.epoch ?? epoch) && !isGrant && cause !== "merged") {
      this.problems.push(`range ${rangeId}: epoch ${epoch} without a grant`);
    }
    const isNewOwner =
      record.descriptor.owner !== undefined &&
      record.descriptor.owner.nodeId !== previous?.owner?.nodeId;
    // The new right side of a split is its owner's already.
    if ((isGrant || isNewOwner) && cause !== "split" && epoch !== revision) {
      this.problems.push(`range ${rangeId}: a new owner at ${revision} has epoch ${epoch}`);
    }
    versions.push({ revision, record });
    this.#versions.set(rangeId, versions);
  }
}

/** Binary search: it holds from some place on. The length if nowhere. */
function firstWhere(versions: readonly Version[], holds: (version: Version) => boolean): number {
  let [low, high] = [0, versions.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(versions[middle] as Version)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function judgeOne(operation: Operation, map: MapOverTime): string | undefined {
  switch (operation.kind) {
    case "lookup": {
      const record = map.at(operation.rangeId, operation.revision);
      const { epoch, owner } = record?.descriptor ?? {};
      if (epoch === operation.epoch && owner?.nodeId === operation.owner) return undefined;
      return `at ${operation.revision} the map had epoch ${epoch}, owner ${owner?.nodeId}`;
    }
    case "grant":
      return judgeGrant(operation, map);
    case "accept":
    case "release": {
      const { outcome, rangeId, nodeId, epoch } = operation;
      if (outcome.kind === "unknown") return undefined;
      const isHeld = (record: RangeRecord | undefined): boolean =>
        record?.descriptor.owner?.nodeId === nodeId && record.descriptor.epoch === epoch;
      const wasHeld = isHeld(map.before(rangeId, outcome.revision));
      const after = map.at(rangeId, outcome.revision);
      // What is due ends first: by the very entry that refuses it then.
      if (outcome.kind === "refused") {
        // Its owner may have known it with other bounds (law 24).
        const isReshaped = (after?.descriptor.descriptorRevision ?? 0) > epoch;
        if (isReshaped && operation.kind === "release") return undefined;
        const known = operation.descriptorRevision ?? Infinity;
        const isOutdated = known < (after?.descriptor.descriptorRevision ?? 0);
        if (isOutdated && after?.acceptedEpoch !== epoch) return undefined;
        return wasHeld && isHeld(after) ? "it was refused to its owner" : undefined;
      }
      if (!wasHeld) return `it was done for ${nodeId}, which did not hold the range`;
      if (operation.kind === "accept") {
        return after?.acceptedEpoch === epoch ? undefined : "the acceptance is lost";
      }
      const isOver = after?.descriptor.owner?.nodeId !== nodeId || after.descriptor.epoch > epoch;
      return isOver ? undefined : "the release is lost";
    }
  }
}

function judgeGrant(
  operation: Extract<Operation, { kind: "grant" }>,
  map: MapOverTime,
): string | undefined {
  const { outcome, rangeId, nodeId, expectedEpoch, expectedDescriptorRevision } = operation;
  if (outcome.kind === "unknown" || outcome.kind === "refused") return undefined;
  const { revision } = outcome;
  const before = map.before(rangeId, revision)?.descriptor;
  if (before?.epoch !== expectedEpoch) return `it expected an epoch that was ${before?.epoch}`;
  if (before.descriptorRevision !== expectedDescriptorRevision) return "its descriptor was stale";
  const after = map.at(rangeId, revision);
  switch (outcome.kind) {
    case "granted": {
      const isTaken = before.owner !== undefined && operation.isImmediate !== true;
      if (isTaken) return `the range was owned by ${before.owner?.nodeId}`;
      const { owner, epoch } = after?.descriptor ?? {};
      return owner?.nodeId === nodeId && epoch === revision ? undefined : "the grant is lost";
    }
    case "successorRecorded":
      return after?.successor?.nodeId === nodeId ? undefined : "the successor is lost";
    case "alreadyOwner":
      return before.owner?.nodeId === nodeId ? undefined : "the node did not own it";
  }
}

function floorsOf(
  operations: readonly Operation[],
  proves: (operation: Operation) => number | undefined,
): Floors {
  return new Floors(
    operations.flatMap((operation) => {
      const revision = proves(operation);
      return revision === undefined ? [] : [{ endedAt: operation.endedAt, revision }];
    }),
  );
}

/** Real-time order: what began after an acknowledgement is not older, and a grant is newer. */
function judgeOrder(operations: readonly Operation[], floors: Floors): string[] {
  return operations.flatMap((operation) => {
    const floor = floors.at(operation.startedAt);
    const isGrant = operation.kind === "grant";
    if ((revisionOf(operation) ?? Infinity) >= (isGrant ? floor + 1 : floor)) return [];
    const how = isGrant ? "not newer" : "older";
    return [`${describe(operation)}: ${how} than ${floor}, acknowledged before it began`];
  });
}

/** To call a descriptor stale is to say that the log has come to the entry that replaced it. */
function judgeStaleness(operations: readonly Operation[], map: MapOverTime): string[] {
  const floors = floorsOf(operations, (operation) => {
    if (operation.kind !== "grant") return undefined;
    const { outcome, rangeId, expectedDescriptorRevision } = operation;
    const isStale = outcome.kind === "refused" && outcome.reason === "STALE_EPOCH";
    return isStale ? map.staleFrom(rangeId, expectedDescriptorRevision) : undefined;
  });
  return operations
    .filter((operation) => (revisionOf(operation) ?? Infinity) < floors.at(operation.startedAt))
    .map((operation) => `${describe(operation)}: what was refused as stale before is current`);
}

/** Every grant, successor, acceptance and release in the watch was asked for, each by its call. */
function judgeCauses(operations: readonly Operation[], witness: Witness, floors: Floors): string[] {
  const { problems, acknowledged, open } = callsOf(operations, witness);
  const successors = new Map(
    witness.start.map(({ descriptor, successor }) => [descriptor.rangeId, successor?.nodeId]),
  );
  for (const { revision, changes } of witness.changes) {
    const restarted = new Map<string, string>();
    for (const { before, after, cause } of changes) {
      const rangeId = (after ?? before)?.descriptor.rangeId ?? "";
      // Granted without a call are a recorded successor, whom an import has meant it for, and
      // after a proven restart the node's next process.
      const heirs = [successors.get(rangeId), before?.intendedNodeId, restarted.get(rangeId)];
      successors.set(rangeId, after?.successor?.nodeId);
      if (cause === "restarted") restarted.set(rangeId, nodeOf(before));
      const kind = CAUSED_BY[cause];
      if (kind === undefined || (cause === "granted" && heirs.includes(nodeOf(after)))) continue;
      if (acknowledged.has(`${kind} ${rangeId} ${revision}`)) continue;
      const holder = nodeOf(cause === "released" ? before : after);
      const nodeId = cause === "successorSet" ? after?.successor?.nodeId : holder;
      const met = before?.descriptor[kind === "grant" ? "descriptorRevision" : "epoch"];
      const call = open.get(`${kind} ${rangeId} ${nodeId} ${met}`)?.pop();
      const what = `"${cause}" of ${rangeId} at ${revision}`;
      if (call === undefined) problems.push(`nobody asked for ${what}`);
      else if (floors.at(call.startedAt) >= revision) problems.push(`${what} precedes its call`);
    }
  }
  return problems;
}

interface Calls {
  readonly problems: string[];
  /** "kind rangeId revision". */
  readonly acknowledged: ReadonlySet<string>;
  /** Those that may have acted anywhere, by "kind rangeId nodeId precondition", earliest last. */
  readonly open: ReadonlyMap<string, Operation[]>;
}

function callsOf(operations: readonly Operation[], witness: Witness): Calls {
  const problems: string[] = [];
  const happened = eventsOf(witness);
  const acknowledged = new Set<string>();
  const open = new Map<string, Operation[]>();
  for (const operation of operations.toSorted((a, b) => b.startedAt - a.startedAt)) {
    if (operation.kind === "lookup") continue;
    const { kind, rangeId, nodeId, outcome } = operation;
    const event = `${kind} ${rangeId} ${revisionOf(operation)}`;
    if (outcome.kind === "granted" && acknowledged.has(event)) {
      problems.push(`${describe(operation)}: one grant answers two calls`);
    }
    if ("revision" in outcome) acknowledged.add(event);
    // The library asks again when an answer is lost. A repeated release finds no owner, a repeated
    // acceptance nothing to do: what is told then is not where it took effect.
    if (outcome.kind !== "unknown" && (kind === "grant" || happened.has(event))) continue;
    const expected = kind === "grant" ? operation.expectedDescriptorRevision : operation.epoch;
    const key = `${kind} ${rangeId} ${nodeId} ${expected}`;
    const alike = open.get(key) ?? [];
    alike.push(operation);
    open.set(key, alike);
  }
  return { problems, acknowledged, open };
}

/** "kind rangeId revision" of everything that the watch told. */
function eventsOf({ changes }: Witness): ReadonlySet<string> {
  const events = new Set<string>();
  for (const { revision, changes: inRevision } of changes) {
    for (const { before, after, cause } of inRevision) {
      const rangeId = (after ?? before)?.descriptor.rangeId ?? "";
      events.add(`${CAUSED_BY[cause]} ${rangeId} ${revision}`);
    }
  }
  return events;
}

const CAUSED_BY: Readonly<Record<string, string>> = {
  granted: "grant",
  grantedNow: "grant",
  successorSet: "grant",
  released: "release",
  accepted: "accept",
};

function nodeOf(record: RangeRecord | undefined): string {
  return record?.descriptor.owner?.nodeId ?? "";
}

export function revisionOf(operation: Operation): number | undefined {
  if (operation.kind === "lookup") return operation.revision;
  return "revision" in operation.outcome ? operation.outcome.revision : undefined;
}

function describe(operation: Operation): string {
  const { client, kind, rangeId } = operation;
  return `${client} ${kind} ${rangeId} (revision ${revisionOf(operation) ?? "none"})`;
}
