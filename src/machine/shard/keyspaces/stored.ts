/**
 * Keyspaces and their ranges in a snapshot. What can be derived is not stored: a range's end is the
 * next one's start, and the indexes, reminders and counters are rebuilt from the ranges. A record
 * that no state can have is rejected with the invariant that it breaks (SPEC.md).
 */

import type { Epoch, Revision } from "../../../base/brands.ts";
import { type Bytes, compareBytes } from "../../../base/bytes.ts";
import { PLACEMENT_VERSION } from "../../../base/cluster-version.ts";
import { bool, byteString, list, optional, struct, text, uint } from "../../../base/codec.ts";
import { bytesMap } from "../../../base/ordered-map.ts";
import {
  type KeepView,
  lastOf,
  type Loader,
  type Table,
  table,
} from "../../common/snapshot/table.ts";
import { isOverCap, outlasts } from "../leases/grace.ts";
import { deadlineMs, latestOf, resumeLease } from "../leases/leases.ts";
import { addRange } from "../ranges/by-node.ts";
import { isClosed, liveSession, ownerOf } from "../ranges/ranges.ts";
import { newSlot, pictureAt, type SlotPicture } from "../ranges/slots.ts";
import { BASE_KEYSPACE_ID, type Keyspace, type Session, type ShardState } from "../state.ts";
import {
  epochCodec,
  type Holder,
  holderCodec,
  keyspaceTermsCodec,
  type Owner,
  ownerCodec,
  rangeOwnerCodec,
  type RangeRecord,
  rangeReplicaCodec,
  type RangeSlot,
  revisionCodec,
  sameOwner,
} from "../types.ts";
import { NO_REPLICAS } from "./map-draft.ts";

type StoredRange = Omit<RangeRecord, "keyspaceId" | "endKey"> &
  Omit<RangeSlot, "record" | "holder">;

type StoredKeyspace =
  | ({ readonly kind: "keyspace" } & Pick<Keyspace, "terms" | "everGranted" | "importedBy">)
  /** Follows a keyspace whose terms were changed. */
  | ({ readonly kind: "update" } & Pick<Keyspace, "updatedRevision">)
  /** Follows a keyspace, unless both fields have their defaults. */
  | ({ readonly kind: "lifecycle" } & Pick<Keyspace, "isClosed" | "epochFloor">)
  /**
   * Of the ranges from here to the next such record. Holders are numbered from 1 and spelt out at
   * their first use; 0 is none.
   */
  | { readonly kind: "holder"; readonly number: number; readonly first: Holder | undefined }
  | ({ readonly kind: "range" } & StoredRange);

export const KEYSPACES_TABLE: Table<ShardState> = table<ShardState, StoredKeyspace>({
  position: 7,
  records: {
    keyspace: {
      tag: 6,
      after: ["start", "range"],
      fields: struct({ terms: keyspaceTermsCodec, everGranted: bool, importedBy: optional(text) }),
    },
    update: { tag: 16, after: ["keyspace"], fields: struct({ updatedRevision: revisionCodec }) },
    lifecycle: {
      tag: 42,
      version: PLACEMENT_VERSION,
      after: ["keyspace", "update"],
      fields: struct({ isClosed: bool, epochFloor: epochCodec }),
    },
    holder: {
      tag: 43,
      version: PLACEMENT_VERSION,
      after: ["keyspace", "update", "lifecycle", "range"],
      fields: struct({ number: uint, first: optional(holderCodec) }),
    },
    range: {
      tag: 7,
      after: ["keyspace", "update", "lifecycle", "holder", "range"],
      fields: struct<StoredRange>({
        rangeId: text,
        startKey: byteString,
        epoch: epochCodec,
        owner: rangeOwnerCodec,
        successor: optional(ownerCodec),
        handOverRevision: revisionCodec,
        intendedNodeId: optional(text),
        acceptedEpoch: epochCodec,
        replicas: list(rangeReplicaCodec),
        descriptorRevision: revisionCodec,
        ownDeadlineMs: uint,
        ownCapMs: uint,
        detachedOrder: uint,
      }),
    },
  },
  last: ["start", "range"],
  cut: cutKeyspaces,
  load: (state) => new KeyspaceLoader(state),
});

function cutKeyspaces(state: ShardState, keep: KeepView): Iterable<StoredKeyspace> {
  const { revision } = state;
  const keyspaces = state.keyspaces
    .toValues()
    .map((one) => ({ ...one, ranges: keep(one.ranges.freeze()) }));
  const slots = state.slotImages.open();
  keep({ close: () => state.slotImages.close(slots) });
  function* records(): Generator<StoredKeyspace> {
    const holders = new HolderRecords();
    for (const keyspace of keyspaces) {
      const { terms, everGranted, importedBy, updatedRevision, isClosed, epochFloor } = keyspace;
      yield { kind: "keyspace", terms, everGranted, importedBy };
      if (updatedRevision !== 0) yield { kind: "update", updatedRevision };
      if (isClosed || epochFloor !== 0) yield { kind: "lifecycle", isClosed, epochFloor };
      for (const [, slot] of keyspace.ranges.entries()) {
        const picture = pictureAt(slots.get(slot) ?? slot, revision);
        const holder = holders.before(picture);
        if (holder !== undefined) yield holder;
        yield storedRange(picture);
      }
    }
  }
  return records();
}

