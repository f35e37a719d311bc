/**
 * Keeps a service from answering with what it remembers of keys that another instance has owned
 * since (decisions 0083 and 0103). Every request is checked just before it is sent, so safety does
 * not depend on the order of events. A restart empties a lazy service, so the other keys that are
 * on their way back need no second one. A preloaded service must have them all before it starts.
 */

import type { RangeRecord } from "../../../common/wire/api.ts";
import type { Logger } from "../../../directory/replica/ports.ts";
import type { Timers } from "../../../library/client/ports.ts";
import { sleep } from "../../../library/client/wait.ts";
import type { OwnedRange, RangeParticipant, Reshaped } from "../../../library/fence/participant.ts";
import { isReadMethod } from "../../../library/http/answer.ts";
import type { RestartTurns } from "../../../library/node/life/restart-turns.ts";
import { POLL_MS } from "../../../library/node/life/running-requests.ts";
import type { RangeTable } from "../../../library/node/ranges/range-table.ts";
import type { Call } from "../../../library/proxy/caller/call.ts";
import type { UpstreamRequest } from "../../../library/proxy/upstream-request.ts";
import type { MemoryMode } from "./modes.ts";
import { RequestHold, type RequestHoldParts, type Verdict } from "./request-hold.ts";
import { ServedKeys, type Tenure } from "./served-keys.ts";
import type { Untouched } from "./untouched.ts";

/** A restart waits so long for a slow request, which has done nothing to deserve a failure. */
const SLOW_REQUEST_MS = 60_000;
/** Grants that no shard has announced, as in a failover, follow each other within this time. */
const GRANT_GAP_MS = 100;
/** While requests wait, a range that is this late gets a restart of its own. */
const LATE_GRANT_MS = 1_000;
/** A hand-over can take so much longer than its owner's drain time. */
const HAND_OVER_MS = 2_000;
const RESTARTING = "the service is being restarted";

export interface MemoryGuardParts extends Pick<RequestHoldParts, "hasState" | "send" | "upstream"> {
  readonly mode: MemoryMode;
  readonly drainMs: number;
  readonly logger: Logger;
  readonly timers: Timers;
  /** Replaces the service's process. `onDown` and `onReady` follow. */
  readonly restart: () => void;
}

/**
 * "gathering": more ranges are on their way, and only the requests for stale keys wait.
 * "quieting": all requests wait, so that the running ones can end. "postponed": a slow one is still
 * running, so only those for stale keys wait. "replacing": the process is being replaced.
 */
type Phase = "serving" | "gathering" | "quieting" | "postponed" | "replacing" | "down";

export class MemoryGuard implements RangeParticipant {
  readonly requests: RequestHold;
  restartCount = 0;
  /** Set it before `attach`, for a preloaded service. */
  untouched: Untouched | undefined;
  readonly #parts: MemoryGuardParts;
  #phase: Phase = "serving";
  #ranges: RangeTable | undefined;
  /** Those of the present process. undefined: nothing depends on them. */
  #served: ServedKeys | undefined;
  #turns: RestartTurns | undefined;
  #processNumber = 0;
  #grantCount = 0;
  /** A request for stale keys is waiting for the next process. */
  #isAwaited = false;
  /** The rest of a gathering that a restart has interrupted. The node keeps its turn so long. */
  #gatherMs = 0;
  /** Keys that the present process has served have left, so their return would restart it. */
  #hasLostKeys = false;

  constructor(parts: MemoryGuardParts) {
    this.#parts = parts;
    this.requests = new RequestHold({
      ...parts,
      judge: (tenure) => this.judge(tenure),
      isLeaving: (rangeId) => this.#isLeaving(rangeId),
    });
    if (parts.mode === "preloaded") this.#served = new ServedKeys(true);
    this.#forget();
  }

