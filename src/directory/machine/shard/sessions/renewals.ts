/**
 * Renewals. A session is renewed as a whole, exact by range, and ends with the last of its
 * standings (laws 8 and 11). sessions.ts opens it.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Incarnation, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  byteString,
  type Codec,
  list,
  optional,
  struct,
  text,
  uint,
  union,
} from "../../../../common/base/codec.ts";
import type { ShardResult } from "../answers.ts";
import { grantIntended } from "../grants/pacing.ts";
import { effectiveMs } from "../leases/grace.ts";
import { detach, extend, nextLeaseOrder } from "../leases/leases.ts";
import { isSuperseded } from "../ranges/ranges.ts";
import { Slot } from "../ranges/store/range-rows.ts";
import {
  BASE_KEYSPACE_ID,
  type EntryScope,
  type Session,
  type ShardFeature,
  type ShardState,
} from "../state.ts";
import { holdChangeCodec } from "../ranges/record-codec.ts";
import {
  type HoldChange,
  type KeyspaceTerms,
  OWNER_FIELDS,
  type RenewalPair,
  renewalPairCodec,
  revisionCodec,
} from "../types.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    renewals: { command: Renew; result: Renewed };
  }
}

/** Renewals of many sessions, each judged alone (law 8). */
export interface Renew {
  readonly kind: "renew";
  readonly renewals: readonly Renewal[];
}

export interface Renewal {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly asOf: Revision;
  /** Not to be extended. */
  readonly except: readonly ExceptedSpan[];
  /** The same for every transmission of this renewal. */
  readonly pair: RenewalPair;
  /** Of the last renewal that was answered, and of all that were sent since, before this one. */
  readonly known: readonly RenewalPair[];
}

export interface ExceptedSpan {
  readonly keyspaceId: number;
  readonly startKey: Bytes;
  readonly endKey: Bytes | undefined;
}

export interface Renewed {
  readonly kind: "renewed";
  readonly answers: readonly RenewalAnswer[];
}

/** One for each renewal of the command, in order. */
export type RenewalAnswer =
  | {
      readonly kind: "extended";
      readonly durations: readonly LeaseTerm[];
      /** Every change in (asOf, revision] to what the incarnation holds, in order. */
      readonly changes: readonly HoldChange[];
    }
  /** The incarnation has no open session here: never opened, ended, or a newer one took over. */
  | { readonly kind: "noSession" }
  /** asOf is above the renewal's own revision. */
  | { readonly kind: "asOfAhead" }
  /** asOf is below the changes kept: the view must be refreshed to at least `floor`. */
  | { readonly kind: "viewTooOld"; readonly floor: Revision }
  /**
   * An older copy, without effect: the renewal with this sequence was applied before. A process
   * that never sent that one is not the one that holds on.
   */
  | { readonly kind: "lateCopy"; readonly lastSequence: number }
  /** Two processes are this incarnation: it is renewed no more, and its leases run out. */
  | { readonly kind: "sessionClosed" };

/** A keyspace's lease terms in force at the entry. */
export interface LeaseTerm {
  readonly keyspaceId: number;
  readonly keyspace: string;
  readonly durationMs: number;
  readonly renewIntervalMs: number;
}

const excepted = struct<ExceptedSpan>({
  keyspaceId: uint,
  startKey: byteString,
  endKey: optional(byteString),
});

const renewal = struct<Renewal>({
  ...OWNER_FIELDS,
  asOf: revisionCodec,
  except: list(excepted),
  pair: renewalPairCodec,
  known: list(renewalPairCodec),
});

export const leaseTermCodec: Codec<LeaseTerm> = struct<LeaseTerm>({
  keyspaceId: uint,
  keyspace: text,
  durationMs: uint,
  renewIntervalMs: uint,
});

const renewalAnswer = union<RenewalAnswer>({
  extended: [1, struct({ durations: list(leaseTermCodec), changes: list(holdChangeCodec) })],
  noSession: [2, struct({})],
  asOfAhead: [3, struct({})],
  viewTooOld: [4, struct({ floor: revisionCodec })],
  lateCopy: [5, struct({ lastSequence: uint })],
  sessionClosed: [6, struct({})],
});

export const RENEWALS: ShardFeature<"renewals"> = {
  commands: {
    renew: { tag: 4, fields: struct({ renewals: list(renewal) }), apply: renewSessions },
  },
  results: { renewed: { tag: 6, fields: struct({ answers: list(renewalAnswer) }) } },
};

/** How long the session lasts at most, in ms of log time. */
export function sessionRemainingMs(state: ShardState, session: Session): number {
  let deadline = 0;
  for (const standing of session.standings.values()) {
    deadline = Math.max(deadline, effectiveMs(standing, state.grace));
  }
  return Math.max(0, deadline - state.timeMs);
}