/** Numbers holders in the order of their first use. */
class HolderRecords {
  readonly #numbers = new Map<string, number>();
  #present = 0;

  /** The record that must come before this range, if it has another holder than the last one. */
  before({ holder }: SlotPicture): StoredKeyspace | undefined {
    const name = holder === undefined ? "" : `${holder.nodeId} ${holder.dataUuid}`;
    const known = holder === undefined ? 0 : this.#numbers.get(name);
    if (known === this.#present) return undefined;
    this.#present = known ?? this.#numbers.size + 1;
    if (known === undefined) this.#numbers.set(name, this.#present);
    return {
      kind: "holder",
      number: this.#present,
      first: known === undefined ? holder : undefined,
    };
  }
}

function storedRange({ record, ...lease }: SlotPicture): StoredKeyspace {
  return {
    kind: "range",
    rangeId: record.rangeId,
    startKey: record.startKey,
    epoch: record.epoch,
    owner: record.owner,
    successor: record.successor,
    handOverRevision: record.handOverRevision,
    intendedNodeId: record.intendedNodeId,
    acceptedEpoch: record.acceptedEpoch,
    replicas: record.replicas,
    descriptorRevision: record.descriptorRevision,
    ...lease,
  };
}

class KeyspaceLoader implements Loader<StoredKeyspace> {
  readonly #state: ShardState;
  /** One object for each owner: most ranges have one of a few. */
  readonly #owners = new Map<Session, Owner>();
  /** A range whose end is not known yet: it is where the next one begins. */
  #pending: StoredRange | undefined;
  #pendingHolder: Holder | undefined;
  /** By their numbers, and that of the ranges that come next. */
  readonly #holders: (Holder | undefined)[] = [undefined];
  #holder: Holder | undefined;

  constructor(state: ShardState) {
    this.#state = state;
  }

  take(stored: StoredKeyspace): string | undefined {
    const { keyspaces } = this.#state;
    switch (stored.kind) {
      case "keyspace":
        return this.#addPending(undefined) ?? this.#addKeyspace(stored);
      case "update":
        lastOf(keyspaces).updatedRevision = stored.updatedRevision;
        return stored.updatedRevision === 0 ? "an update has a revision" : undefined;
      case "lifecycle":
        Object.assign(lastOf(keyspaces), {
          isClosed: stored.isClosed,
          epochFloor: stored.epochFloor,
        });
        return undefined;
      case "holder":
        if (stored.first !== undefined) this.#holders.push(stored.first);
        this.#holder = this.#holders[stored.number];
        return stored.number < this.#holders.length ? undefined : "a holder is unknown";
      case "range":
        return this.#addRange(stored);
    }
  }

  end(): string | undefined {
    const { sessions, keyspaces } = this.#state;
    for (const { standings } of sessions.values()) {
      for (const keyspaceId of standings.keys()) {
        const isKnown = keyspaceId === BASE_KEYSPACE_ID || keyspaces.has(keyspaceId);
        if (!isKnown) return "a standing's keyspace is missing";
      }
    }
    return this.#addPending(undefined);
  }

