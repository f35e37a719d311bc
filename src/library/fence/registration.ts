/**
 * Registers a storage node's process with the cluster, which gives it its incarnation (law 13).
 * A retry is safe, because an unused incarnation owns nothing.
 */

import { CoordinationError } from "../client/errors.ts";
import type { RegisterAnswer } from "../../common/wire/api.ts";
import type { SeatOptions } from "./seat-options.ts";

const REGISTER_DEADLINE_MS = 30_000;

export async function registerProcess(options: SeatOptions): Promise<RegisterAnswer> {
  const { client, clock, nodeId, dataUuid, addresses, signal, start } = options;
  const { zone = "", labels = {}, capacity = 0, keyspaces } = options;
  const request = { nodeId, dataUuid, addresses, zone, labels, capacity, start, keyspaces };
  const { member } = options;
  const endMs = clock.nowMs() + (options.registerDeadlineMs ?? REGISTER_DEADLINE_MS);
  const register = (): Promise<RegisterAnswer> =>
    client.ownership.register(
      { ...request, member, severalShards: true, ...(options.users && { reportsReadiness: true }) },
      { deadlineMs: endMs - clock.nowMs(), signal },
    );
  return register().catch((error: unknown) => {
    // A server that has just started tells an old revision, and the request's id is made from it.
    if (error instanceof CoordinationError && error.reason === "EXPIRED_ID") return register();
    throw error;
  });
}
