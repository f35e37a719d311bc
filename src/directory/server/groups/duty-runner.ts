/**
 * The runner of a server's background duties. A duty names its subjects on this server, such as the
 * shards that the server leads. The runner does one piece of work at a time for each subject, so a
 * subject that waits for a dead shard never delays another (law 41).
 */

import type { MachineRequest } from "../../machine/common/feature.ts";
import type { RootState } from "../../machine/root/state.ts";
import type { Clock } from "../../replica/ports.ts";
import type { GroupAccess, SubmitOutcome } from "../../replica/requests/group-access.ts";
import { type ClusterGroups, isServed, type ShardGroup } from "./cluster-groups.ts";

/** The time that one step of a duty may take. A step that fails is tried again later. */
export const STEP_TIMEOUT_MS = 2_000;

/** Work that has started, or undefined if there is nothing to wait for. A rejection is a bug. */
export type Work = Promise<unknown> | undefined;

export interface Duty<Subject = unknown> {
  /** Lists the subjects as of now, which are compared by identity. A new subject is due at once. */
  readonly where: () => readonly Subject[];
  /** The time from one call of `next` to the following one. Default: one tick. */
  readonly everyMs?: number;
  /** Whether the runner also looks at this duty after every entry of the root. */
  readonly followsRoot?: boolean;
  /** The subject is due early if this value has changed since the last call of `next`. */
  wakesOn?(subject: Subject): unknown;
  /** Starts the next piece of work. It is not called for the subject again until that has ended. */
  next(subject: Subject, schedule: Schedule): Work | void;
}

/** The schedule of one subject. A duty may keep it and call it later. */
export interface Schedule {
  /** Replaces the due time. With 0, the subject is due at the next tick. */
  dueIn(ms: number): void;
  /** Calls `next` without waiting for a tick, as soon as the work under way has ended. */
  runNow(): void;
}

const SERVER: readonly unknown[] = ["server"];

export const everyServer = (): readonly unknown[] => SERVER;

/** The duty runs on the root's leader: once, or once for each of `subjects`. */
export function rootLeader<Subject>(
  { root }: ClusterGroups,
  subjects = everyServer as () => readonly Subject[],
): () => readonly Subject[] {
  return () => (root.replica.core.isLeaderReady ? subjects() : []);
}

export function shardLeader({ shards }: ClusterGroups): () => readonly ShardGroup[] {
  return () => [...shards.values()].filter(({ access }) => access.replica.core.isLeaderReady);
}

/** The duty rests until the cluster serves, because its commands may need that version. */
export function onceServed(groups: ClusterGroups, duty: Duty): Duty {
  return { ...duty, where: () => (isServed(groups) ? duty.where() : []) };
}

/** Reads the root once for each of its revisions, so that a duty does not do so at every tick. */
export function perRootRevision<T>(groups: ClusterGroups, read: (root: RootState) => T): () => T {
  let last: { readonly revision: number; readonly value: T } | undefined;
  return () => {
    const { rootState } = groups;
    if (last?.revision !== rootState.revision)
      last = { revision: rootState.revision, value: read(rootState) };
    return last.value;
  };
}

/** Submits an idempotent command, which needs no request id. */
export function submitStep<Command, Answer, Event>(
  access: GroupAccess<MachineRequest<Command>, Answer, Event>,
  command: NoInfer<Command>,
): Promise<SubmitOutcome<Answer>> {
  return access.submit({ requestId: undefined, command }, STEP_TIMEOUT_MS + access.slackMs);
}

interface Lane extends Schedule {
  isBusy: boolean;
  runsAgain: boolean;
  dueAtMs: number;
  seen?: unknown;
  /** The last look that found its subject listed. A list may name a subject twice. */
  look: number;
}

export class DutyRunner {
  readonly #clock: Clock;
  readonly #duties = new Map<Duty, Map<unknown, Lane>>();
  #lookCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(...duties: readonly Duty[]): void {
    for (const duty of duties) this.#duties.set(duty, new Map());
  }

  /**
   * A server that has slept through ticks will probably do so again. It passes their length, and
   * background tasks that would be due at those ticks run now.
   */
  tick(skippedMs = 0): void {
    for (const [duty, lanes] of this.#duties) this.#look(duty, lanes, skippedMs);
  }

  onRootApplied(): void {
    for (const [duty, lanes] of this.#duties) if (duty.followsRoot) this.#look(duty, lanes);
  }

  #look(duty: Duty, lanes: Map<unknown, Lane>, earlyMs = 0): void {
    const subjects = duty.where();
    if (subjects.length + lanes.size === 0) return;
    const look = ++this.#lookCount;
    const nowMs = this.#clock.nowMs();
    let seenCount = 0;
    for (const subject of subjects) {
      const lane = lanes.get(subject) ?? this.#open(duty, subject, lanes);
      if (lane.look === look) continue;
      lane.look = look;
      seenCount++;
      if (lane.isBusy) continue;
      const isDue = nowMs + earlyMs >= lane.dueAtMs || duty.wakesOn?.(subject) !== lane.seen;
      if (isDue) this.#run(duty, subject, lane);
    }
    if (seenCount === lanes.size) return;
    // A busy lane is kept, so a leader that is deposed and elected again does no work twice.
    for (const [subject, lane] of lanes)
      if (!lane.isBusy && lane.look < look) lanes.delete(subject);
  }

  #open(duty: Duty, subject: unknown, lanes: Map<unknown, Lane>): Lane {
    const lane: Lane = {
      isBusy: false,
      runsAgain: false,
      dueAtMs: -Infinity,
      look: 0,
      dueIn: (ms) => void (lane.dueAtMs = this.#clock.nowMs() + ms),
      runNow: () => {
        lane.runsAgain = lane.isBusy;
        const isCurrent = lanes.get(subject) === lane && duty.where().includes(subject);
        if (isCurrent && !lane.isBusy) this.#run(duty, subject, lane);
      },
    };
    lanes.set(subject, lane);
    return lane;
  }

  #run(duty: Duty, subject: unknown, lane: Lane): void {
    lane.isBusy = true;
    lane.seen = duty.wakesOn?.(subject);
    lane.dueIn(duty.everyMs ?? 0);
    const work = duty.next(subject, lane);
    const end = (): void => {
      lane.isBusy = false;
      if (lane.runsAgain) lane.runNow();
    };
    if (work === undefined) end();
    else void work.finally(end);
  }
}