  /** Pass this to `StorageNode.add`. */
  readonly attach = (ranges: RangeTable, turns: RestartTurns): this => {
    this.#ranges = ranges;
    this.#turns = turns;
    for (const record of this.#granted()) this.onGranted(record);
    this.#report();
    return this;
  };

  /** The service is absent by our own choice, so it does not count as unready. */
  get isReplacing(): boolean {
    return this.#phase === "replacing";
  }

  /** The process has crashed, or the one that should replace it has not become ready. */
  onDown(): void {
    this.#forget();
    this.#enter("down");
  }

  /** The last process has ended, and the next is about to start. */
  onStarting(): void {
    if (this.#parts.mode !== "preloaded") return;
    this.#served?.noteStart(this.#granted().map(({ descriptor }) => descriptor));
  }

  onReady(): void {
    if (this.#phase !== "replacing" && this.#phase !== "down") return;
    if (this.#gatherMs > 0 || this.#hasStaleRanges()) void this.#restart();
    else this.#enter("serving");
  }

  onGranted(record: RangeRecord): void {
    this.#grantCount++;
    if (this.untouched?.covers(record) === true) this.#served?.noteStart([record.descriptor]);
    else this.#served?.noteGrant(record.descriptor, record.acceptedEpoch);
  }

  lost(range: OwnedRange): void {
    this.#hasLostKeys ||= this.#served?.remembers(range) === true;
    this.#report();
  }

  acquired(range: OwnedRange): void {
    if (this.#served?.isStale(range) === true) this.#onReturn();
  }

  reshaped(ranges: Reshaped<OwnedRange>): void {
    this.#served?.noteReshaping(ranges);
  }

  /** After "send", the request counts as having reached the present process. */
  judge(tenure: Tenure | undefined): Verdict {
    if (this.#phase === "down") return "refuse";
    if (tenure !== undefined && this.#served?.isStale(tenure) === true) {
      this.#onReturn();
      this.#isAwaited = true;
      return "hold";
    }
    if (this.#phase === "quieting" || this.#phase === "replacing") return "hold";
    if (tenure !== undefined) this.#served?.noteRequest(tenure);
    return "send";
  }

  #isLeaving(rangeId: string): boolean {
    const entry = this.#ranges?.inUse(rangeId);
    return entry !== undefined && this.#ranges?.isClosed(entry) === true;
  }

  #onReturn(): void {
    if (this.#phase === "serving") void this.#restart();
  }

  #granted(): RangeRecord[] {
    const holds = this.#ranges?.shards.flatMap(({ keeper }) => keeper.holds()) ?? [];
    return holds.map(({ record }) => record);
  }

  #hasStaleRanges(): boolean {
    return this.#granted().some(({ descriptor }) => this.#served?.isStale(descriptor) === true);
  }

  /** Waits for the other ranges of the hand-over, which would each take another restart. */
  async #gather(): Promise<void> {
    const { drainMs, timers } = this.#parts;
    const number = this.#processNumber;
    let leftMs = this.#gatherMs || drainMs + HAND_OVER_MS;
    [this.#gatherMs, this.#isAwaited] = [0, false];
    this.#enter("gathering");
    for (let quietMs = 0; leftMs > 0; leftMs -= GRANT_GAP_MS) {
      const count = this.#grantCount;
      await sleep(timers, GRANT_GAP_MS);
      quietMs = count === this.#grantCount ? quietMs + GRANT_GAP_MS : 0;
      if (number !== this.#processNumber) return;
      if (quietMs > 0 && this.#turns?.expectsRanges !== true) return;
      if (quietMs >= LATE_GRANT_MS && this.#isAwaited) return void (this.#gatherMs = leftMs);
    }
  }

  async #restart(): Promise<void> {
    const { drainMs, logger, mode, restart } = this.#parts;
    const [{ requests }, number] = [this, this.#processNumber];
    // A crash in the meantime has done the restart's work.
    const proceeds = (phase: Phase): boolean =>
      this.#processNumber === number && this.#enter(phase);
    if (mode === "preloaded") {
      await this.#gather();
      if (!this.#hasStaleRanges()) return void proceeds("serving");
    }
    if (!proceeds("quieting")) return;
    const why = `keys have come ${mode === "preloaded" ? "" : "back "}from another instance`;
    logger.info("restartingService", { why });
    if (!(await requests.untilNone(isAwaited, drainMs))) {
      const overdue = new Map(requests.running.toArray().filter(([, call]) => !isPoll(call)));
      const isSlow = (request: UpstreamRequest, call: Call): boolean =>
        overdue.has(request) && mayEnd(request, call);
      const limitMs = Math.max(drainMs, SLOW_REQUEST_MS);
      if ([...overdue].some((one) => isSlow(...one)) && !proceeds("postponed")) return;
      await requests.untilNone(isSlow, limitMs);
      if (!proceeds("quieting")) return;
      await requests.untilNone((request, call, waitedMs) => {
        const hasTime = !overdue.has(request) && (mayEnd(request, call) || waitedMs < drainMs);
        return hasTime && isAwaited(request, call, waitedMs);
      }, limitMs);
    }
    if (!proceeds("replacing")) return;
    const count = requests.running.toArray().filter((one) => isAwaited(...one, Infinity)).length;
    if (count > 0) logger.warn("requestsCutOff", { count, why: RESTARTING });
    for (const [request] of requests.running.toArray()) request.cut(RESTARTING, true);
    this.#forget();
    this.restartCount++;
    restart();
  }

  #enter(phase: Phase): true {
    this.#phase = phase;
    if (phase === "serving" || phase === "down") this.#gatherMs = 0;
    this.#report();
    if (phase !== "quieting" && phase !== "replacing") void this.requests.review();
    return true;
  }

  #report(): void {
    const phase = this.#phase;
    const isRestarting = phase !== "serving" && phase !== "down";
    // A range that came during a restart would only wait here, while its owner could serve it.
    const needsTurn =
      this.#parts.mode === "preloaded" ? phase !== "gathering" : this.#hasLostKeys || isRestarting;
    this.#turns?.set({ isRestarting, needsTurn });
  }

  #forget(): void {
    const { mode } = this.#parts;
    this.#processNumber++;
    this.#hasLostKeys = false;
    if (mode === "restart") this.#served = new ServedKeys();
  }
}

function isAwaited(request: UpstreamRequest, call: Call, waitedMs: number): boolean {
  return request.isStream ? !request.isSettledStream : waitedMs < POLL_MS || !isPoll(call);
}

/** A planned cut sends such a request back, and it is repeated after the restart. */
function isPoll({ isMovable, reply }: Call): boolean {
  return isMovable && !reply.response.headersSent;
}

/** A read that is answered without a length may go on for ever, so it gets only the drain time. */
function mayEnd(request: UpstreamRequest, { method, reply }: Call): boolean {
  return !request.isStream && !(isReadMethod(method) && reply.response.chunkedEncoding);
}
