/**
 * Reads a node's report from a shard's state, at or after the node's renewal. It keeps the
 * invariant of law 48: once the node has applied the report, the renewal has extended every range
 * that the node keeps under one of the reported leases.
 *
 * A report has the changes since the node's view. If that cannot be done, the leases get new names,
 * and the node's ranges are listed again page by page. Until its page comes, a range keeps the last
 * deadline of its old lease.
 */

import type { Epoch, Revision } from "../../../../common/base/brands.ts";
import { compareBytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import {
  compareEndKeys,
  joinSpans,
  type Span,
  spanIntersection,
  WHOLE_SPAN,
} from "../../../../common/base/span.ts";
import type { EventHistory } from "../../../fanout/history.ts";
import { termsOf } from "../../../machine/shard/keyspaces/deletion.ts";
import { countsFor, latestOf } from "../../../machine/shard/leases/leases.ts";
import type { Extension, Session, ShardState } from "../../../machine/shard/state.ts";
import {
  type Owner,
  type RangeRecord,
  type RangeSlot,
  sameOwner,
} from "../../../machine/shard/types.ts";
import { mustHoldEpoch } from "../../calls/records.ts";
import { copyToSend, dropsOf, needsCheckIn } from "./moves.ts";
import type { ListedRange, ListedSpan, Report } from "./report.ts";
import type { Listing, View } from "./token.ts";
import { candidates } from "../../../fanout/filter.ts";
import { OwnerIndex } from "../../../fanout/owner-index.ts";
import { emptyIntervalMs } from "../../groups/silence.ts";

/** More changes of one kind would not fit into a report. */
const CHANGES_MAX = 4_000;

/** The changes have this much room, and so has a page, so that neither can starve the other. */
export const PART_BYTES: number = 640 * 1024;
/** What a span, a range or a lease takes in an answer at most, beside its keys. */
const ITEM_BYTES = 140;
/** What a copy adds to its range, with two long tickets and the longest address. */
const COPY_BYTES = 700;
export const FIRST_PAGE: Listing = { keyspaceId: 0, key: EMPTY_BYTES, mustRepeat: false };

export interface ReportSource {
  readonly state: ShardState;
  readonly history: EventHistory;
  readonly session: Session;
  /** The renewal's. It is not below the revision of the node's view. */
  readonly asOf: Revision;
  /** The keyspaces that the node serves, and so may know of. undefined stands for all. */
  readonly keyspaces: readonly string[] | undefined;
  readonly partBytes: number;
}

export class Reporter {
  readonly #source: ReportSource;
  #spans: ListedSpan[] = [];
  #bytes = 0;
  #bytesMax: number;
  /** The node is missing something that the history will not bring up again. */
  #hasWithheld = false;

  constructor(source: ReportSource) {
    this.#source = source;
    this.#bytesMax = source.partBytes;
  }

  report(known: View): Report {
    const { partBytes, session, state } = this.#source;
    let { edition, listing } = known;
    if (!this.#addChanges(known.revision)) {
      edition = state.revision;
      listing = FIRST_PAGE;
      [this.#spans, this.#bytes, this.#hasWithheld] = [[], 0, false];
    }
    this.#bytesMax = this.#bytes + partBytes;
    listing &&= this.#addPage(listing, known.revision > 0);
    if (this.#hasWithheld) listing = listing ? { ...listing, mustRepeat: true } : FIRST_PAGE;
    const leases: Report["leases"][number][] = [];
    let [intervalMs, marginMs] = [Infinity, Infinity];
    for (const [keyspaceId, { size }] of session.held.entries()) {
      const [terms, extension] = [termsOf(state, keyspaceId), this.#extensionOf(keyspaceId)];
      if (size === 0 || terms === undefined || extension === undefined) continue;
      leases.push({ keyspaceId, leftMs: this.#leftMs(extension.deadlineMs) });
      intervalMs = Math.min(intervalMs, terms.renewIntervalMs);
      marginMs = Math.min(marginMs, terms.leaseDurationMs - terms.renewIntervalMs);
    }
    if (leases.length === 0) [intervalMs, marginMs] = [emptyIntervalMs(state), 0];
    const view = { revision: state.revision, edition, listing };
    const drops = dropsOf(state, session);
    for (const drop of drops) this.#bytes += ITEM_BYTES + bytesOf(drop);
    const bytes = this.#bytes + ITEM_BYTES * leases.length;
    const splits = state.handedOn.filter(({ revision }) => revision > (known.revision || Infinity));
    const children = splits.map(({ group }) => group);
    return {
      view,
      spans: this.#spans,
      bytes,
      leases,
      intervalMs,
      marginMs,
      children,
      drops,
      needsCheckIn: needsCheckIn(state, session),
    };
  }

  /** Returns false if the node's present leases must not be extended any more. */
  #addChanges(revision: Revision): boolean {
    const { history, session, state } = this.#source;
    // A shard split takes ranges away without an event.
    if (revision < (state.handedOn.at(-1)?.revision ?? 0)) return false;
    if (revision < session.openedRevision) return false;
    const changes = changesAfter(history, session, revision);
    if (changes === undefined || !this.#addAll(changes.urgent)) return false;
    const fits = this.#addAll(changes.settled) && this.#addAll(changes.granted);
    if (!fits || !changes.isComplete) this.#hasWithheld = true;
    return true;
  }

  #addAll(changed: readonly ChangedSpan[]): boolean {
    if (changed.length === 0) return true;
    return [...new Set(changed.map(({ keyspaceId }) => keyspaceId))].every((id) => {
      const spans = joinSpans(changed.filter(({ keyspaceId }) => keyspaceId === id));
      return spans.every((span) => this.#addSpan(id, span) === undefined);
    });
  }

  /** Returns where the listing continues, if it does. */
  #addPage(from: Listing, mayKnowDeleted: boolean): Listing | undefined {
    const { keyspaces, session, state } = this.#source;
    const all = state.keyspaces.toValues().map(({ terms }) => terms);
    if (mayKnowDeleted) all.push(...state.deletedKeyspaces);
    for (const { keyspaceId, name } of all.toSorted((a, b) => a.keyspaceId - b.keyspaceId)) {
      if (keyspaceId < from.keyspaceId) continue;
      if (keyspaces?.includes(name) === false && !session.held.has(keyspaceId)) continue;
      const startKey = keyspaceId === from.keyspaceId ? from.key : EMPTY_BYTES;
      const key = this.#addSpan(keyspaceId, { startKey, endKey: undefined });
      if (key !== undefined) return { ...from, keyspaceId, key };
    }
    return from.mustRepeat ? FIRST_PAGE : undefined;
  }

  /** Lists the node's ranges in a span. If the room runs out, it returns the first unlisted key. */
  #addSpan(keyspaceId: number, wanted: Span): Span["endKey"] {
    const { session, state } = this.#source;
    const [keyspace, terms] = [state.keyspaces.get(keyspaceId), termsOf(state, keyspaceId)];
    // Another shard reports on the keys that a split has handed on.
    const span = spanIntersection(wanted, keyspace?.ranges.span ?? WHOLE_SPAN);
    if (span === undefined || terms === undefined) return undefined;
    if (this.#bytes >= this.#bytesMax) return span.startKey;
    const held = session.held.get(keyspaceId);
    const firstKey = held?.floor(span.startKey)?.[0] ?? span.startKey;
    const ranges: ListedRange[] = [];
    let { endKey, startKey } = span;
    let restKey: Span["endKey"];
    for (const slot of held?.valuesFrom(firstKey) ?? []) {
      const { record } = slot;
      if (compareEndKeys(record.endKey, span.startKey) <= 0) continue;
      if (compareEndKeys(record.startKey, span.endKey) >= 0) break;
      if (this.#bytes >= this.#bytesMax) {
        endKey = restKey = record.startKey;
        break;
      }
      if (compareBytes(record.startKey, startKey) < 0) ({ startKey } = record);
      if (compareEndKeys(record.endKey, endKey) > 0) ({ endKey } = record);
      const copy = copyToSend(state, record);
      ranges.push({ ...this.#describe(slot), rangeId: record.rangeId, copy });
      this.#bytes += bytesOf(record) + (copy === undefined ? 0 : COPY_BYTES);
    }
    const epochFloor = keyspace?.epochFloor ?? (0 as Epoch);
    this.#spans.push({ keyspaceId, keyspace: terms.name, epochFloor, startKey, endKey, ranges });
    this.#bytes += bytesOf({ startKey, endKey });
    return restKey;
  }

  #describe(slot: RangeSlot): ListedRange {
    const { session, state } = this.#source;
    const { record } = slot;
    const { descriptorRevision, endKey, epoch, handOverRevision, rangeId, startKey } = record;
    const isAccepted = record.acceptedEpoch === epoch;
    const ticket =
      isAccepted && handOverRevision === 0
        ? undefined
        : { group: state.group, rangeId, epoch, descriptorRevision, handOverRevision };
    const mustHold = isAccepted ? (0 as Epoch) : mustHoldEpoch(state, record);
    const listed = { startKey, endKey, epoch, ticket, mustHoldEpoch: mustHold, leftMs: 0 };
    if (!isAccepted) return listed;
    const extension = this.#extensionOf(slot.keyspaceId);
    if (extension && countsFor(extension, slot)) return { ...listed, leftMs: undefined };
    // It was merged or lost its successor after the renewal, and must join the lease later.
    if (extension && record.successor === undefined) this.#hasWithheld = true;
    return { ...listed, leftMs: this.#leftMs(latestOf(session, slot).deadlineMs) };
  }

  /** Only a renewal that came after the node's view covers all the ranges that did not change. */
  #extensionOf(keyspaceId: number): Extension | undefined {
    const { asOf, session } = this.#source;
    const last = session.standings.get(keyspaceId)?.extensions.at(-1);
    return last !== undefined && last.asOf >= asOf ? last : undefined;
  }

  #leftMs(deadlineMs: number): number {
    return Math.max(0, Math.floor(deadlineMs - this.#source.state.timeMs));
  }
}

function bytesOf({ endKey, startKey }: Span): number {
  return ITEM_BYTES + startKey.length + (endKey?.length ?? 0);
}

// Finds the spans in which a node's ranges have changed, from a shard's history. A change to a
// range that may be under one of the node's leases is urgent: the node must hear of it in any
// answer that extends the lease (law 48). Other changes may wait.

type ChangedSpan = Span & { readonly keyspaceId: number };

interface Changes {
  readonly urgent: ChangedSpan[];
  /** These settle the node's tickets, so they go before new grants. */
  readonly settled: ChangedSpan[];
  readonly granted: ChangedSpan[];
  isComplete: boolean;
}

/** Returns undefined if the urgent changes are no longer known, or are too many. */
function changesAfter(
  history: EventHistory,
  owner: Owner,
  revision: Revision,
): Changes | undefined {
  if (revision < history.floor) return undefined;
  const { incarnation: ownerIncarnation, nodeId } = owner;
  const filter = { keyspaceId: undefined, span: WHOLE_SPAN, nodeId, ownerIncarnation };
  const found: Changes = { urgent: [], settled: [], granted: [], isComplete: true };
  for (const { events } of OwnerIndex.of(history).after(nodeId, revision)) {
    for (const event of events) {
      for (const { after, before } of candidates(filter, event)) {
        const wasOwn = before !== undefined && sameOwner(before.owner, owner);
        const span = wasOwn ? before : sameOwner(after?.owner, owner) && after;
        if (!span) continue;
        const ofOwn = wasOwn && mayBeLeased(before) ? found.urgent : found.settled;
        const spans = wasOwn ? ofOwn : found.granted;
        if (spans.length < CHANGES_MAX) spans.push(span);
        else if (spans === found.urgent) return undefined;
        else {
          found.isComplete = false;
          // An event of grants has nothing urgent, and may be very large.
          if (event.cause === "granted") break;
        }
      }
    }
  }
  return found;
}

function mayBeLeased({ acceptedEpoch, epoch, successor }: RangeRecord): boolean {
  return acceptedEpoch === epoch && successor === undefined;
}
