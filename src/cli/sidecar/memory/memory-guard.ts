/**
 * Keeps a service from answering with what it remembers of keys that another instance has owned
 * since (decision 0083). Every request is checked just before it is sent, so safety does not depend
 * on the order of events. A restart empties all memory, so the other keys that are on their way
 * back need no second one.
 */

import type { RangeRecord } from "../../../common/wire/api.ts";
import type { Logger } from "../../../directory/replica/ports.ts";
import type { Timers } from "../../../library/client/ports.ts";
import type { OwnedRange, RangeParticipant, Reshaped } from "../../../library/fence/participant.ts";
import { isReadMethod } from "../../../library/http/answer.ts";
import { POLL_MS } from "../../../library/node/life/running-requests.ts";
import type { RangeTable } from "../../../library/node/ranges/range-table.ts";
import type { Call } from "../../../library/proxy/caller/call.ts";
import type { Leg } from "../../../library/proxy/leg.ts";
import type { MemoryMode } from "./modes.ts";
import { RequestHold, type RequestHoldParts, type Verdict } from "./request-hold.ts";
import { ServedKeys, type Tenure } from "./served-keys.ts";

/** A restart waits so long for a slow request, which has done nothing to deserve a failure. */
const SLOW_REQUEST_MS = 60_000;
const RESTARTING = "the service is being restarted";

export interface MemoryGuardParts extends Pick<RequestHoldParts, "send" | "upstream"> {
  readonly mode: MemoryMode;
  readonly drainMs: number;
  readonly logger: Logger;
  readonly timers: Timers;
  /** Replaces the service's process. `onDown` and `onReady` follow. */
  readonly restart: () => void;
}

/**
 * "quieting": all requests wait, so that the running ones can end. "postponed": a slow one is still
 * running, so only those for stale keys wait. "replacing": the process is being replaced.
 */
type Phase = "serving" | "quieting" | "postponed" | "replacing" | "down";

export class MemoryGuard implements RangeParticipant {
  readonly requests: RequestHold;
  restartCount = 0;
  readonly #parts: MemoryGuardParts;
  #phase: Phase = "serving";
  #ranges: RangeTable | undefined;
  /** Those of the present process. undefined: nothing depends on them. */
  #served: ServedKeys | undefined;

  constructor(parts: MemoryGuardParts) {
    this.#parts = parts;
    this.requests = new RequestHold({
      ...parts,
      judge: (tenure) => this.#judge(tenure),
      isLeaving: (rangeId) => this.#isLeaving(rangeId),
    });
    this.#forget();
  }

  /** Pass this to `StorageNode.add`. */
  readonly attach = (ranges: RangeTable): this => {
    this.#ranges = ranges;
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

  onReady(): void {
    if (this.#phase === "replacing" || this.#phase === "down") this.#enter("serving");
  }

  onGranted({ acceptedEpoch, descriptor }: RangeRecord): void {
    this.#served?.noteGrant(descriptor, acceptedEpoch);
  }

  acquired(range: OwnedRange): void {
    if (this.#served?.isStale(range) === true) this.#onReturn();
  }

  reshaped(ranges: Reshaped<OwnedRange>): void {
    this.#served?.noteReshaping(ranges);
  }

  #judge(tenure: Tenure | undefined): Verdict {
    if (this.#phase === "down") return "refuse";
    if (tenure !== undefined && this.#served?.isStale(tenure) === true) {
      this.#onReturn();
      if (this.#parts.mode === "restart") return "hold";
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
    const { logger, mode } = this.#parts;
    if (mode === "restart") return void (this.#phase === "serving" && this.#restart());
    this.#served = undefined;
    const problem =
      "keys have come back from another instance, and a cache of them in the service is stale";
    const remedy = "let the sidecar run the service, or give --hooks-path or --keep-memory";
    logger.warn("keysReturned", { problem, remedy });
  }

  async #restart(): Promise<void> {
    const { drainMs, logger, restart } = this.#parts;
    const [{ requests }, served] = [this, this.#served];
    // A crash in the meantime has done the restart's work.
    const proceeds = (phase: Phase): boolean => this.#served === served && this.#enter(phase);
    logger.info("restartingService", { why: "keys have come back from another instance" });
    this.#enter("quieting");
    if (!(await requests.untilNone(isAwaited, drainMs))) {
      const overdue = new Map(requests.running.toArray().filter(([, call]) => !isPoll(call)));
      const isSlow = (leg: Leg, call: Call): boolean => overdue.has(leg) && mayEnd(leg, call);
      const limitMs = Math.max(drainMs, SLOW_REQUEST_MS);
      if ([...overdue].some((one) => isSlow(...one)) && !proceeds("postponed")) return;
      await requests.untilNone(isSlow, limitMs);
      if (!proceeds("quieting")) return;
      await requests.untilNone((leg, call, waitedMs) => {
        const hasTime = !overdue.has(leg) && (mayEnd(leg, call) || waitedMs < drainMs);
        return hasTime && isAwaited(leg, call, waitedMs);
      }, limitMs);
    }
    if (!proceeds("replacing")) return;
    const count = requests.running.toArray().filter((one) => isAwaited(...one, Infinity)).length;
    if (count > 0) logger.warn("requestsCutOff", { count, why: RESTARTING });
    for (const [leg] of requests.running.toArray()) leg.cut(RESTARTING, true);
    this.#forget();
    this.restartCount++;
    restart();
  }

  #enter(phase: Phase): true {
    this.#phase = phase;
    if (phase !== "quieting" && phase !== "replacing") void this.requests.review();
    return true;
  }

  #forget(): void {
    const { mode } = this.#parts;
    if (mode === "restart" || mode === "unprotected") this.#served = new ServedKeys();
  }
}

function isAwaited(leg: Leg, call: Call, waitedMs: number): boolean {
  return leg.isStream ? !leg.isSettledStream : waitedMs < POLL_MS || !isPoll(call);
}

/** A planned cut sends such a request back, and it is repeated after the restart. */
function isPoll({ isMovable, reply }: Call): boolean {
  return isMovable && !reply.response.headersSent;
}

/** A read that is answered without a length may go on for ever, so it gets only the drain time. */
function mayEnd(leg: Leg, { method, reply }: Call): boolean {
  return !leg.isStream && !(isReadMethod(method) && reply.response.chunkedEncoding);
}
