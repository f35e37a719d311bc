/**
 * A command that every shard must apply, also one that a split makes meanwhile (law 28). A new
 * shard inherits what its parent applied before the fence, and must be told anything later.
 */

import type { GroupId } from "../../base/brands.ts";
import { failed, ok } from "../../base/result.ts";
import type { ShardCommand } from "../../machine/shard/commands.ts";
import type { Refusal } from "../../wire/api.ts";
import type { CallContext } from "../../wire/api-services.ts";
import { refusal } from "../../wire/refusal.ts";
import { type ClusterGroups, isBeingFilled, isElsewhere, pause } from "../groups/cluster-groups.ts";
import { countdown } from "../peers/countdown.ts";
import type { Answered } from "../peers/methods.ts";
import type { CallHost } from "./call-host.ts";
import { ask } from "./group-calls.ts";
import { refuseUnavailable } from "./refusals.ts";
import { queryShard, type ShardQuery } from "./shard-queries.ts";

/** The command must be idempotent. Returns the first error, and whether a shard applied it. */
export async function tellEveryShard(
  groups: CallHost,
  command: ShardCommand,
  context: CallContext,
): Promise<{ readonly error: Refusal; readonly isPartial: boolean } | undefined> {
  const told = new Set<GroupId>();
  const untold = (): GroupId[] =>
    groups.rootState.cluster?.shardGroups.filter((group) => !told.has(group)) ?? [];
  do {
    for (const group of untold()) {
      const answer = await ask(groups, group, "done", { command }, context);
      if (!answer.ok) return { error: answer.error, isPartial: told.size > 0 };
      told.add(group);
    }
    const read = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
    if (read.kind !== "ready")
      return { error: refuseUnavailable(groups.root, read), isPartial: true };
  } while (untold().length > 0);
  const { split } = groups.rootState;
  if (split?.phase !== "committed") return undefined;
  const { reason, retryAfterMs, text } = groups.errors.shard.shardSplitting;
  return { error: refusal(reason, text(String(split.parent)), { retryAfterMs }), isPartial: true };
}

const SPLIT_WAIT_MS = 20;

/** The parts of all shards. A span that a split hands on meanwhile is in exactly one of them. */
export async function queryShards<Question, Part>(
  groups: CallHost,
  query: ShardQuery<Question, Part>,
  question: Question,
  context: CallContext,
): Answered<readonly Part[]> {
  const listed = (): readonly GroupId[] =>
    groups.rootState.cluster?.shardGroups ?? [...groups.shards.keys()];
  const left = countdown(groups, context);
  do {
    const asked = listed();
    const parts = await Promise.all(
      asked.map((group) => queryShard(groups, { group, query, question }, left)),
    );
    const failure = parts.find((part) => !part.ok);
    if (failure !== undefined) return failure;
    if (groups.rootState.usesAllShards || groups.holders.remote.length > 0) {
      const permission = await groups.root.read({ kind: "linearizable" }, left.timeoutMs);
      if (permission.kind !== "ready") return failed(refuseUnavailable(groups.root, permission));
    }
    const isWhole =
      listed().length === asked.length && groups.rootState.split?.phase !== "committed";
    if (isWhole) return ok(parts.flatMap((part) => (part.ok ? [part.value] : [])));
    await pause(groups, SPLIT_WAIT_MS);
  } while (left.timeoutMs > SPLIT_WAIT_MS);
  return failed(refusal("TRANSIENT", "a shard is in the middle of a split; try again"));
}

/** A linearizable read of the root and then of each shard here. Answers the first error. */
export async function readAllGroups(
  groups: ClusterGroups,
  context: CallContext,
): Promise<Refusal | undefined> {
  for (const access of [groups.root, ...[...groups.shards.values()].map((s) => s.access)]) {
    if (isBeingFilled(groups, access.group) || isElsewhere(groups, access.group)) continue;
    const permission = await access.read({ kind: "linearizable" }, context.timeoutMs);
    if (permission.kind !== "ready") return refuseUnavailable(access, permission);
  }
  return undefined;
}