  #addKeyspace({
    terms,
    everGranted,
    importedBy,
  }: Extract<StoredKeyspace, { kind: "keyspace" }>): string | undefined {
    const { keyspaces } = this.#state;
    const { keyspaceId } = terms;
    if (keyspaceId <= (keyspaces.last()?.[0] ?? 0)) return "keyspaces: order";
    const ranges = bytesMap<RangeSlot>();
    const updatedRevision = 0 as Revision;
    const counted = { unownedCount: 0, importedBy, isClosed: false, epochFloor: 0 as Epoch };
    keyspaces.set(keyspaceId, { terms, updatedRevision, ranges, everGranted, ...counted });
    return undefined;
  }

  #addRange(stored: StoredRange): string | undefined {
    if (!isNextKey(this.#pending?.startKey, stored.startKey)) return "MS1: ranges are in order";
    const wrong = this.#addPending(stored.startKey);
    this.#pending = stored;
    this.#pendingHolder = this.#holder;
    return wrong;
  }

  /** Adds the pending range, if there is one, now that its end is known. */
  #addPending(endKey: Bytes | undefined): string | undefined {
    const stored = this.#pending;
    if (stored === undefined) return undefined;
    this.#pending = undefined;
    const { rangesById, intended, succeeding } = this.#state;
    const knownCount = rangesById.size;
    const keyspace = lastOf(this.#state.keyspaces);
    const slot = this.#slotOf(stored, keyspace, endKey);
    const { rangeId, startKey, intendedNodeId, successor } = slot.record;
    const wrong = this.#judge(slot.record, keyspace);
    if (wrong !== undefined) return wrong;
    keyspace.ranges.set(startKey, slot);
    // A repeated id shows by the size: looking it up first would cost a tenth of a restore.
    const idCount = rangesById.set(rangeId, slot).size;
    if (idCount === knownCount) return "MS2: range ids are not repeated";
    if (intendedNodeId !== undefined) addRange(intended, intendedNodeId, slot);
    if (successor !== undefined) addRange(succeeding, successor.nodeId, slot);
    return this.#resume(slot, keyspace);
  }

  #slotOf(stored: StoredRange, keyspace: Keyspace, endKey: Bytes | undefined): RangeSlot {
    const record: RangeRecord = {
      rangeId: stored.rangeId,
      keyspaceId: keyspace.terms.keyspaceId,
      startKey: stored.startKey,
      endKey,
      epoch: stored.epoch,
      owner: stored.owner?.wish === undefined ? this.#shared(stored.owner) : stored.owner,
      successor: this.#shared(stored.successor),
      handOverRevision: stored.handOverRevision,
      intendedNodeId: stored.intendedNodeId,
      acceptedEpoch: stored.acceptedEpoch,
      replicas: stored.replicas.length === 0 ? NO_REPLICAS : stored.replicas,
      descriptorRevision: stored.descriptorRevision,
    };
    if (record.replicas.length > 0) this.#state.moves.index(undefined, record);
    const { ownDeadlineMs, ownCapMs, detachedOrder } = stored;
    return newSlot(record, { ownDeadlineMs, ownCapMs, detachedOrder, holder: this.#pendingHolder });
  }

  #shared(owner: Owner | undefined): Owner | undefined {
    const session = owner && liveSession(this.#state, owner);
    if (session === undefined) return owner;
    const known = this.#owners.get(session) ?? ownerOf(session);
    this.#owners.set(session, known);
    return known;
  }

  #judge(record: RangeRecord, keyspace: Keyspace): string | undefined {
    const { epoch, acceptedEpoch, descriptorRevision, owner, successor, intendedNodeId } = record;
    if (acceptedEpoch > epoch) return "MS3: only an epoch that was granted is accepted";
    if (epoch > descriptorRevision) return "MS3: a grant changes the descriptor";
    if (descriptorRevision > this.#state.revision) return "MS3: revisions are of the past";
    if (epoch > 0 && !keyspace.everGranted) return "MS7: a grant is remembered";
    if (owner === undefined && successor !== undefined) return "MS8: unowned, with a successor";
    if (owner !== undefined && sameOwner(owner, successor)) return "MS8: nobody succeeds itself";
    const isAsked = record.handOverRevision !== 0;
    const mayBeAsked = successor !== undefined && record.handOverRevision > epoch;
    if (isAsked && !mayBeAsked) return "MS22: nobody is asked to hand over";
    if (record.handOverRevision > this.#state.revision) return "MS22: of the future";
    if (intendedNodeId === undefined) return undefined;
    if (owner !== undefined) return "MS9: an intended range is unowned";
    const session = this.#state.sessions.get(intendedNodeId);
    const isAbsent = session === undefined || session.supersededUntilMs > 0;
    const isHere = !isAbsent && !isClosed(this.#state, session);
    return isHere ? "MS9: an intended owner is not here" : undefined;
  }

  /** Puts the range under its owner's session, or counts it as unowned. */
  #resume(slot: RangeSlot, keyspace: Keyspace): string | undefined {
    const { owner, keyspaceId } = slot.record;
    if (owner === undefined) {
      keyspace.unownedCount++;
      return undefined;
    }
    const session = liveSession(this.#state, owner);
    const standing = session?.standings.get(keyspaceId);
    if (session === undefined || standing === undefined) return "MS4: an owner's session is open";
    const lease = latestOf(session, slot);
    if (isOverCap(lease)) return "MS6: no deadline is beyond its cap";
    if (deadlineMs(this.#state, slot) <= this.#state.timeMs) return "MS5: no lease is overdue";
    if (!outlasts(standing, lease)) return "MS6: a standing outlasts leases";
    resumeLease(this.#state, session, slot);
    return undefined;
  }
}

/** The first key is -inf, and the others ascend. */
function isNextKey(last: Bytes | undefined, key: Bytes): boolean {
  return last === undefined ? key.length === 0 : compareBytes(last, key) < 0;
}