function renewSessions(state: ShardState, scope: EntryScope, command: Renew): ShardResult {
  const waiting = command.renewals.filter(({ nodeId }) => state.intended.has(nodeId));
  const answers = command.renewals.map((one) => renewSession(state, scope, one, waiting.length));
  return { kind: "renewed", answers };
}

/** Law 8, for one session, after law 13. What is due has ended before. */
function renewSession(
  state: ShardState,
  scope: EntryScope,
  renewal: Renewal,
  waitingCount: number,
): RenewalAnswer {
  const session = state.sessions.get(renewal.nodeId);
  if (session === undefined || session.incarnation !== renewal.incarnation) {
    return { kind: "noSession" };
  }
  const stopped = judgeLine(state, renewal);
  if (stopped !== undefined) return stopped;
  if (renewal.asOf > scope.revision) return { kind: "asOfAhead" };
  if (renewal.asOf < session.changesFloor) {
    return { kind: "viewTooOld", floor: session.changesFloor };
  }
  // The excepted ranges and the extension share one order: this renewal does not count for them.
  const order = nextLeaseOrder(state);
  for (const span of renewal.except) detachSpan(state, session, span, order);
  // A session has a standing wherever it holds a range, and the base one.
  const keyspaceIds = new Set([BASE_KEYSPACE_ID, ...session.standings.keys()]);
  const { asOf } = renewal;
  for (const keyspaceId of keyspaceIds) {
    if (state.keyspaces.get(keyspaceId)?.isClosed === true) continue;
    extend(state, scope, session, keyspaceId, { order, asOf });
  }
  session.changes = session.changes.filter((change) => change.revision > asOf);
  session.changesFloor = asOf;
  // A grant at the revision that the node claims to have seen could not be listed as a change.
  const isPaced = state.sliceSize !== undefined && asOf < scope.revision;
  if (isPaced && !isSuperseded(state, session)) grantIntended(state, scope, session, waitingCount);
  const changes: readonly HoldChange[] = [...session.changes];
  return { kind: "extended", durations: termsOfStandings(state, session), changes };
}

/** Whether the renewal comes from the process whose renewals were applied before (law 13). */
function judgeLine(state: ShardState, renewal: Renewal): RenewalAnswer | undefined {
  const { nodeId, pair } = renewal;
  const line = defined(state.incarnations.get(nodeId), "a session's incarnation is known");
  if (line.isClosed) return { kind: "sessionClosed" };
  const last = line.lastRenewal;
  switch (judgePair(last, renewal)) {
    case "run":
      state.incarnations.set(nodeId, { ...line, lastRenewal: pair });
      return undefined;
    case "late":
      return { kind: "lateCopy", lastSequence: last?.sequence ?? 0 };
    case "otherProcess":
      state.incarnations.set(nodeId, { ...line, isClosed: true });
      return { kind: "sessionClosed" };
  }
}

function detachSpan(state: ShardState, session: Session, span: ExceptedSpan, order: number): void {
  const held = session.held.get(span.keyspaceId);
  if (held === undefined) return;
  for (const row of held.toRows(span)) detach(state, session, new Slot(held.rows, row), order);
}

/** The terms where the session has a standing: what a renewal has extended. */
function termsOfStandings(state: ShardState, session: Session): LeaseTerm[] {
  const terms: LeaseTerm[] = [];
  for (const keyspaceId of session.standings.keys()) {
    const keyspace = state.keyspaces.get(keyspaceId);
    if (keyspace?.isClosed === false) terms.push(toLeaseTerm(keyspace.terms));
  }
  return terms;
}

export function toLeaseTerm(terms: KeyspaceTerms): LeaseTerm {
  return {
    keyspaceId: terms.keyspaceId,
    keyspace: terms.name,
    durationMs: terms.leaseDurationMs,
    renewIntervalMs: terms.renewIntervalMs,
  };
}

// How two processes of one incarnation are told apart: by the pairs that its renewals carry (law
// 13). A copied machine holds what its original held when it was copied, so its renewals cannot
// know of what the original has sent since.

/**
 * "run": it follows the last applied renewal, or is that one again. "late": an older copy, without
 * effect. "otherProcess": another process of this incarnation has sent the last applied one.
 */
export type PairVerdict = "run" | "late" | "otherProcess";

/** Judges a renewal against the last one of its incarnation that was applied here. */
export function judgePair(
  last: RenewalPair | undefined,
  { pair, known }: { readonly pair: RenewalPair; readonly known: readonly RenewalPair[] },
): PairVerdict {
  if (last === undefined || isSamePair(pair, last)) return "run";
  if (pair.sequence < last.sequence) return "late";
  if (pair.sequence === last.sequence) return "otherProcess";
  return known.some((one) => isSamePair(one, last)) ? "run" : "otherProcess";
}

function isSamePair(a: RenewalPair, b: RenewalPair): boolean {
  return a.sequence === b.sequence && a.nonce === b.nonce;
}
