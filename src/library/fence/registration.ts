/**
 * Registers a storage node's process with the cluster, which gives it its incarnation (law 13).
 * A retry is safe, because an unused incarnation owns nothing.
 */

import { CoordinationError } from "../client/errors.ts";
import { isFromLoad } from "../client/until-available.ts";
import { sleep } from "../client/wait.ts";
import type { RegisterAnswer } from "../../common/wire/api.ts";
import { dropForeignMarks, replaceableKeyspaces } from "./group/foreign-marks.ts";
import type { SeatOptions } from "./seat-options.ts";

const REGISTER_DEADLINE_MS = 30_000;
/** The default deadline starts anew at most so often while the servers are crowded. */
const CROWDED_REPEATS_MAX = 9;
/** With less time left, another attempt might end in a timeout that hides the cause. */
const ATTEMPT_MS = 3_000;

/** The nodes that run in this process. It may change while a registration is under way. */
type LocalNodes = Iterable<{ readonly nodeId: string }>;

export async function registerProcess(
  options: SeatOptions,
  local: LocalNodes = [],
): Promise<RegisterAnswer> {
  const { client, clock, nodeId, dataUuid, addresses, signal, start } = options;
  const { zone = "", labels = {}, capacity = 0 } = options;
  const keyspaces = options.keyspaces === "all" ? undefined : options.keyspaces;
  const request = { nodeId, dataUuid, addresses, zone, labels, capacity, start, keyspaces };
  const { keepsState, keyRules, machine, member } = options;
  const more = { machine, member, keepsState, ...(options.users && { reportsReadiness: true }) };
  const send = (endMs: number, exclusiveAddress?: boolean): Promise<RegisterAnswer> =>
    client.ownership.register(
      { ...request, severalShards: true, exclusiveAddress, keyRules, ...more },
      { deadlineMs: endMs - clock.nowMs(), signal },
    );
  // A holder in this process has passed the check itself, and keeps other processes out meanwhile.
  const register = (endMs: number): Promise<RegisterAnswer> =>
    send(endMs, options.exclusiveAddress).catch((error: unknown) => {
      if (isHeldLocally(error, local)) return send(endMs);
      throw error;
    });
  const attempt = (endMs: number): Promise<RegisterAnswer> =>
    register(endMs).catch((error: unknown) => {
      // A server that has just started tells an old revision, and the request's id is made from it.
      if (error instanceof CoordinationError && error.reason === "EXPIRED_ID")
        return register(endMs);
      throw error;
    });
  const registered = await outlastingCrowd(options, () => outlastingDeadHolder(options, attempt));
  if (options.epochs.enterCluster) await options.epochs.enterCluster(registered.header.clusterId);
  // The guard would call early requests stale by the old marks. If this fails, or a keyspace is
  // created later, the take-over drops them and reports what goes wrong.
  const { epochs } = options;
  const foreign = replaceableKeyspaces(epochs, client, registered.incarnation);
  if (foreign.length > 0) {
    await dropForeignMarks(epochs, client, foreign, { deadlineMs: ATTEMPT_MS, signal }).catch(
      () => {},
    );
  }
  return registered;
}

/** A whole fleet that starts at once can keep working servers busy for minutes (decision 0092). */
async function outlastingCrowd(
  { client, registerDeadlineMs, signal }: SeatOptions,
  register: () => Promise<RegisterAnswer>,
): Promise<RegisterAnswer> {
  for (let repeats = 0; ; repeats++) {
    try {
      return await register();
    } catch (error) {
      const mayRepeat = registerDeadlineMs === undefined && repeats < CROWDED_REPEATS_MAX;
      const isLate = error instanceof CoordinationError && isFromLoad(error);
      if (!mayRepeat || !isLate || client.patienceMs === 0 || signal?.aborted === true) throw error;
    }
  }
}

/**
 * A process that replaces a crashed one finds its address taken, or the old key rules in force,
 * until the old session ends. Throwing at once would restart it in a loop, so it waits, and throws
 * when the holder renews its session. That is a mistake in the setup, which `wait` must not turn
 * into a silent hang.
 */
async function outlastingDeadHolder(
  { clock, onWait, registerDeadlineMs = REGISTER_DEADLINE_MS, signal, timers, wait }: SeatOptions,
  register: (endMs: number) => Promise<RegisterAnswer>,
): Promise<RegisterAnswer> {
  const remainingMsOf = new Map<string | undefined, number>();
  const endMs = clock.nowMs() + registerDeadlineMs;
  for (;;) {
    try {
      return await register(wait === true ? clock.nowMs() + registerDeadlineMs : endMs);
    } catch (error) {
      if (!(error instanceof CoordinationError) || !isHeldByOther(error)) throw error;
      const { metadata, retryAfterMs = 0 } = error.refusal;
      const remainingMs = Number(metadata["session_remaining_ms"]);
      const hasRenewed = remainingMs > (remainingMsOf.get(metadata["subject"]) ?? Infinity);
      const isLate = wait !== true && clock.nowMs() + retryAfterMs + ATTEMPT_MS > endMs;
      if (hasRenewed || isLate) throw error;
      if (wait === true) onWait?.(error);
      remainingMsOf.set(metadata["subject"], remainingMs);
      await sleep(timers, retryAfterMs, signal);
    }
  }
}

function isHeldLocally(error: unknown, local: LocalNodes): boolean {
  if (!(error instanceof CoordinationError)) return false;
  const { cause, subject } = error.refusal.metadata;
  return cause === "address" && [...local].some(({ nodeId }) => nodeId === subject);
}

function isHeldByOther({ reason, refusal }: CoordinationError): boolean {
  const { cause } = refusal.metadata;
  return reason === "ALREADY_EXISTS" && (cause === "address" || cause === "keyRules");
}
