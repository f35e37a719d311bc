/**
 * Keeps a sidecar with state unready after its start, until the copies that it had are in sync
 * again (decision 0162). A disruption budget then lets no second sidecar stop too early.
 */

import type { Client } from "../../../library/client/client.ts";
import { asCoordinationError } from "../../../library/client/errors.ts";
import type { Clock, Timers } from "../../../library/client/ports.ts";
import { sleep } from "../../../library/client/wait.ts";

/** After this time the sidecar is ready anyway, in case a copy cannot be made. */
export const CATCH_UP_MS = 300_000;
const LOOK_EVERY_MS = 250;

export interface CatchUpParts {
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly nodeId: string;
  readonly signal: AbortSignal;
}

export class CatchUp {
  /** Once it is undefined, it stays so: a later repair makes no sidecar unready. */
  problem: string | undefined = "the cluster has not said yet whether its copies are in sync";

  /** Call it when the node has joined. Resolves to what was still wrong when the time ran out. */
  async run({ client, clock, nodeId, signal, timers }: CatchUpParts): Promise<string | undefined> {
    const untilMs = clock.nowMs() + CATCH_UP_MS;
    // A shard that is down must not take every restarted sidecar out of service (law 41).
    const request = { nodeId, allowPartial: true, countCopiesBehind: true };
    while (!signal.aborted && clock.nowMs() < untilMs) {
      try {
        const { copiesBehind = 0 } = await client.ownership.describeNode(request, { signal });
        this.problem = copiesBehind === 0 ? undefined : behindText(copiesBehind);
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

function behindText(count: number): string {
  return `${count} of its copies ${count === 1 ? "is" : "are"} not in sync yet`;
}
