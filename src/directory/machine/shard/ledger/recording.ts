/**
 * Writes each entry's changes to the ledger. A query undoes them one by one, so every change of a
 * range's owner, epoch or bounds must pass through here.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import type { ShardCommand, ShardRequest } from "../commands.ts";
import type { RecordChanges, ShardEvent, VisitBefore } from "../events.ts";
import { opened } from "../ranges/store/range-rows.ts";
import type { EntryScope, ShardState } from "../state.ts";
import { raiseVersion } from "../upgrade.ts";
import { Ledger } from "./ledger.ts";
import { type Heading, idOf, type LedgerCause } from "./records.ts";
import { MOVES_VERSION } from "../../common/versions.ts";

/** The commands that can raise a range's epoch to one that a node reported after a restore. */
const RAISING_EPOCHS: ReadonlySet<string | undefined> = new Set([
  "reportEpochs",
  "reportClaims",
  "resumeGrants",
  "createKeyspace",
  "fenceNode",
  "fenceUnusedNodes",
]);

const SETS_EPOCH = new Set<LedgerCause>(["granted", "grantedNow", "reOnboarded", "epochReported"]);

/** The first stamp shows that every server can keep a ledger (law 37), and starts it. */
export function noteStamp(state: ShardState, scope: EntryScope, wallMs: number): void {
  const { revision, timeMs } = scope;
  raiseVersion(state, scope, MOVES_VERSION);
  const ledger = (state.ledger ??= new Ledger({ revision: (revision - 1) as Revision, wallMs: 0 }));
  // Until a new shard opens, its keys still change in the parent.
  if (ledger.wallMs === 0 && state.inbound === undefined) {
    ledger.add({ kind: "clock", at: { revision, wallMs } });
  }
  ledger.wallMs = wallMs;
  ledger.stampedAtMs = timeMs;
}

/** The first `dueCount` events were due anyway: the request did not cause them. */
export function recordEntry(
  state: ShardState,
  { askers, events }: EntryScope,
  dueCount: number,
  request: ShardRequest | undefined,
): void {
  const { ledger } = state;
  if (ledger === undefined) return;
  for (let at = 0; at < events.length; at++) {
    const asker = at < dueCount ? undefined : (askers[at] ?? request);
    recordEvent(state, ledger, events[at] as ShardEvent, asker);
  }
  if (request?.command.kind !== "startMove") return;
  const move = state.moves.active.get(request.command.rangeId);
  if (move?.moveId !== state.revision) return;
  const reason = `move ${move.moveId}: ${request.reason ?? move.cause}`;
  const at = { ...headingOf(state, move.keyspaceId, "ownerRequested", request), reason };
  ledger.addRow(at, idOf(move.rangeId));
  ledger.endRows(at);
}

/** Called before a restore takes every range from its owner. It runs offline, without a stamp. */
export function recordRestore(state: ShardState, fromRevision: Revision): void {
  const { ledger, revision } = state;
  if (ledger === undefined) return;
  const lastKnown = { revision: fromRevision, wallMs: ledger.wallMs };
  ledger.wallMs = ledger.stampedAtMs = 0;
  ledger.add({ kind: "gap", at: { revision, wallMs: 0 }, lastKnown });
  for (const [keyspaceId, { ranges }] of state.keyspaces.entries()) {
    const at = headingOf(state, keyspaceId, "restored", undefined);
    for (const slot of ranges.values()) {
      ledger.addRow(at, ranges.rows.keys.splitId(opened(slot).row), slot.status.owner);
    }
    ledger.endRows(at);
  }
}

function recordEvent(
  state: ShardState,
  ledger: Ledger,
  event: ShardEvent,
  request: ShardRequest | undefined,
): void {
  const cause = causeOf(event, request?.command.kind);
  if (cause === undefined) return;
  const wasRequested = followsRequest(event, request);
  const at = headingOf(
    state,
    event.keyspaceId,
    cause,
    wasRequested ? undefined : request,
    wasRequested,
  );
  if (cause === "keyspaceCreated" || cause === "rangesDefined" || cause === "imported") {
    ledger.add({ kind: "map", at });
  } else if (cause === "split" || cause === "merged") {
    const changes = [...event.changes];
    // A merge lists its right side first.
    const before = changes.flatMap((one) => one.before ?? []).toReversed();
    ledger.add({ kind: "bounds", at, before, after: changes.flatMap((one) => one.after ?? []) });
  } else {
    const setsEpoch = SETS_EPOCH.has(cause);
    eachBefore(event.changes, (id, { owner, epoch }) => {
      ledger.addRow(at, id, owner, setsEpoch ? epoch : undefined);
    });
    ledger.endRows(at);
  }
}

/** undefined: the event is not part of the history. */
function causeOf(
  { cause, changes }: ShardEvent,
  command: ShardCommand["kind"] | undefined,
): LedgerCause | undefined {
  switch (cause) {
    case "granted":
      return command === "reOnboard" ? "reOnboarded" : cause;
    case "released":
      return command === "reportUntrusted" ? "untrusted" : cause;
    case "successorSet":
      // A move was recorded when it started.
      return command === "grant" || command === "grantEach" ? "ownerRequested" : undefined;
    case "boundsWished":
      return command === "refuseWish" ? undefined : "boundsRequested";
    case "accepted": {
      const reported = RAISING_EPOCHS.has(command) ? [...changes] : [];
      return reported.some(({ before, after }) => before?.epoch !== after?.epoch)
        ? "epochReported"
        : undefined;
    }
    case "successorLifted":
    case "reOnboarded":
    case "unknown":
      return undefined;
    case "keyspaceCreated":
    case "rangesDefined":
    case "imported":
    case "grantedNow":
    case "expired":
    case "restarted":
    case "split":
    case "merged":
      return cause;
  }
}

/** A grant to a recorded successor, or the split or merge by which an owner approves a request. */
function followsRequest(
  { cause, changes }: ShardEvent,
  request: ShardRequest | undefined,
): boolean {
  if (cause === "granted") return changes.statusesBefore?.[0]?.successor !== undefined;
  if (cause !== "split" && cause !== "merged") return false;
  if (request?.reason !== undefined || request?.actor?.startsWith("node/") === false) return false;
  const wish = [...changes].find(({ before, after }) => before && after)?.before?.owner?.wish;
  if (wish === undefined || wish.refusal !== undefined) return false;
  return (wish.splitKey === undefined) === (cause === "merged");
}

/** Raft's own entries have no stamp, so they are dated from the last one. 0: unknown. */
export function wallMsAt({ ledger }: ShardState, timeMs: number): number {
  return ledger?.wallMs ? ledger.wallMs + timeMs - ledger.stampedAtMs : 0;
}

function headingOf(
  state: ShardState,
  keyspaceId: number,
  cause: LedgerCause,
  request: ShardRequest | undefined,
  wasRequested = false,
): Heading {
  const { revision } = state;
  const wallMs = wallMsAt(state, state.timeMs);
  const reason = request?.command.kind === "grantNow" ? request.command.why : request?.reason;
  return { revision, wallMs, keyspaceId, cause, actor: request?.actor, reason, wasRequested };
}

function eachBefore(changes: RecordChanges, visit: VisitBefore): void {
  if (changes.eachBefore !== undefined) return changes.eachBefore(visit);
  for (const { before } of changes) if (before !== undefined) visit(idOf(before.rangeId), before);
}
