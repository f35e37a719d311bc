/**
 * Rejecting a registration whose address another live node has. This file asks the shards for
 * sessions, and the root itself checks for nodes that are too new to have one (address-claims.ts).
 */

import { list, text, uint } from "../../../../common/base/codec.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  addressHolders,
  type AddressTaken,
} from "../../../machine/root/registry/address-claims.ts";
import type { RegisterNode } from "../../../machine/root/registry/register-node.ts";
import { nodeProfile, type RootState } from "../../../machine/root/state.ts";
import { sessionRemainingMs } from "../../../machine/shard/sessions/renewals.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { waitingQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import type { Serving } from "../serving.ts";

const RETRY_MS = 500;

/** For each node id, how long its session lasts without a renewal; 0: it has none. */
export const SESSION_TIMES: ShardQuery<readonly string[], readonly number[]> = waitingQuery(
  "SessionTimes",
  list(text),
  list(uint),
  ({ logTimeMs, shard }, nodeIds) =>
    nodeIds.map((nodeId) => {
      const session = shard.sessions.get(nodeId);
      if (session === undefined) return 0;
      return Math.max(
        0,
        Math.ceil(sessionRemainingMs(shard, session) - (logTimeMs - shard.timeMs)),
      );
    }),
);

/** A shard that does not answer counts as having no session, so it blocks no join (law 41). */
export async function refuseLiveHolder(
  groups: Serving,
  command: RegisterNode,
  context: CallContext,
): Promise<Refusal | undefined> {
  const holders = addressHolders(groups.rootState, command);
  if (holders.length === 0) return undefined;
  const question = [...holders, command].map(({ nodeId }) => nodeId);
  const asked = { query: SESSION_TIMES, question, allowPartial: true };
  const survey = await surveyShards(groups, asked, context);
  const parts = survey.ok ? survey.value.parts : [];
  const remainingMsAt = (at: number): number => Math.max(0, ...parts.map((part) => part[at] ?? 0));
  // A node that restarts within its session has kept other workers off its addresses all along.
  // The other holders ran in its own process, so it need not wait until their sessions end.
  if (remainingMsAt(holders.length) > 0 && keepsAddresses(groups.rootState, command))
    return undefined;
  for (const [at, holder] of holders.entries()) {
    if (remainingMsAt(at) > 0) return refuseAddress(holder, remainingMsAt(at));
  }
  return undefined;
}

function keepsAddresses(state: RootState, { addresses, dataUuid, nodeId }: RegisterNode): boolean {
  const known = state.nodes.get(nodeId);
  if (known?.dataUuid !== dataUuid || nodeProfile(state, nodeId).isLeaving) return false;
  return addresses.every((address) => known.addresses.includes(address));
}

/** A caller that sees `remainingMs` rise between two attempts knows that the holder is running. */
export function refuseAddress({ address, nodeId }: AddressTaken, remainingMs: number): Refusal {
  const message =
    `storage node ${nodeId} already has the address ${address}, and requests for one node must ` +
    "not reach another; give each node:cluster or PM2 worker its own port, or run one process";
  return refusal("ALREADY_EXISTS", message, {
    metadata: { cause: "address", subject: nodeId, session_remaining_ms: String(remainingMs) },
    field: "addresses",
    retryAfterMs: RETRY_MS,
  });
}
