/**
 * Property 18: no lease ends by expiry before log time has reached what its last grant or renewal
 * gave it. Only a proven restart ends one sooner, and only that of a process that is dead (law 13).
 *
 * A second opinion, kept as one floor per range: what the laws give for certain, without the
 * machine's standings and extensions. A lease may last longer.
 */

import type { ShardAnswer } from "../../../src/directory/machine/shard/answers.ts";
import type { Renewal } from "../../../src/directory/machine/shard/sessions/renewals.ts";
import type { ShardCommand } from "../../../src/directory/machine/shard/commands.ts";
import type { Owner } from "../../../src/directory/machine/shard/types.ts";
import { spansOverlap } from "../../../src/common/base/span.ts";
import { must } from "../properties/must.ts";
import type { RangeChangeSeen, RevisionSeen } from "../properties/range-versions.ts";

interface HeldLease {
  readonly owner: Owner;
  readonly epoch: number;
  hasSuccessor: boolean;
  /** Log time before which the lease does not expire. */
  floorMs: number;
}

export interface AppliedRequest {
  readonly timeMs: number;
  readonly command: ShardCommand | undefined;
  readonly answer: ShardAnswer | undefined;
  readonly seen: RevisionSeen | undefined;
}

export class SessionsChecker {
  readonly #isAlive: (owner: Owner) => boolean;
  readonly #leases = new Map<string, HeldLease>();
  readonly #durations = new Map<number, number>();
  /** By keyspace: the root's revision that the duration comes from. */
  readonly #updated = new Map<number, number>();
  /** Keyspaces that are being deleted: renewals extend nothing there. */
  readonly #closed = new Set<number>();
  readonly #spans = new Map<string, NonNullable<RangeChangeSeen["after"]>>();

  /** `isAlive`: whether the process that has registered as this incarnation still runs. */
  constructor(isAlive: (owner: Owner) => boolean) {
    this.#isAlive = isAlive;
  }

  /** After each entry, in order. */
  onApplied({ timeMs, command, answer, seen }: AppliedRequest): void {
    if (command?.kind === "createKeyspace") {
      const { keyspaceId, leaseDurationMs } = command.terms;
      if (!this.#durations.has(keyspaceId)) this.#durations.set(keyspaceId, leaseDurationMs);
    }
    const reshaped: RangeChangeSeen[] = [];
    for (const change of seen?.changes ?? []) {
      const isReshaping = change.cause === "split" || change.cause === "merged";
      if (isReshaping) reshaped.push(change);
      else this.#onChange(timeMs, change);
    }
    this.#onReshaped(reshaped);
    // A successor that this entry has granted to came first, under the old duration (law 9).
    if (command?.kind === "updateKeyspace") {
      const { keyspaceId, leaseDurationMs, recordedRevision } = command;
      if (recordedRevision > (this.#updated.get(keyspaceId) ?? 0)) {
        this.#updated.set(keyspaceId, recordedRevision);
        this.#durations.set(keyspaceId, leaseDurationMs);
      }
    }
    if (command?.kind === "deleteKeyspace") this.#closed.add(command.keyspaceId);
    if (command?.kind !== "renew" || answer?.result.kind !== "renewed") return;
    for (const [at, renewal] of command.renewals.entries()) {
      const isExtended = answer.result.answers[at]?.kind === "extended";
      if (isExtended) this.#renew(timeMs, renewal);
    }
  }

  /** What is made of several leases lasts as long as the latest, at least (law 24). */
  #onReshaped(changes: readonly RangeChangeSeen[]): void {
    const leases = changes.flatMap(({ before }) => this.#leases.get(before?.rangeId ?? "") ?? []);
    for (const { before } of changes) this.#leases.delete(before?.rangeId ?? "");
    const floorMs = Math.max(...leases.map((lease) => lease.floorMs));
    for (const { after } of changes) {
      if (after === undefined) continue;
      const { epoch, owner, rangeId } = after;
      this.#spans.set(rangeId, after);
      if (owner === undefined) continue;
      this.#leases.set(rangeId, { owner, epoch, hasSuccessor: false, floorMs });
    }
  }

  #onChange(timeMs: number, { cause, before, after }: RangeChangeSeen): void {
    const rangeId = (after ?? before)?.rangeId ?? "";
    if (after !== undefined) this.#spans.set(rangeId, after);
    const lease = this.#leases.get(rangeId);
    if (cause === "expired") {
      must(lease !== undefined, 18, `${rangeId} expires, and nobody held it`);
      const isOver = timeMs >= lease.floorMs;
      must(isOver, 18, `${rangeId} expires at ${timeMs}, its lease lasts until ${lease.floorMs}`);
    }
    if (cause === "restarted") {
      const dead = before?.owner;
      must(dead !== undefined, 18, `${rangeId} had no owner to be restarted`);
      const who = `${dead.nodeId} ${dead.incarnation}`;
      must(!this.#isAlive(dead), 18, `${rangeId} is taken from ${who}, whose process runs`);
    }
    const owner = after?.owner;
    if (after === undefined || owner === undefined) {
      this.#leases.delete(rangeId);
      return;
    }
    const hasSuccessor = after.successor !== undefined;
    if (lease?.epoch === after.epoch) {
      lease.hasSuccessor = hasSuccessor;
      return;
    }
    const floorMs = timeMs + (this.#durations.get(after.keyspaceId) ?? 0);
    this.#leases.set(rangeId, { owner, epoch: after.epoch, hasSuccessor, floorMs });
  }

  /** Law 8: every range granted at or before asOf, excepted spans and successors aside. */
  #renew(timeMs: number, { nodeId, incarnation, asOf, except }: Renewal): void {
    for (const [rangeId, lease] of this.#leases) {
      const { owner, epoch, hasSuccessor } = lease;
      if (owner.nodeId !== nodeId || owner.incarnation !== incarnation) continue;
      const record = this.#spans.get(rangeId);
      if (epoch > asOf || hasSuccessor || record === undefined) continue;
      const isExcepted = except.some(
        (span) => span.keyspaceId === record.keyspaceId && spansOverlap(span, record),
      );
      if (isExcepted || this.#closed.has(record.keyspaceId)) continue;
      const durationMs = this.#durations.get(record.keyspaceId) ?? 0;
      lease.floorMs = Math.max(lease.floorMs, timeMs + durationMs);
    }
  }
}
