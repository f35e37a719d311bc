/**
 * A grant as a client asks for it that wants to know what became of it: an unknown outcome is asked
 * for again by its request id (law 5).
 */

import type { GroupId } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { GrantItem, RequestId } from "../../../src/common/wire/api.ts";
import type { GrantOutcome } from "./judge.ts";

export interface AskedGrant {
  readonly client: Client;
  readonly group: GroupId;
  readonly item: GrantItem;
  readonly onlyUnowned: boolean;
  readonly handOver: boolean;
  readonly nowWhy?: string | undefined;
  /** Drawn when there is a request id; short ones meet more unknown outcomes. */
  readonly firstMs: () => number;
  readonly resolveMs: number;
  /** Sends the grant in a batch first, whose answer is ignored. */
  readonly sendInBatch?: ((id: RequestId, item: GrantItem) => Promise<unknown>) | undefined;
  /** An attempt's outcome was not told. */
  readonly onUnknown?: () => void;
  /** It was told when it was asked for again. */
  readonly onResolved?: () => void;
}

/** undefined: certainly not applied. */
export async function askGrant(asked: AskedGrant): Promise<GrantOutcome | undefined> {
  const { client, group, item, onlyUnowned, handOver, firstMs, resolveMs } = asked;
  const requestId = await client.newRequestId(group).catch(ignoreFailure);
  if (requestId === undefined) return undefined;
  const { nowWhy } = asked;
  const request = { requestId, group, items: [item], onlyUnowned, handOver, nowWhy };
  await asked.sendInBatch?.(requestId, item);
  for (const [attempt, deadlineMs] of [firstMs(), resolveMs].entries()) {
    try {
      const answer = await client.ownership.grant(request, { deadlineMs });
      if (attempt > 0) asked.onResolved?.();
      const kind = answer.outcomes[0]?.kind ?? "granted";
      return { kind, revision: answer.header.revision };
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      if (error.outcome === "unknown") {
        asked.onUnknown?.();
        continue;
      }
      client.abandonRequestId(group, requestId);
      const isDecision = error.retry === "never" || error.retry === "refresh";
      const isForgotten = error.reason === "EXPIRED_ID";
      if (isDecision && !isForgotten) return { kind: "refused", reason: error.reason };
      // The earlier attempt may have had an effect all the same.
      return attempt > 0 || asked.sendInBatch ? { kind: "unknown" } : undefined;
    }
  }
  return { kind: "unknown" };
}

export function ignoreFailure(error: unknown): undefined {
  if (error instanceof CoordinationError) return undefined;
  throw error;
}
