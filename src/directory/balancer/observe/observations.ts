/**
 * What placement needs to know of the recent past: how long ago a revision was applied, which nodes
 * have crashed, are away or were just lost, and where displaced ranges came from. Each server
 * observes this for itself, and none of it is replicated. A server that has just started takes
 * everything for new, so its waits begin again, and it blames nobody.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { NodeRoom } from "../../../common/base/room.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import { Blame } from "./blame/blame.ts";
import { Returns } from "./blame/returns.ts";
import { Attempts } from "./attempts.ts";
import { CheckInReports } from "./check-ins.ts";
import { FailedMoves } from "./failed-moves.ts";
import { TUNING } from "../tuning.ts";
import { HeldNodes } from "./held-nodes.ts";
import { Homes } from "./homes.ts";
import { MisplacedGrants } from "./misplaced.ts";
import { Outages } from "./outages.ts";
import { isUnchanged, type Moment, Processes } from "./processes.ts";

/** When there are more, every other one of the older half goes. */
const SAMPLES_MAX = 4_096;

interface Sample {
  readonly revision: Revision;
  readonly atMs: number;
}

/** Ranges whose owner serves no request until another node answers. */
interface AwaitedCopies {
  readonly keyspace: string;
  readonly nodeId: string;
  readonly rangeCount: number;
}

export class Observations {
  readonly attempts: Attempts = new Attempts();
  readonly failedMoves: FailedMoves = new FailedMoves();
  readonly processes: Processes = new Processes();
  readonly blame: Blame = new Blame(this.processes.runs, (at, nowMs) => this.ageMs(at, nowMs));
  readonly heldNodes: HeldNodes = new HeldNodes();
  readonly homes: Homes = new Homes();
  readonly misplaced: MisplacedGrants = new MisplacedGrants();
  readonly outages: Outages = new Outages();
  readonly returns: Returns = new Returns();
  readonly rooms: CheckInReports<NodeRoom> = new CheckInReports();
  readonly awaitedCopies: CheckInReports<readonly AwaitedCopies[]> = new CheckInReports();
  #samples: Sample[] = [];
  readonly #awaySinceMs = new Map<string, number>();
  #awayStamp: number | undefined;
  #presentIds: readonly string[] = [];
  readonly #lostAtMs = new Map<string, number>();

  noteRevision(revision: Revision, nowMs: number): void {
    if (revision <= (this.#samples.at(-1)?.revision ?? -1)) return;
    this.#samples.push({ revision, atMs: nowMs });
    if (this.#samples.length <= SAMPLES_MAX) return;
    this.#samples = this.#samples.filter((_, at) => at > SAMPLES_MAX / 2 || at % 2 === 1);
  }

  /** At least so long ago the revision was applied here. */
  ageMs(revision: Revision, nowMs: number): number {
    let [low, high] = [0, this.#samples.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#samples[middle] as Sample).revision < revision) low = middle + 1;
      else high = middle;
    }
    return nowMs - (this.#samples[low]?.atMs ?? nowMs);
  }

  /** `events` are those since the last call. */
  observe(moment: Moment, events: readonly ShardEvent[]): void {
    const { processes } = this;
    if (events.length === 0 && processes.mayRest(moment)) return;
    processes.noteEvents(moment, events);
    this.homes.observe(moment, events, processes);
    this.misplaced.observe(moment, events);
    const endings = processes.advance(moment, events);
    this.blame.observe(moment, endings, this.returns.observe(moment, endings, processes.runs));
    this.heldNodes.observe(moment, processes.runs);
    this.outages.observe(moment, processes.runs);
    this.notePresent([...moment.shard.sessions.keys()], moment.nowMs);
  }

  /** `nodeIds` are all that have a session now. */
  notePresent(nodeIds: readonly string[], nowMs: number): void {
    const present = new Set(nodeIds);
    for (const nodeId of this.#presentIds)
      if (!present.has(nodeId)) this.#lostAtMs.set(nodeId, nowMs);
    this.#presentIds = nodeIds;
    for (const [nodeId, atMs] of this.#lostAtMs) {
      if (present.has(nodeId) || nowMs - atMs >= TUNING.lossWindowMs) this.#lostAtMs.delete(nodeId);
    }
  }

  /** Only an entry can bring back a mover without a session, so others are asked more often. */
  noteAway(moment: Moment, isAway: (nodeId: string) => boolean): void {
    const { nowMs, shard, stamp } = moment;
    const nodeIds = isUnchanged(moment, this.#awayStamp)
      ? shard.sessions.keys()
      : new Set([...shard.moves.movers.keys(), ...this.#awaySinceMs.keys()]);
    this.#awayStamp = stamp;
    for (const nodeId of nodeIds) {
      if (isAway(nodeId)) this.#awaySinceMs.set(nodeId, this.#awaySinceMs.get(nodeId) ?? nowMs);
      else this.#awaySinceMs.delete(nodeId);
    }
  }

  awayIds(): Iterable<string> {
    return this.#awaySinceMs.keys();
  }

  lostIds(): Iterable<string> {
    return this.#lostAtMs.keys();
  }

  awayMs(nodeId: string, nowMs: number): number | undefined {
    const sinceMs = this.#awaySinceMs.get(nodeId);
    return sinceMs === undefined ? undefined : nowMs - sinceMs;
  }

  wasJustLost(nodeId: string): boolean {
    return this.#lostAtMs.has(nodeId);
  }
}
