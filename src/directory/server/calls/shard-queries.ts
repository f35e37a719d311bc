/**
 * Answers that are made of a part from every shard, such as the list of nodes. A query is a
 * function of one shard's state. It runs after a linearizable read, here or on a holder.
 */

import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Codec } from "../../../common/base/codec.ts";
import { failed, ok } from "../../../common/base/result.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type ShardGroup,
  shardOf,
} from "../groups/cluster-groups.ts";
import { callPeer } from "../peers/failover.ts";
import { type Answered, binaryCodecs, type PeerMethod, peerMethod } from "../peers/methods.ts";
import type { CallHost } from "./call-host.ts";
import { openShard, refuseElsewhere } from "./open-shard.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { readBarrier } from "./read-barrier.ts";
import { within } from "../peers/countdown.ts";

const TELLING: CallContext = { timeoutMs: 2_000 };

export interface ShardQuery<Question, Part> extends PeerMethod<Question, Part> {
  run(source: ViewSource, question: Question, shard: ShardGroup, host: CallHost): Part;
  /** The leader is asked first. If it does not answer in half of the time, any holder does. */
  readonly prefersLeader?: boolean;
  /** The leader runs it too, and nobody waits for its answer. */
  readonly tellsLeader?: boolean;
}

/** Declares a peer method, so call it at the top level of a module. */
export function shardQuery<Question, Part>(
  name: string,
  question: Codec<Question>,
  part: Codec<Part>,
  run: ShardQuery<Question, Part>["run"],
): ShardQuery<Question, Part> {
  const method = peerMethod({
    name,
    framing: "held",
    target: "holder",
    retry: "hedge",
    codecs: binaryCodecs(question, part),
    serve: async (host: CallHost, asked, context, group) => {
      const read = await readHeldShard(host, group, context);
      if (!read.ok) return read;
      // The replica may have been deleted during the read.
      const view = host.shards.get(group) === read.value ? host.views.get(group) : undefined;
      return view ? ok(run(view(), asked, read.value, host)) : failed(refuseElsewhere(host, group));
    },
  });
  return { ...method, run };
}

/** For a query that gives a better answer with the nodes' reports, which only the leader has. */
export function preferLeader<Question, Part>(
  query: ShardQuery<Question, Part>,
): ShardQuery<Question, Part> {
  return { ...query, prefersLeader: true };
}

/**
 * Declares a query whose caller waits for sessions or leases to end. That wait leaves no entry
 * in the log, so the query itself ends the leader's hold of log time (law 59).
 */
export const waitingQuery: typeof shardQuery = (name, question, part, run) => ({
  ...shardQuery(name, question, part, (source, asked, shard, host) => {
    shard.silence.end();
    return run(source, asked, shard, host);
  }),
  tellsLeader: true,
});

/** A linearizable read of the root, and of a shard that is open here. */
export async function readHeldShard(
  groups: ClusterGroups,
  group: GroupId,
  context: CallContext,
): Answered<ShardGroup> {
  if (isElsewhere(groups, group)) return failed(refuseElsewhere(groups, group));
  const rootUnread = await readBarrier(groups.root, context);
  if (rootUnread !== undefined) return failed(rootUnread);
  const shard = shardOf(groups, group);
  if (!shard.ok) return shard;
  const shardUnread = await readBarrier(shard.value.access, context);
  if (shardUnread !== undefined) return failed(shardUnread);
  const open = await openShard(groups, group, context);
  return open.ok ? shard : open;
}

export async function queryShard<Question, Part>(
  groups: CallHost,
  asked: { group: GroupId; query: ShardQuery<Question, Part>; question: Question },
  context: CallContext,
): Answered<Part> {
  const { group, query, question } = asked;
  const { prefersLeader = false, tellsLeader = false } = query;
  if ((prefersLeader || tellsLeader) && groups.holders.candidates(group, "leader").length > 0) {
    const method = { ...query, target: "leader", retry: "never" } as const;
    const limit = prefersLeader ? within(context, context.timeoutMs / 2) : TELLING;
    const told = callPeer(groups, { group, method, request: question }, limit);
    if (prefersLeader && (await told).ok) return await told;
  }
  const own = await query.serve(groups as never, question, context, group);
  if (own.ok || !isElsewhere(groups, group)) return own;
  return await callPeer(groups, { group, method: query, request: question }, context);
}
