/**
 * Notices that a gateway's cluster was restored under a new id. A route cache would go on with its
 * old map, which no node accepts, so the gateway must end and be restarted.
 */

import type { Client } from "../../../library/client/client.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import { sleep } from "../../../library/client/wait.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { CliError } from "../../messages/failure.ts";

const CHECK_EVERY_MS = 5_000;

/** Resolves to undefined when the signal aborts. An unavailable cluster is no reason to end. */
export async function whenReplaced(
  client: Client,
  signal: AbortSignal,
): Promise<Error | undefined> {
  while (!signal.aborted) {
    await sleep(systemTimers, CHECK_EVERY_MS, signal);
    try {
      await client.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true }, { signal });
    } catch (error) {
      if (!(error instanceof CoordinationError) || error.reason !== "CLUSTER_MISMATCH") continue;
      const message =
        "the endpoints belong to another cluster now; after a restore, restart the gateway";
      return new CliError({ reason: error.reason, message });
    }
  }
  return undefined;
}
