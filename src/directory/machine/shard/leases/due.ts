/**
 * What is due ends first (law 9): session standings, then single ranges, then recorded successors
 * that are still alive are granted. Runs before the own effect of every entry, whatever it is.
 */

import { struct, uint } from "../../../../common/base/codec.ts";
import { GRACE_MS } from "../../../../common/base/time/lease-timing.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { table } from "../../common/snapshot/table.ts";
import type { RecordChange } from "../events.ts";
import { endOwnership, grantToSuccessors } from "../ranges/ranges.ts";
import { compareSlots } from "../ranges/slots.ts";
import type { EntryScope, Session, ShardFeature, ShardState, Standing } from "../state.ts";
import type { RangeSlot } from "../types.ts";
import type { GrantReminder, Reminder } from "./due-queue.ts";
import { effectiveMs, type Grace } from "./grace.ts";
import { deadlineMs, grantEndMs, isAsGranted, ownEndMs } from "./leases.ts";
import { expireHeld } from "./mass-expiry.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    leases: { command: Expire; result: never };
  }
}

/** No effect of its own: every entry ends what is due before its own effect (law 9). */
export interface Expire {
  readonly kind: "expire";
}

const fieldsTable = table<ShardState, { kind: "fields"; leaseOrder: number; grace: Grace }>({
  position: 1,
  records: {
    fields: {
      tag: 1,
      after: ["start"],
      fields: struct({ leaseOrder: uint, grace: struct<Grace>({ fromMs: uint, untilMs: uint }) }),
    },
  },
  last: ["fields"],
  cut: ({ leaseOrder, grace }) => [{ kind: "fields", leaseOrder, grace }],
  load: (state) => ({
    take({ leaseOrder, grace }) {
      state.leaseOrder = leaseOrder;
      state.grace = grace;
      const isOfThePast = grace.fromMs <= state.timeMs && grace.untilMs <= state.timeMs + GRACE_MS;
      return isOfThePast && grace.fromMs <= grace.untilMs
        ? undefined
        : "MS17: a noop of the past gave grace";
    },
  }),
});

export const LEASES: ShardFeature<"leases"> = {
  commands: { expire: { tag: 9, fields: struct({}), apply: () => ({ kind: "done" }) } },
  tables: [fieldsTable],
};

/** The log time at which the next thing will be due, if nothing is renewed before. */
export function nextDueMs(state: ShardState): number | undefined {
  return state.due.nextMs((reminder) => dueMsOf(state, reminder));
}

export function endDue(state: ShardState, scope: EntryScope): void {
  // Most entries find nothing, and allocate nothing for it.
  if ((nextDueMs(state) ?? Infinity) <= scope.timeMs) endOverdue(state, scope);
  state.due.sweep((reminder) => dueMsOf(state, reminder));
}

function endOverdue(state: ShardState, scope: EntryScope): void {
  const due = collectDue(state, scope);
  for (const [session, { keyspaceId }] of due.standings) {
    session.standings.delete(keyspaceId);
    if (session.standings.size === 0) state.sessions.delete(session.nodeId);
  }
  const awaited = [...due.standings, ...due.thinned].flatMap(([session, { keyspaceId }]) =>
    expireHeld(state, scope, session, keyspaceId),
  );
  const singles = due.slots.filter((slot) => slot.record.owner !== undefined);
  endSingles(state, scope, singles);
  grantToSuccessors(state, scope, [...awaited, ...singles].toSorted(compareSlots));
  for (const importId of due.imports) state.imports.delete(importId);
}

interface Due {
  readonly standings: readonly (readonly [Session, Standing])[];
  /** Standings that go on, though an extension of theirs has run out. */
  readonly thinned: Due["standings"];
  readonly slots: readonly RangeSlot[];
  readonly imports: readonly string[];
}

