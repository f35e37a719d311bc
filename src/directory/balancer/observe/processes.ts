/**
 * The runs of storage nodes' processes, as one shard sees them. A run begins with a session, and
 * ends cleanly or by a crash. A process that loses its leases and then renews again begins a new
 * run: to its ranges, a long pause is the same as a crash. So is the crash of a service that runs
 * in another process than its node, of which only the leader hears.
 */

import type { Incarnation, Revision } from "../../../common/base/brands.ts";
import { nodeProfile, type RootState } from "../../machine/root/state.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import {
  BASE_DURATION_MS,
  BASE_KEYSPACE_ID,
  type Session,
  type ShardState,
} from "../../machine/shard/state.ts";
import { TUNING } from "../tuning.ts";

/** A session outlasts a process that has released its ranges and exited by about 10 s. */
const FAREWELL_MS = 15_000;
/** Log time that gains so much on the clock shows that this server is replaying the past. */
const REPLAY_MS = 2_000;
/** A renewal shows in its session for twice this long, so the last one is never missed. */
const REST_MS_MAX = BASE_DURATION_MS / 2;
const REST_MS_PER_RUN = 2.5;

/** The shard and the registry at one moment. */
export interface Moment {
  readonly root: RootState;
  readonly shard: ShardState;
  /** On the clock of the observations. */
  readonly nowMs: number;
  /** The shard's log time now, which is ahead of its last entry's. */
  readonly logTimeMs: number;
  /** It differs after any change of the root or the shard but a renewal. undefined: not known. */
  readonly stamp?: number;
  /** The leader holds log time for silent nodes (law 59). */
  readonly isHeld?: boolean;
  /** The nodes that were last silent together, and are not back. */
  readonly missingIds?: ReadonlySet<string> | undefined;
}

/** Whether nothing but time and renewals lies between the moment and the stamp. */
export function isUnchanged({ stamp }: Pick<Moment, "stamp">, since: number | undefined): boolean {
  return stamp !== undefined && stamp === since;
}

export interface Run {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly openedRevision: Revision;
  readonly startMs: number;
  /** The name that it shares with the other nodes of its process. */
  member: string | undefined;
  /** The keyspaces that it has named, if any. */
  keyspaces: readonly string[];
  /** When it first held a range. */
  servingSinceMs: number | undefined;
  /** When its last renewal was seen, and the log time of that renewal. */
  aliveAtMs: number;
  renewedAtMs: number;
  /** It has announced its shutdown. The registry forgets that at the next registration. */
  isLeaving: boolean;
  /** Its node has been drained since before the run began. */
  hasReturnedDrained: boolean;
  /** When it last gave any sign of shutting down, or was being drained. */
  farewellAtMs: number;
  /** When it last released a range that nobody had asked for, as it does when it shuts down. */
  releasedAtMs: number;
  isDrained: boolean;
  /** The log time at which a newer process of its node was found registered. */
  replacedAtMs: number | undefined;
  /** Set if its service has crashed. The next run begins then, unless a report defers it. */
  downUntilMs: number | undefined;
  /** It began when its service came back after a crash, within the same session. */
  readonly isRestart?: boolean;
  isOver: boolean;
}

/** The end of one process, with the runs of all its nodes. */
export interface Ending {
  readonly runs: readonly Run[];
  readonly isClean: boolean;
  /** The events in which it has lost ranges. Its sessions may still hold others. */
  readonly losses: readonly ShardEvent[];
}

export class Processes {
  /** By node id. */
  readonly runs: Map<string, Run> = new Map();
  #lagMs: number | undefined;
  /** The last look at all the runs, if it found every one of them running. */
  #calm: Moment | undefined;

  /** A large fleet in which nothing happens but renewals is read only now and then. */
  mayRest(moment: Moment): boolean {
    const calm = this.#calm;
    if (calm === undefined || this.runs.size <= TUNING.unspacedSessionsMax) return false;
    const restMs = Math.min(REST_MS_MAX, REST_MS_PER_RUN * this.runs.size);
    return isUnchanged(moment, calm.stamp) && moment.nowMs - calm.nowMs < restMs;
  }

