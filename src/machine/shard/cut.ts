/**
 * A shard's state fixed at one revision, without copying it:
 *   ranges         a frozen view of each keyspace's map, and the slots' earlier values (slots.ts)
 *   sessions       their own fields and standings are copied; changes by reference and length,
 *                  which is right because the list is only appended to or replaced
 *   staged rows    by reference and length: a draft's rows are only appended to
 *   answers        frozen views of the memory's maps (request-memory.ts)
 */

import type { FrozenMap } from "../../base/ordered-map.ts";
import type { Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { RecordCut } from "../common/snapshot/record-cut.ts";
import type { SnapshotCut } from "../group.ts";
import type { HoldChange } from "./answers.ts";
import type { DraftRow } from "./keyspaces/map-draft.ts";
import { pictureAt, type SlotPicture } from "./ranges/slots.ts";
import type { Keyspace, Session, ShardState, Staging } from "./state.ts";
import {
  formOf,
  type StoredImport,
  type StoredKeyspace,
  type StoredLifecycle,
  type StoredSession,
  type StoredShard,
  type StoredStanding,
} from "./stored.ts";
import type { RangeSlot } from "./types.ts";

export function openShardCut(state: ShardState, pieceBytes?: number): SnapshotCut {
  const { group, revision, timeMs, leaseOrder, grace } = state;
  const { upgradedRevision, registryFloor, deletedKeyspaces, deletedKeyspaceIdMax } = state;
  const upgrade = { upgradedRevision, registryFloor, deletedKeyspaces, deletedKeyspaceIdMax };
  const addressChanges = [...state.addressChanges.values()];
  const incarnations = state.incarnations.freeze();
  const sessions = [...state.sessions.values()].map(pictureOfSession);
  const keyspaces = [...state.keyspaces.values()].map(pictureOfKeyspace);
  const overlaps = [...state.overlaps.entries()];
  const imports = [...state.imports.values()].map(pictureOfImport);
  const untrusted = state.untrusted.freeze();
  const requests = state.requests.openCut();
  const slots = state.slotImages.open();
  function* records(): Generator<StoredShard> {
    yield { kind: "fields", leaseOrder, grace };
    if (upgradedRevision !== 0) yield { kind: "upgrade", ...upgrade };
    for (const change of addressChanges) yield { kind: "addressChange", change };
    for (const [nodeId, newest] of incarnations.entries()) {
      yield { kind: "incarnation", nodeId, ...newest };
    }
    for (const session of sessions) yield* sessionRecords(session);
    const holders = new HolderRecords();
    for (const { stored, updatedRevision, lifecycle, ranges } of keyspaces) {
      yield { kind: "keyspace", ...stored };
      if (updatedRevision !== 0) yield { kind: "update", updatedRevision };
      if (lifecycle.isClosed || lifecycle.epochFloor !== 0)
        yield { kind: "lifecycle", ...lifecycle };
      for (const [, slot] of ranges.entries()) {
        const picture = pictureAt(slots.get(slot) ?? slot, revision);
        const holder = holders.before(picture);
        if (holder !== undefined) yield holder;
        yield storedRange(picture);
      }
    }
    for (const [rangeId, overlap] of overlaps) yield { kind: "overlap", rangeId, ...overlap };
    for (const { stored, rows } of imports) {
      yield { kind: "import", ...stored };
      for (const row of rows) yield { kind: "row", ...row };
    }
    for (const [rangeId, mark] of untrusted.entries()) {
      yield { kind: "untrusted", rangeId, ...mark };
    }
    yield* requests.records();
  }
  const onClose = (): void => {
    state.slotImages.close(slots);
    for (const { ranges } of keyspaces) ranges.close();
    incarnations.close();
    untrusted.close();
    requests.close();
  };
  const position = { group, revision, timeMs };
  return new RecordCut(formOf(state), position, records(), { pieceBytes, onClose });
}

/** Numbers holders in the order of their first use. */
class HolderRecords {
  readonly #numbers = new Map<string, number>();
  #present = 0;

  /** The record that must come before this range, if it has another holder than the last one. */
  before({ holder }: SlotPicture): StoredShard | undefined {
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

interface SessionPicture {
  readonly stored: StoredSession;
  readonly dataUuid: string | undefined;
  readonly standings: readonly StoredStanding[];
  readonly changes: readonly HoldChange[];
  readonly changeCount: number;
}

function pictureOfSession(session: Session): SessionPicture {
  const { standings, held: _, changes, identity, ...stored } = session;
  return {
    stored,
    dataUuid: identity?.dataUuid,
    standings: [...standings.values()].map(({ reminder: _reminder, ...standing }) => standing),
    changes,
    changeCount: changes.length,
  };
}

function* sessionRecords(session: SessionPicture): Generator<StoredShard> {
  yield { kind: "session", ...session.stored };
  if (session.dataUuid !== undefined) yield { kind: "identity", dataUuid: session.dataUuid };
  for (const standing of session.standings) yield { kind: "standing", ...standing };
  for (let at = 0; at < session.changeCount; at++) {
    yield { kind: "change", change: session.changes[at] as HoldChange };
  }
}

function pictureOfKeyspace(keyspace: Keyspace): {
  readonly stored: StoredKeyspace;
  readonly updatedRevision: Revision;
  readonly lifecycle: StoredLifecycle;
  readonly ranges: FrozenMap<Bytes, RangeSlot>;
} {
  const { terms, updatedRevision, everGranted, importedBy, ranges, isClosed, epochFloor } =
    keyspace;
  return {
    stored: { terms, everGranted, importedBy },
    updatedRevision,
    lifecycle: { isClosed, epochFloor },
    ranges: ranges.freeze(),
  };
}

function pictureOfImport(staging: Staging): {
  readonly stored: StoredImport;
  readonly rows: Iterable<DraftRow>;
} {
  const { importId, keyspaceId, parts, deadlineMs, draft } = staging;
  const stored = { importId, keyspaceId, parts, deadlineMs };
  return { stored, rows: draft.rowsUpTo(draft.rowCount) };
}

function storedRange({ record, ...lease }: SlotPicture): StoredShard {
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