/** Everything whose time has come, in the order of names and keys, not of the heap. */
function collectDue(state: ShardState, scope: EntryScope): Due {
  const standings = new Map<Standing, Session>();
  const thinned = new Map<Standing, Session>();
  const slots = new Map<string, RangeSlot>();
  const imports = new Set<string>();
  for (;;) {
    const reminder = state.due.takeUpTo(scope.timeMs, (one) => dueMsOf(state, one));
    if (reminder === undefined) break;
    switch (reminder.kind) {
      case "standing": {
        const session = state.sessions.get(reminder.nodeId);
        const standing = session?.standings.get(reminder.keyspaceId);
        if (session === undefined || standing === undefined) continue;
        if (effectiveMs(standing, state.grace) <= scope.timeMs) {
          standings.set(standing, session);
          break;
        }
        thinned.set(standing, session);
        standing.extensions = standing.extensions.filter(
          (extension) => effectiveMs(extension, state.grace) > scope.timeMs,
        );
        const dueMs = dueMsOf(state, reminder);
        if (dueMs !== undefined) state.due.add(reminder, dueMs);
        break;
      }
      case "grant":
        endGrant(state, reminder, slots);
        break;
      case "range": {
        const slot = state.rangesById.get(reminder.rangeId);
        if (slot !== undefined && deadlineMs(state, slot) <= scope.timeMs)
          slots.set(reminder.rangeId, slot);
        break;
      }
      case "import":
        imports.add(reminder.importId);
        break;
      case "overlap":
        state.overlaps.delete(reminder.rangeId);
        break;
    }
  }
  return {
    standings: byName(standings),
    thinned: byName(thinned),
    slots: [...slots.values()].toSorted(compareSlots),
    imports: [...imports].toSorted(compareStrings),
  };
}

function byName(standings: ReadonlyMap<Standing, Session>): Due["standings"] {
  return [...standings]
    .map(([standing, session]) => [session, standing] as const)
    .toSorted(
      ([a, x], [b, y]) => compareStrings(a.nodeId, b.nodeId) || x.keyspaceId - y.keyspaceId,
    );
}

/** Finds the ranges that no renewal has covered, unless they end with their standing anyway. */
function endGrant(state: ShardState, grant: GrantReminder, into: Map<string, RangeSlot>): void {
  const standing = state.sessions.get(grant.nodeId)?.standings.get(grant.keyspaceId);
  if (standing === undefined || effectiveMs(standing, state.grace) <= state.timeMs) return;
  for (const slot of grant.slots) {
    if (isAsGranted(grant, slot) && deadlineMs(state, slot) <= state.timeMs)
      into.set(slot.record.rangeId, slot);
  }
}

function endSingles(state: ShardState, scope: EntryScope, slots: readonly RangeSlot[]): void {
  let changes: RecordChange[] = [];
  for (const [at, slot] of slots.entries()) {
    changes.push(endOwnership(state, scope, slot, "expired"));
    const { keyspaceId } = slot.record;
    if (slots[at + 1]?.record.keyspaceId === keyspaceId) continue;
    scope.emit("expired", keyspaceId, changes);
    changes = [];
  }
}

/** When what the reminder is for is due; undefined: it has been moved on, or is gone. */
function dueMsOf(state: ShardState, reminder: Reminder): number | undefined {
  switch (reminder.kind) {
    case "standing": {
      const session = state.sessions.get(reminder.nodeId);
      if (session?.incarnation !== reminder.incarnation) return undefined;
      const standing = session.standings.get(reminder.keyspaceId);
      if (standing?.reminder !== reminder) return undefined;
      let dueMs = effectiveMs(standing, state.grace);
      for (const extension of standing.extensions) {
        dueMs = Math.min(dueMs, effectiveMs(extension, state.grace));
      }
      return dueMs;
    }
    case "grant":
      return grantEndMs(state, reminder);
    case "range": {
      const slot = state.rangesById.get(reminder.rangeId);
      if (slot?.status.owner === undefined || slot.status.epoch !== reminder.epoch) {
        return undefined;
      }
      return slot.status.ownDeadlineMs === reminder.deadlineMs ? ownEndMs(state, slot) : undefined;
    }
    case "import": {
      const staging = state.imports.get(reminder.importId);
      return staging?.deadlineMs === reminder.deadlineMs ? staging.deadlineMs : undefined;
    }
    case "overlap": {
      const untilMs = state.overlaps.get(reminder.rangeId)?.untilMs;
      return untilMs === reminder.deadlineMs ? untilMs : undefined;
    }
  }
}
