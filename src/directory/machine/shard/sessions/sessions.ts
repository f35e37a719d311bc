/**
 * Opening a session, and what becomes of the incarnations of the node before it (law 13): proven
 * dead, their leases end at once and go to the new one; otherwise it waits for that session to end.
 */

import {
  type Incarnation,
  type Revision,
  revisionToEpoch,
} from "../../../../common/base/brands.ts";
import { bool, list, struct, text, uint } from "../../../../common/base/codec.ts";
import { numberMap } from "../../../../common/base/collections/ordered-map.ts";
import { addressChangeCodec, type SetAddresses } from "../../common/address-change.ts";
import { refused, type Refused, type ShardResult } from "../answers.ts";
import { inherits } from "../grants/inheritance.ts";
import { grantIntended } from "../grants/pacing.ts";
import { extend, nextLeaseOrder } from "../leases/leases.ts";
import { vacateAll } from "../leases/mass-expiry.ts";
import { grantAll, grantToSuccessors, liveSession } from "../ranges/ranges.ts";
import type { RangeSet } from "../ranges/store/range-set.ts";
import { restoreBlock } from "../restore/gate.ts";
import { isHalted } from "../restore/witnesses.ts";
import {
  BASE_DURATION_MS,
  BASE_KEYSPACE_ID,
  type EntryScope,
  type Session,
  type ShardFeature,
  type ShardState,
} from "../state.ts";
import { type Holder, type Owner, OWNER_FIELDS, type RangeSlot, revisionCodec } from "../types.ts";
import { type LeaseTerm, leaseTermCodec, sessionRemainingMs, toLeaseTerm } from "./renewals.ts";
import { SESSION_TABLES } from "./stored.ts";
import { PLACEMENT_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    sessions: { command: OpenSession | SetAddresses | IdentifySessions; result: SessionOpened };
  }
}

/**
 * Opens an incarnation's session, and grants it the ranges that are intended for its node. Carries
 * what the root has recorded of the registration (law 13).
 */
export interface OpenSession {
  readonly kind: "openSession";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  /** Of the incarnations from this one on, all but the one that opens are proven dead. */
  readonly provenSince: Incarnation;
  /** Where this incarnation is reached. */
  readonly addresses: readonly string[];
  /** From cluster version 2. */
  readonly registration?: Registration | undefined;
}

export interface Registration {
  readonly dataUuid: string;
  /** The root's revision at which it was read. */
  readonly readRevision: Revision;
}

/** Tells sessions that were opened at cluster version 1 their data directories. */
export interface IdentifySessions {
  readonly kind: "identifySessions";
  readonly sessions: readonly (Owner & Holder)[];
}

export interface SessionOpened {
  readonly kind: "sessionOpened";
  readonly alreadyOpen: boolean;
  readonly durations: readonly LeaseTerm[];
  /** Ranges granted by this entry because they were intended for the node. */
  readonly grantedCount: number;
}

const opening = { ...OWNER_FIELDS, provenSince: OWNER_FIELDS.incarnation, addresses: list(text) };
const registration = struct<Registration>({ dataUuid: text, readRevision: revisionCodec });

export const SESSIONS: ShardFeature<"sessions"> = {
  commands: {
    openSession: {
      tag: 3,
      fields: struct(opening),
      later: [
        {
          tag: 41,
          version: PLACEMENT_VERSION,
          when: "registration",
          fields: struct({ ...opening, registration }),
        },
      ],
      apply: openSession,
    },
    setAddresses: { tag: 30, fields: addressChangeCodec, apply: setAddresses },
    identifySessions: {
      tag: 42,
      version: PLACEMENT_VERSION,
      fields: struct({ sessions: list(struct({ ...OWNER_FIELDS, dataUuid: text })) }),
      apply: identifySessions,
    },
  },
  results: {
    sessionOpened: {
      tag: 5,
      fields: struct({ alreadyOpen: bool, durations: list(leaseTermCodec), grantedCount: uint }),
    },
  },
  tables: SESSION_TABLES,
};

/**
 * Opens a session. An older incarnation than has ever opened one here is refused for ever. A newer
 * one than the present ends that one's session at once if it is proven dead: its ranges go to their
 * recorded successors, and else to the new incarnation, by this entry and under new epochs. Without
 * a proof, or if that session was closed, it waits until the session has ended; ranges whose leases
 * end meanwhile become intended for the node, and the entry that opens the new one grants them.
 */
