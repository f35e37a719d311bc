/**
 * Keeps a sidecar with state unready after its start, until the copies that it had are in sync
 * again (decision 0162). A disruption budget then lets no second sidecar stop too early.
 */

import type { Client } from "../../../library/client/client.ts";
import { asCoordinationError } from "../../../library/client/errors.ts";
import type { Clock, Timers } from "../../../library/client/ports.ts";
import { sleep } from "../../../library/client/wait.ts";
import type { Mover } from "../../../library/replication/mover.ts";

/** After this time the sidecar is ready anyway, in case a copy cannot be made. */
export const CATCH_UP_MS = 300_000;
const LOOK_EVERY_MS = 500;

export interface CatchUpParts {
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly nodeId: string;
  readonly keyspace: string;
  readonly mover: Pick<Mover, "hasCopyOf">;
  readonly signal: AbortSignal;
}

export class CatchUp {
  /** Once it is undefined, it stays so: a later repair makes no sidecar unready. */
  problem: string | undefined = "the cluster has not said yet whether its copies are in sync";

  /** Call it when the node has joined. Resolves to what was still wrong when the time ran out. */
  async run(parts: CatchUpParts): Promise<string | undefined> {
    const { client, clock, nodeId, signal, timers } = parts;
    const untilMs = clock.nowMs() + CATCH_UP_MS;
    // A shard that is down must not take every restarted sidecar out of service (law 41).
    const request = { nodeId, allowPartial: true, countCopiesBehind: true };
    while (!signal.aborted && clock.nowMs() < untilMs) {
      try {
        const { copiesBehind = 0 } = await client.ownership.describeNode(request, { signal });
        const count = copiesBehind > 0 ? copiesBehind : await countLacking(parts);
        this.problem = count === 0 ? undefined : behindText(count);
      } catch (error) {
        asCoordinationError(error);
      }
      if (this.problem === undefined) return undefined;
      await sleep(timers, LOOK_EVERY_MS, signal);
    }
    if (signal.aborted) return undefined;
    const left = this.problem;
    this.problem = undefined;
    return left;
  }
}

/** A copy that the node has lost with its store stays listed as in sync until a write needs it. */
async function countLacking(parts: CatchUpParts): Promise<number> {
  const { client, keyspace, mover, nodeId, signal } = parts;
  let count = 0;
  try {
    for await (const record of client.scan({ keyspace }, { signal })) {
      const { owner, replicas } = record.descriptor;
      const isListed = replicas.some((copy) => copy.inSync && copy.nodeId === nodeId);
      const hasSender = owner !== undefined && owner.nodeId !== nodeId;
      if (isListed && hasSender && !mover.hasCopyOf(record)) count++;
    }
  } catch (error) {
    // As above, the ranges of a shard that is down are left out.
    asCoordinationError(error);
  }
  return count;
}

function behindText(count: number): string {
  return `${count} of its copies ${count === 1 ? "is" : "are"} not in sync yet`;
}
