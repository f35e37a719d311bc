/**
 * Commands that other servers forward here, because this one leads their group. A command that
 * could not be brought to its leader goes on to it, once. Renewals join those that this server has
 * gathered itself.
 */

import type { GroupId, MonotonicMs } from "../../../../common/base/brands.ts";
import type { ForwardAnswer, ForwardCall } from "../../../replica/ports.ts";
import type { GroupAccess, SubmitFailure } from "../../../replica/requests/group-access.ts";
import type { Encoded } from "../../../replica/requests/proposals.ts";
import type { Renewal } from "../../../machine/shard/sessions/renewals.ts";
import type { ClusterGroups, ShardAccess } from "../../groups/cluster-groups.ts";
import { keepsLease } from "../../groups/urgent-commands.ts";
import { NOT_LEADER } from "../../peers/dispatcher.ts";
import type { RenewalBatcher } from "./renewal-batcher.ts";

/**
 * A larger command gets a log entry of its own, and so waits without its decoded form. Each
 * follower bounds the heap that its own callers take, but the leader would hold that of them all.
 */
const PACKED_BYTES_MAX = 4 * 1024;

export function forwardedHandler(
  groups: ClusterGroups,
  renewals: ReadonlyMap<GroupId, RenewalBatcher>,
): (call: ForwardCall) => Promise<ForwardAnswer> {
  return async (call) => {
    const shard = groups.shards.get(call.group);
    const isOfRoot = call.group === groups.root.group;
    const access = isOfRoot ? groups.root : shard?.access;
    if (call.mayRelay === true && access?.isLeader === false) return access.relay(call);
    if (shard === undefined) {
      if (!isOfRoot) return NOT_LEADER;
      const isReadable = groups.root.replica.machine.decodeRequest(call.command).ok;
      return isReadable ? propose(groups, groups.root, call) : NOT_LEADER;
    }
    const request = shard.access.replica.machine.decodeRequest(call.command);
    // A command that this version cannot read must not get into the log.
    if (!request.ok) return NOT_LEADER;
    const { command } = request.value;
    const batcher = renewals.get(call.group);
    if (command.kind !== "renew" || batcher === undefined) {
      const isUrgent = keepsLease(request.value);
      return propose(groups, shard.access, call, {
        isUrgent,
        isAbandoned: call.isAbandoned,
        request: call.command.length <= PACKED_BYTES_MAX ? request.value : undefined,
      });
    }
    return renew(shard.access, batcher, command.renewals, call.timeoutMs);
  };
}

async function renew(
  access: ShardAccess,
  batcher: RenewalBatcher,
  renewals: readonly Renewal[],
  timeoutMs: number,
): Promise<ForwardAnswer> {
  if (!access.isLeader) return NOT_LEADER;
  const outcome = await batcher.renew(renewals, { timeoutMs, isForwarded: true });
  if (outcome.kind === "failed") return toFailed(outcome);
  const { revision, answers } = outcome;
  const { appliedIndex, machine } = access.replica;
  const answer = { replayed: false, revision, result: { kind: "renewed", answers } } as const;
  return { kind: "applied", index: appliedIndex, result: machine.encodeAnswer(answer) };
}

async function propose<Request, Answer, Event>(
  groups: ClusterGroups,
  access: GroupAccess<Request, Answer, Event>,
  call: ForwardCall,
  manner: Encoded<Request> = call,
): Promise<ForwardAnswer> {
  if (!access.isLeader) return NOT_LEADER;
  const { machine } = access.replica;
  const deadlineMs = (groups.clock.nowMs() + call.timeoutMs) as MonotonicMs;
  const outcome = await access.replica.proposeEncoded(call.command, deadlineMs, manner);
  if (outcome.kind === "failed") return outcome;
  return {
    kind: "applied",
    index: outcome.index,
    result: machine.encodeAnswer(outcome.answer),
  };
}

/** What a forwarding server can make sense of. */
function toFailed(failure: {
  readonly outcome: "notApplied" | "unknown";
  readonly reason: SubmitFailure;
}): ForwardAnswer {
  const { outcome, reason } = failure;
  const isOurs = reason === "noLeader" || reason === "badAnswer";
  return { kind: "failed", outcome, reason: isOurs ? "leaderChanged" : reason };
}