  /**
   * Whether the process is shutting down or being drained. A drain that has been lifted does not
   * count, or the ranges that balancing then takes from the node would go straight back to it.
   */
  isDeparting({ incarnation, nodeId }: Pick<Run, "incarnation" | "nodeId">): boolean {
    const run = this.runs.get(nodeId);
    if (run?.incarnation !== incarnation) return false;
    return run.isLeaving || run.isDrained || run.aliveAtMs - run.releasedAtMs < FAREWELL_MS;
  }

  /** A report says that the node's service is down, which holds for `forMs`, or that it is up. */
  noteService(
    { incarnation, nodeId }: Pick<Run, "incarnation" | "nodeId">,
    forMs: number | undefined,
    nowMs: number,
  ): void {
    const run = this.runs.get(nodeId);
    if (run?.incarnation !== incarnation || (forMs ?? run.downUntilMs) === undefined) return;
    if (run.downUntilMs === undefined) run.aliveAtMs = nowMs;
    run.downUntilMs = nowMs + (forMs ?? 0);
    this.#calm = undefined;
  }

  /** The first of two steps. `events` are those since the last call. */
  noteEvents({ logTimeMs, nowMs, root }: Moment, events: readonly ShardEvent[]): void {
    const lagMs = nowMs - logTimeMs;
    if ((this.#lagMs ?? lagMs) - lagMs > REPLAY_MS) this.runs.clear();
    this.#lagMs = lagMs;
    for (const run of this.runs.values()) readRegistry(run, root, { logTimeMs, nowMs });
    for (const { cause, changes } of events) {
      const [first] = cause === "released" ? changes : [];
      const { owner, successor } = first?.before ?? {};
      const run = owner && this.runs.get(owner.nodeId);
      if (run === undefined || successor !== undefined) continue;
      run.farewellAtMs = nowMs;
      run.releasedAtMs = nowMs;
    }
  }

  /** The second step. Returns the processes that have ended, and begins the runs of new ones. */
  advance(moment: Moment, events: readonly ShardEvent[]): Ending[] {
    const { nowMs, shard } = moment;
    const closed = new Set<Run>();
    for (const run of this.runs.values()) {
      const session = sessionOf(shard, run);
      if (session === undefined) {
        closed.add(run);
        continue;
      }
      const { downUntilMs } = run;
      const isAlive =
        downUntilMs === undefined ? readSession(run, session, nowMs) : nowMs >= downUntilMs;
      if (!isAlive || !run.isOver) continue;
      if (downUntilMs === undefined) this.runs.delete(run.nodeId);
      else this.runs.set(run.nodeId, { ...newRun(moment, session), isRestart: true });
    }
    const losses = this.#losses(moment, events);
    const endings: Ending[] = [];
    let members: ReadonlyMap<string | undefined, readonly Run[]> | undefined;
    this.#calm = moment;
    for (const run of this.runs.values()) {
      const isDown = run.downUntilMs !== undefined;
      if (!run.isOver && !closed.has(run) && !losses.has(run) && !isDown) continue;
      this.#calm = undefined;
      if (run.isOver) continue;
      const isClean = !isDown && (hasSaidFarewell(run) || wasClosed(moment, run));
      const isAlone = isClean || run.member === undefined;
      const siblings = isAlone ? undefined : (members ??= this.#byMember()).get(run.member);
      const runs = siblings === undefined ? [run] : dyingWith(moment, run, siblings);
      for (const one of runs) one.isOver = true;
      endings.push({ runs, isClean, losses: runs.flatMap((one) => losses.get(one) ?? []) });
    }
    for (const { nodeId } of closed) this.runs.delete(nodeId);
    if (this.runs.size === shard.sessions.size) return endings;
    for (const session of shard.sessions.values()) {
      if (!this.runs.has(session.nodeId)) this.runs.set(session.nodeId, newRun(moment, session));
    }
    return endings;
  }

  /** A node that goes on renewing can lose leases too, but that is not the end of its run. */
  #losses({ shard }: Moment, events: readonly ShardEvent[]): Map<Run, ShardEvent[]> {
    const losses = new Map<Run, ShardEvent[]>();
    for (const event of events) {
      const { cause, changes, keyspaceId } = event;
      const isRelease = cause === "released";
      const [first] = cause === "expired" || cause === "restarted" || isRelease ? changes : [];
      const owner = first?.before?.owner;
      const run = owner && this.runs.get(owner.nodeId);
      if (!run || run.incarnation !== owner.incarnation) continue;
      if (isRelease ? run.downUntilMs === undefined : changes.nodeIds === undefined) continue;
      const leaseMs = shard.keyspaces.get(keyspaceId)?.terms.leaseDurationMs ?? Infinity;
      const isSilent = shard.timeMs - run.renewedAtMs >= leaseMs;
      if (isRelease || isSilent || sessionOf(shard, run) === undefined)
        losses.set(run, [...(losses.get(run) ?? []), event]);
    }
    return losses;
  }

  #byMember(): Map<string | undefined, Run[]> {
    const members = new Map<string | undefined, Run[]>();
    for (const run of this.runs.values())
      if (members.get(run.member)?.push(run) === undefined) members.set(run.member, [run]);
    return members;
  }
}

/** The nodes of one process renew at different moments, so their ends show one by one. */
function dyingWith({ shard }: Moment, dead: Run, siblings: readonly Run[]): readonly Run[] {
  const isRestart = (shard.sessions.get(dead.nodeId)?.incarnation ?? 0) > dead.incarnation;
  const halfwayMs = isRestart ? Infinity : (dead.renewedAtMs + shard.timeMs) / 2;
  return siblings.filter((run) => !run.isOver && run.renewedAtMs <= halfwayMs);
}

/** The run's session, while it is open. */
export function sessionOf({ sessions }: ShardState, run: Run): Session | undefined {
  const session = sessions.get(run.nodeId);
  return session?.openedRevision === run.openedRevision ? session : undefined;
}

/** How long the run is known to have held ranges. */
export function servedMs({ aliveAtMs, servingSinceMs = aliveAtMs }: Run): number {
  return Math.max(0, aliveAtMs - servingSinceMs);
}

function hasSaidFarewell({ aliveAtMs, farewellAtMs, isLeaving }: Run): boolean {
  return isLeaving || aliveAtMs - farewellAtMs < FAREWELL_MS;
}

/** Only its own process can end a session before its time, unless another takes its place. */
function wasClosed({ shard }: Moment, { nodeId, renewedAtMs }: Run): boolean {
  return !shard.sessions.has(nodeId) && shard.timeMs < renewedAtMs + BASE_DURATION_MS;
}

function newRun(moment: Moment, session: Session): Run {
  const { incarnation, nodeId, openedRevision } = session;
  const run: Run = {
    nodeId,
    incarnation,
    openedRevision,
    startMs: moment.nowMs,
    member: undefined,
    keyspaces: [],
    servingSinceMs: undefined,
    aliveAtMs: moment.nowMs,
    renewedAtMs: 0,
    isLeaving: false,
    hasReturnedDrained: true,
    farewellAtMs: -Infinity,
    releasedAtMs: -Infinity,
    isDrained: false,
    replacedAtMs: undefined,
    downUntilMs: undefined,
    isOver: false,
  };
  readRegistry(run, moment.root, moment);
  readSession(run, session, moment.nowMs);
  return run;
}

function readRegistry(run: Run, root: RootState, now: Pick<Moment, "logTimeMs" | "nowMs">): void {
  const registered = root.nodes.get(run.nodeId)?.incarnation ?? 0;
  if (registered > run.incarnation) run.replacedAtMs ??= now.logTimeMs;
  const { isDrained, isLeaving, keyspaces } = nodeProfile(root, run.nodeId);
  run.isDrained = isDrained;
  if (isDrained) run.farewellAtMs = now.nowMs;
  else run.hasReturnedDrained = false;
  if (registered !== run.incarnation) return;
  run.member = root.nodeMembers.get(run.nodeId);
  run.keyspaces = keyspaces;
  run.isLeaving = isLeaving;
}

/** Returns whether the session has been renewed since it was last read. */
function readSession(run: Run, { held, standings }: Session, nowMs: number): boolean {
  if (run.servingSinceMs === undefined && held.toValues().some(({ size }) => size > 0))
    run.servingSinceMs = nowMs;
  const renewedAtMs = (standings.get(BASE_KEYSPACE_ID)?.deadlineMs ?? 0) - BASE_DURATION_MS;
  if (renewedAtMs <= run.renewedAtMs) return false;
  run.renewedAtMs = renewedAtMs;
  run.aliveAtMs = nowMs;
  return true;
}
