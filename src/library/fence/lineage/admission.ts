/**
 * A node's wait for its own cluster (law 49). While the servers at its endpoints belong to another
 * lineage, it does not register, and so it is granted nothing and told to delete nothing.
 */

import { forgetCluster } from "../../client/client.ts";
import { CoordinationError, localError } from "../../client/errors.ts";
import { despiteLoad, untilAvailable } from "../../client/until-available.ts";
import { linkAborts, sleep } from "../../client/wait.ts";
import type { SeatOptions } from "../seat-options.ts";
import { NodeLineage } from "./node-lineage.ts";

const ASK_EVERY_MS = 2_000;
const WARN_EVERY_MS = 60_000;
const REPLACED = "the endpoints answer for another cluster than before; restart this process";

export interface AdmissionOptions extends Pick<
  SeatOptions,
  "client" | "clock" | "onWait" | "registerDeadlineMs" | "signal" | "timers" | "wait"
> {
  /** Ends the wait, as `signal` does. */
  readonly closing?: AbortSignal | undefined;
}

/** For `takeSeat`: resolves when the cluster admits the node, with the options for its seat. */
export async function withLineage(options: SeatOptions): Promise<SeatOptions> {
  const memory = options.epochs.lineage;
  if (memory === undefined) return options;
  const lineage = new NodeLineage({ ...options, memory });
  await untilAdmitted(lineage, options);
  return { ...options, lineage };
}

/**
 * Resolves when the cluster admits the node, and tells whether it had to wait for that. Throws
 * CLUSTER_MISMATCH if the wait is ended, or if the client cannot follow to another cluster.
 */
export async function untilAdmitted(
  lineage: NodeLineage,
  options: AdmissionOptions,
): Promise<boolean> {
  const { client, clock, closing, onWait, registerDeadlineMs = Infinity, timers } = options;
  const endMs = clock.nowMs() + registerDeadlineMs;
  const first = (): Promise<string | undefined> => lineage.check(options.signal);
  let problem = await untilAvailable(() => despiteLoad(first, options), options);
  if (problem === undefined) return false;
  const link = linkAborts(options.signal, closing, client.closed);
  let warnedAtMs = -Infinity;
  try {
    while (problem !== undefined) {
      const error = localError("CLUSTER_MISMATCH", problem, { metadata: { cause: "lineage" } });
      if (link.signal.aborted || clock.nowMs() + ASK_EVERY_MS > endMs) throw error;
      onWait?.(error);
      if (onWait === undefined && clock.nowMs() - warnedAtMs >= WARN_EVERY_MS) {
        warnedAtMs = clock.nowMs();
        warn(options, problem);
      }
      await sleep(timers, ASK_EVERY_MS, link.signal);
      problem = await askAgain(lineage, options, link.signal, problem);
    }
  } finally {
    link.release();
  }
  return true;
}

/** The client has come to know the wrong cluster, and would reject the right one's answers. */
async function askAgain(
  lineage: NodeLineage,
  { client }: AdmissionOptions,
  signal: AbortSignal,
  problem: string,
): Promise<string | undefined> {
  const before = lineage.clusterLineage;
  try {
    const found = await lineage.check(signal);
    if ((before ?? lineage.clusterLineage) === lineage.clusterLineage) return found;
    throw localError("CLUSTER_MISMATCH", REPLACED);
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error;
    if (!forgetCluster(client) && error.reason === "CLUSTER_MISMATCH") throw error;
    return problem;
  }
}

function warn({ client: { warningLog } }: AdmissionOptions, problem: string): void {
  if (warningLog === undefined) process.emitWarning(problem, { code: "CADASTRE_OTHER_LINEAGE" });
  else warningLog.write("warn", "data of another cluster", { problem });
}
