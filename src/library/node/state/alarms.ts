/**
 * A node's alarms (law 60). An alarm is a request that the owner makes itself. It takes the key's
 * turn, checks that the stored alarm is still the same, and deletes it in the write that commits
 * the handler's changes. So it runs until one run has committed, and schedule.ts says when.
 *
 * A run may kill its process, and the next owner would know nothing of that (law 44). So an alarm
 * that was already due when its range came is first stored for a later time, and only then run.
 */

import { linkAborts, sleep } from "../../client/wait.ts";
import type { ParticipantEntry, RangeParticipant } from "../../fence/participant.ts";
import type { Mover } from "../../replication/mover.ts";
import { namespaceOf } from "../../replication/range-mover.ts";
import { Rejection, type StateContext } from "../../request/context.ts";
import { toError } from "../../request/errors.ts";
import type { NodeParts } from "../open-node.ts";
import type { RequestPath } from "../request-path.ts";
import { type IndexedAlarm, keyOfMark } from "./entries.ts";
import { type Failing, type RunEnd, Schedule, SLOW_MS } from "./schedule.ts";
import type { OpenState, States } from "./states.ts";

/** A run that never ends would keep its key's turn, and one of the places for alarms. */
export const ALARM_RUN_MS_MAX = 300_000;
/** By the number of such starts so far. */
const AFTER_DEATH_MS = [5_000, 20_000, 80_000, 300_000, 900_000];
const REPORT_MS = 1_000;
const ROUTE = "alarm";

/** It has the context of a request for the alarm's key. If it throws, it is run again. */
export type AlarmHandler = (context: StateContext) => unknown;

/** As `AlarmHandler`, for a sidecar, which needs the key's versions too. */
export type AlarmRunner = (context: StateContext, open: OpenState) => unknown;

interface Parts extends Pick<NodeParts, "host" | "keyspaces" | "life" | "stopped"> {
  readonly states: States;
  readonly mover: Pick<Mover, "replicate">;
  readonly path: RequestPath;
  readonly warn: (error: unknown) => void;
}

interface Scheduled {
  readonly keyspace: string;
  readonly namespace: string;
  readonly schedule: Schedule;
  readonly ending: AbortController;
  /** By the wall clock: when the node last gained a range of the keyspace. */
  gainedAtMs: number;
}

