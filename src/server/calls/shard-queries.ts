/**
 * Answers that are made of a part from every shard, such as the list of nodes. A query is a
 * function of one shard's state. It runs after a linearizable read, here or on a holder.
 */

import type { ViewSource } from "../../balancer/view.ts";
import type { GroupId } from "../../base/brands.ts";
import type { Codec } from "../../base/codec.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import {
  type ClusterGroups,
  isElsewhere,
  type ShardGroup,
  shardOf,
} from "../groups/cluster-groups.ts";
import type { CallHost } from "./call-host.ts";
import { refuseUnavailable } from "./refusals.ts";
import { openShard, refuseElsewhere } from "./open-shard.ts";
import {
  type Answered,
  callHolder,
  type HolderMethod,
  type HolderMethods,
  internalMethod,
} from "../peers/holder-calls.ts";
import type { Refusal } from "../../wire/api.ts";
import type { CallContext } from "../../wire/api-services.ts";

export interface ShardQuery<Question, Part> extends HolderMethod<Question, Part> {
  run(source: ViewSource, question: Question, shard: ShardGroup): Part;
}

/** Add it to the list in served-queries.ts too, so that other servers can ask it. */
export function shardQuery<Question, Part>(
  name: string,
  question: Codec<Question>,
  part: Codec<Part>,
  run: ShardQuery<Question, Part>["run"],
): ShardQuery<Question, Part> {
  return { ...internalMethod(name, question, part), run };
}

export function serveQuery<Question, Part>(
  groups: CallHost,
  methods: HolderMethods,
  query: ShardQuery<Question, Part>,
): void {
  methods.serve(query, async (question, context, group) => {
    const read = await readHeldShard(groups, group, context);
    return read.ok ? runOn(groups, read.value, query, question) : read;
  });
}

/** A linearizable read of the root, and of a shard that is open here. */
export async function readHeldShard(
  groups: ClusterGroups,
  group: GroupId,
  context: CallContext,
): Answered<ShardGroup> {
  if (isElsewhere(groups, group)) return failed(refuseElsewhere(groups, group));
  const ofRoot = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
  if (ofRoot.kind !== "ready") return failed(refuseUnavailable(groups.root, ofRoot));
  const shard = shardOf(groups, group);
  if (!shard.ok) return shard;
  const ofShard = await shard.value.access.read({ kind: "linearizable" }, context.timeoutMs);
  if (ofShard.kind !== "ready") return failed(refuseUnavailable(shard.value.access, ofShard));
  const open = await openShard(groups, group, context);
  return open.ok ? shard : open;
}

export async function queryShard<Question, Part>(
  groups: CallHost,
  {
    group,
    query,
    question,
  }: { group: GroupId; query: ShardQuery<Question, Part>; question: Question },
  context: CallContext,
): Answered<Part> {
  const read = await readHeldShard(groups, group, context);
  const own = read.ok ? runOn(groups, read.value, query, question) : read;
  if (own.ok || !isElsewhere(groups, group)) return own;
  return await callHolder(groups, { group, method: query, request: question }, context);
}

function runOn<Question, Part>(
  groups: CallHost,
  shard: ShardGroup,
  query: ShardQuery<Question, Part>,
  question: Question,
): Result<Part, Refusal> {
  const { group } = shard.access;
  const view = groups.shards.get(group) === shard ? groups.views.get(group) : undefined;
  return view === undefined
    ? failed(refuseElsewhere(groups, group))
    : ok(query.run(view(), question, shard));
}