function openSession(state: ShardState, scope: EntryScope, command: OpenSession): ShardResult {
  const { nodeId, incarnation, registration } = command;
  const isOutdated = (registration?.readRevision ?? 0) < state.registryFloor;
  if (isOutdated) return refused("registrationOutdated", nodeId);
  const newest = state.incarnations.get(nodeId);
  if (newest !== undefined && incarnation < newest.incarnation) {
    return refused("staleIncarnation", nodeId);
  }
  const isAgain = newest?.incarnation === incarnation;
  if (isAgain && newest.isClosed) return refused("sessionClosed", nodeId);
  const present = state.sessions.get(nodeId);
  if (present?.incarnation === incarnation) {
    const durations = leaseTerms(state);
    return { kind: "sessionOpened", alreadyOpen: true, durations, grantedCount: 0 };
  }
  const blocked = restoreBlock(state);
  if (blocked !== undefined) return blocked;
  const change = state.addressChanges.get(nodeId);
  // A newer one has registered since this was asked, and this one's last addresses are forgotten.
  if (incarnation < (change?.incarnation ?? 0)) return refused("staleIncarnation", nodeId);
  // One process of a closed incarnation may be dead, but there were two.
  const isDead = present !== undefined && present.incarnation >= command.provenSince;
  if (present !== undefined && (!isDead || newest?.isClosed === true)) {
    return waitFor(state, scope, present);
  }
  // As a successor it was granted something by this very entry, which can't be granted on under the
  // same epoch (law 3): by the next entry it can.
  if (present !== undefined && wasGrantedNow(scope, present)) {
    return { ...waitFor(state, scope, present), waitMs: 0 };
  }
  const inherited = present === undefined ? [] : endRestarted(state, scope, present);
  const session: Session = {
    nodeId,
    incarnation,
    openedRevision: scope.revision,
    identity: registration && { nodeId, dataUuid: registration.dataUuid },
    addresses: (change?.incarnation === incarnation ? change : command).addresses,
    supersededUntilMs: 0,
    standings: numberMap(),
    held: numberMap(),
    changes: [],
    // Before its first session it held nothing: that view is complete, too. But not before a second
    // one, by whose very entry the first may have ended, ranges and all.
    changesFloor: isAgain ? scope.revision : ((scope.revision - 1) as Revision),
  };
  state.sessions.set(nodeId, session);
  scope.addressedNodeId = nodeId;
  if (!isAgain) {
    state.incarnations.set(nodeId, { incarnation, lastRenewal: undefined, isClosed: false });
  }
  const order = nextLeaseOrder(state);
  extend(state, scope, session, BASE_KEYSPACE_ID, { order, asOf: scope.revision });
  const grantedCount =
    grantAll(state, scope, session, inherited) + grantIntended(state, scope, session);
  const durations = leaseTerms(state);
  return { kind: "sessionOpened", alreadyOpen: false, durations, grantedCount };
}

/** For the incarnation's session, and for any that it opens later. */
function setAddresses(state: ShardState, scope: EntryScope, command: SetAddresses): ShardResult {
  const { kind: _, ...change } = command;
  const { addresses, incarnation, nodeId, sequence } = change;
  const newest = state.incarnations.get(nodeId);
  const last = state.addressChanges.get(nodeId);
  if (incarnation < Math.max(newest?.incarnation ?? 0, last?.incarnation ?? 0)) {
    return refused("staleIncarnation", nodeId);
  }
  const isClosed = newest?.incarnation === incarnation && newest.isClosed;
  if (isClosed) return refused("sessionClosed", nodeId);
  if (last?.incarnation === incarnation && sequence <= last.sequence) return { kind: "done" };
  state.addressChanges.set(nodeId, change);
  const session = state.sessions.get(nodeId);
  if (session?.incarnation === incarnation) {
    session.addresses = addresses;
    scope.addressedNodeId = nodeId;
  }
  return { kind: "done" };
}

/**
 * While one waits (it comes back after the time that it is told), the older keeps what it has and
 * gets what it was recorded for before, no more: grants to a dead process would keep its session,
 * and the new one waiting, for as long as they go on.
 */
function waitFor(state: ShardState, scope: EntryScope, present: Session): Refused {
  const waitMs = sessionRemainingMs(state, present);
  present.supersededUntilMs = scope.timeMs + waitMs + BASE_DURATION_MS;
  return refused("sessionLive", present.nodeId, { waitMs });
}

function wasGrantedNow(scope: EntryScope, { held }: Session): boolean {
  for (const slots of held.values()) {
    if (slots.filter(({ status }) => status.epoch === revisionToEpoch(scope.revision)).size > 0)
      return true;
  }
  return false;
}

/**
 * Ends the session of an incarnation that is proven dead, and all its leases, whose time has not
 * run out: nobody serves under them. Answers the ranges that no successor was waiting for, unless
 * they are more than a slice: then they become intended for the node. Where the node is barred from
 * inheriting, they stay unowned.
 */
function endRestarted(state: ShardState, scope: EntryScope, dead: Session): RangeSlot[] {
  const { nodeId } = dead;
  const sets = dead.held.toValues();
  const isPaced = sets.reduce((sum, { size }) => sum + size, 0) > (state.sliceSize ?? Infinity);
  const isKept = ({ rows: { keyspaceId } }: RangeSet): boolean =>
    state.keyspaces.get(keyspaceId)?.isClosed === false &&
    !isHalted(state, keyspaceId) &&
    inherits(state, nodeId, keyspaceId);
  const awaited = sets.flatMap((held) => {
    const isAwaited = isPaced && isKept(held);
    return vacateAll(state, scope, held, { cause: "restarted", nodeId, isAwaited });
  });
  state.sessions.delete(nodeId);
  grantToSuccessors(state, scope, awaited);
  return (isPaced ? [] : sets.filter(isKept))
    .flatMap((held) => [...held.values()])
    .filter((slot) => slot.status.owner === undefined);
}

/** The terms of every keyspace, in force at this entry. */
function leaseTerms(state: ShardState): LeaseTerm[] {
  return [...state.keyspaces.values()].map(({ terms }) => toLeaseTerm(terms));
}

/** A range that a session owns under its accepted epoch was accepted by that session's node. */
function identifySessions(
  state: ShardState,
  _scope: EntryScope,
  { sessions }: IdentifySessions,
): ShardResult {
  for (const { dataUuid, ...owner } of sessions) {
    const session = liveSession(state, owner);
    if (session === undefined || session.identity !== undefined) continue;
    const holder = { nodeId: session.nodeId, dataUuid };
    session.identity = holder;
    for (const held of session.held.values()) {
      held.rows.rewrite(held.toRows(), (one) =>
        one.acceptedEpoch === one.epoch ? { holder } : {},
      );
    }
  }
  return { kind: "done" };
}