export class Alarms implements RangeParticipant {
  readonly #parts: Parts;
  /** By namespace. */
  readonly #scheduled = new Map<string, Scheduled>();
  /** The namespaces that have gained a range, while their keyspace's record is being read. */
  readonly #gained = new Set<string>();
  #runner: AlarmRunner | undefined;
  #isReportDue = false;
  #warnedAtMs = -Infinity;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.states.parts.store.onAlarm = (namespace, before, after) => {
      const schedule = this.#scheduled.get(namespace)?.schedule;
      if (before !== undefined && before.version !== after?.version)
        schedule?.forget(before.version);
      if (after !== undefined) schedule?.goBack(after.mark, after.amount);
    };
    parts.life.failingAlarms = () => [...this.#scheduled.values()].flatMap(this.#report);
  }

  setRunner(runner: AlarmRunner): void {
    if (this.#runner !== undefined)
      throw new TypeError("the node has an alarm handler; use one, and look at context.keyspace");
    this.#runner = runner;
  }

  onLease({ range }: ParticipantEntry, lease: string): void {
    const namespace = namespaceOf(range);
    if (lease !== "held" || this.#gained.has(namespace)) return;
    this.#gained.add(namespace);
    void this.#parts.keyspaces.whenFresh().then(() => {
      this.#gained.delete(namespace);
      if (!this.#parts.states.has(range.keyspace)) return;
      const scheduled = this.#scheduled.get(namespace) ?? this.#begin(range.keyspace, namespace);
      scheduled.schedule.goBack("", 0);
      scheduled.gainedAtMs = this.#parts.states.parts.wall.nowMs();
    });
  }

  onEnded({ range }: ParticipantEntry): void {
    if (this.#scheduled.get(namespaceOf(range))?.schedule.failing.size) this.#reportSoon();
  }

  #begin(keyspace: string, namespace: string): Scheduled {
    const { host, keyspaces, states, stopped, warn } = this.#parts;
    for (const earlier of this.#scheduled.values()) {
      if (earlier.keyspace !== keyspace && states.has(earlier.keyspace)) continue;
      earlier.ending.abort();
      this.#scheduled.delete(earlier.namespace);
    }
    const ending = new AbortController();
    const link = linkAborts(stopped, ending.signal);
    const schedule = new Schedule({
      clock: host.clock,
      timers: host.timers,
      wall: states.parts.wall,
      stopped: link.signal,
      read: async (from, limit) => {
        if (keyspaces.get(keyspace)?.isImporting !== true)
          return states.parts.store.alarms(namespace, from, limit);
        await keyspaces.refreshLater();
        return undefined;
      },
      isOwn: (alarm) => this.#rangeOf(scheduled, alarm) !== undefined,
      run: (...given) =>
        this.#run(scheduled, ...given).catch((error) => ({ error: toError(error) })),
      onFailing: (failure) => this.#onFailing(keyspace, failure),
    });
    const scheduled: Scheduled = { keyspace, namespace, schedule, ending, gainedAtMs: Infinity };
    this.#scheduled.set(namespace, scheduled);
    void schedule
      .run()
      .catch(warn)
      .then(() => link.release());
    return scheduled;
  }

  #rangeOf(of: Scheduled, { mark }: IndexedAlarm): ParticipantEntry["range"] | undefined {
    const range = this.#parts.life.ranges.at(of.keyspace, keyOfMark(mark).position)?.range;
    return range !== undefined && namespaceOf(range) === of.namespace ? range : undefined;
  }

  async #run(of: Scheduled, alarm: IndexedAlarm, hasFailed: boolean): Promise<RunEnd> {
    const { starts = 0 } = alarm;
    if (!hasFailed && (starts > 0 || alarm.amount <= of.gainedAtMs)) {
      const end = await this.#request(of, alarm, (_, open) => {
        const at = Math.min(starts, AFTER_DEATH_MS.length - 1);
        const atMs = this.#parts.states.parts.wall.nowMs() + (AFTER_DEATH_MS[at] as number);
        open.open().setAlarm(atMs, { amount: atMs, starts: at + 1, version: alarm.version });
      });
      if (end !== "over") return end;
    }
    return this.#request(of, alarm, (context, open) => this.#fire(alarm, context, open));
  }

  /** Runs `work` under the key's turn, if the alarm is still the stored one. */
  async #request(of: Scheduled, alarm: IndexedAlarm, work: AlarmRunner): Promise<RunEnd> {
    const { life, mover, path } = this.#parts;
    const { keyspace } = of;
    const { key, position } = keyOfMark(alarm.mark);
    const range = this.#rangeOf(of, alarm);
    if (range === undefined) return "over";
    if (!life.owns(keyspace, position)) return "unready";
    const claim = { keyspace, key, epoch: range.epoch, operationId: undefined };
    let error: Error | undefined;
    const handle = async (context: StateContext, open: OpenState | undefined): Promise<void> => {
      if (open === undefined || (await open.open().storedAlarm())?.version !== alarm.version)
        return;
      // A failover could still lose the write that set the alarm, but not the handler's effects.
      if (!(await mover.replicate([context.fenceToken], true)))
        throw new Rejection("UNCERTAIN", "the range's replicas have not confirmed the alarm");
      try {
        await work(context, open);
      } catch (thrown) {
        error = toError(thrown);
        throw thrown;
      }
    };
    const result = await path.enter({ claim }, {}, (arrivedAtMs) => {
      // Nothing says any more where the key once came from (law 58).
      const options = { scope: ROUTE, arrivedAtMs, isSecret: () => true };
      return path.run([claim], ([context], _, open) => handle(context, open), options);
    });
    if (result.ok) return "over";
    if (result.error.reason === "INVALID") error ??= new Error(result.error.message);
    return error !== undefined && life.owns(keyspace, position) ? { error } : "unready";
  }

  async #fire({ version }: IndexedAlarm, context: StateContext, open: OpenState): Promise<void> {
    open.open().setAlarm(undefined);
    // The writes that the handler sends to other keys then have the same ids in every run.
    Object.assign(context, { operationId: `alarm:${version}` });
    const late = Promise.withResolvers<never>();
    const cancel = this.#parts.host.timers.after(ALARM_RUN_MS_MAX, () =>
      late.reject(new Error(`the alarm's handler has not ended in ${ALARM_RUN_MS_MAX / 1_000} s`)),
    );
    try {
      const runner = this.#runner;
      if (runner === undefined) throw new Error("the node has no alarm handler; call node.alarm");
      // Unlike `limited`, a race keeps the async stack in which call-chain.ts finds the handler.
      await Promise.race([runner(context, open), late.promise]);
    } finally {
      cancel();
    }
  }

  readonly #report = (of: Scheduled): ReturnType<NodeParts["life"]["failingAlarms"]> => {
    const own = [...of.schedule.failing.values()].filter((one) => this.#rangeOf(of, one.alarm));
    const { keyspace, schedule } = of;
    if (own.length === 0 && schedule.stuckCount === 0) return [];
    if (own.length === 0) {
      const why = `their runs have taken over ${SLOW_MS / 1_000} s, and hold up all other alarms`;
      return [{ keyspace, count: schedule.stuckCount, attempts: 0, delayMs: 0, why }];
    }
    const { attempts, delayMs, error } = own.reduce((a, b) => (b.attempts > a.attempts ? b : a));
    return [{ keyspace, count: own.length, attempts, delayMs, why: error.message }];
  };

  #onFailing(keyspace: string, failure: Failing | undefined): void {
    const { host, warn } = this.#parts;
    this.#reportSoon();
    if (failure === undefined || host.clock.nowMs() - this.#warnedAtMs < REPORT_MS) return;
    this.#warnedAtMs = host.clock.nowMs();
    const { delayMs, error: cause } = failure;
    const what = `an alarm in keyspace ${keyspace} has failed`;
    warn(new Error(`${what}, and runs again in ${delayMs / 1_000} s: ${cause.message}`, { cause }));
  }

  #reportSoon(): void {
    const { host, life, stopped } = this.#parts;
    if (this.#isReportDue) return;
    this.#isReportDue = true;
    void sleep(host.timers, REPORT_MS, stopped).then(() => {
      this.#isReportDue = false;
      life.reportNow();
    });
  }
}
