/**
 * Commands and queries for several shards, including one that a split makes meanwhile (law 28). A
 * new shard inherits what its parent applied before the fence, and must be told anything later.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { failed, ok } from "../../../common/base/result.ts";
import type { ShardCommand } from "../../machine/shard/commands.ts";
import type { PartialAnswer, PartialRequest, Refusal } from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { type ClusterGroups, lacksQuorum, pause } from "../groups/cluster-groups.ts";
import { countdown, within } from "../peers/countdown.ts";
import type { Answered } from "../peers/methods.ts";
import type { CallHost } from "./call-host.ts";
import { ask } from "./group-calls.ts";
import { readBarrier } from "./read-barrier.ts";
import { queryShard, type ShardQuery } from "./shard-queries.ts";

/** The command must be idempotent. Returns the first error, and whether a shard applied it. */
export async function tellEveryShard(
  groups: CallHost,
  command: ShardCommand,
  context: CallContext,
): Promise<{ readonly error: Refusal; readonly isPartial: boolean } | undefined> {
  const told = new Set<GroupId>();
  const untold = (): GroupId[] => liveShardsFirst(groups).filter((group) => !told.has(group));
  do {
    for (const group of untold()) {
      const answer = await ask(groups, group, "done", { command }, context);
      if (!answer.ok) return { error: answer.error, isPartial: told.size > 0 };
      told.add(group);
    }
    const error = await readBarrier(groups.root, context);
    if (error !== undefined) return { error, isPartial: true };
  } while (untold().length > 0);
  const { split } = groups.rootState;
  if (split?.phase !== "committed") return undefined;
  const { reason, retryAfterMs, text } = groups.errors.shard.shardSplitting;
  return { error: refusal(reason, text(String(split.parent)), { retryAfterMs }), isPartial: true };
}

/** Work that takes the shards in this order reaches the others before it fails at a dead one. */
export function liveShardsFirst(groups: ClusterGroups): readonly GroupId[] {
  const rank = (group: GroupId): number => Number(lacksQuorum(groups, group));
  return groups.rootState.cluster?.shardGroups.toSorted((a, b) => rank(a) - rank(b)) ?? [];
}

const SPLIT_WAIT_MS = 20;
/** A partial answer waits out an election, and still fits into one attempt of a client. */
const PARTIAL_WAIT_MS = 1_500;

interface Survey<Question, Part> extends PartialRequest {
  readonly query: ShardQuery<Question, Part>;
  readonly question: Question;
  /** Only the shards of this keyspace are asked. */
  readonly keyspaceId?: number | undefined;
}

/**
 * Collects a part from each shard. A span that a split hands on meanwhile is in exactly one part.
 * A partial survey names the shards that did not answer, and fails only if none did (law 41).
 */
export async function surveyShards<Question, Part>(
  groups: CallHost,
  { allowPartial = false, keyspaceId, query, question }: Survey<Question, Part>,
  context: CallContext,
): Answered<PartialAnswer & { readonly parts: readonly Part[] }> {
  const listed = (): readonly GroupId[] =>
    keyspaceId === undefined
      ? (groups.rootState.cluster?.shardGroups ?? [...groups.shards.keys()])
      : (groups.rootState.keyspaces.get(keyspaceId)?.spans.map(({ group }) => group) ?? []);
  const isSkipped = (group: GroupId): boolean => allowPartial && lacksQuorum(groups, group);
  const left = countdown(groups, context);
  const timeoutMs = Math.min(PARTIAL_WAIT_MS, 0.75 * left.timeoutMs);
  const patience = allowPartial ? countdown(groups, within(context, timeoutMs)) : left;
  do {
    const all = listed();
    const asked = all.every(isSkipped) ? all : all.filter((group) => !isSkipped(group));
    const answers = await Promise.all(
      asked.map((group) => queryShard(groups, { group, query, question }, patience)),
    );
    const parts = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
    const failure = answers.find((answer) => !answer.ok);
    if (failure !== undefined && (!allowPartial || parts.length === 0)) return failure;
    if (groups.rootState.usesAllShards || groups.holders.remote.length > 0) {
      const unread = await readBarrier(groups.root, left);
      if (unread !== undefined) return failed(unread);
    }
    // Between a split's commit and its switch, neither shard answers for the span.
    const { split } = groups.rootState;
    const isFenced =
      split?.phase === "committed" && split.keyspaceId === (keyspaceId ?? split.keyspaceId);
    const mustWait = isFenced && ![split.parent, split.child].some(isSkipped);
    if (listed().length === all.length && !mustWait) {
      const silent = all.filter(
        (group) => !answers[asked.indexOf(group)]?.ok || (isFenced && group === split.parent),
      );
      return ok({ parts, unavailableGroups: silent.length > 0 ? silent : undefined });
    }
    await pause(groups, SPLIT_WAIT_MS);
  } while (patience.timeoutMs > SPLIT_WAIT_MS);
  return failed(refusal("TRANSIENT", "a shard is in the middle of a split; try again"));
}

/** Collects the parts of all shards, or fails. A call about keys must not use it (law 41). */
export async function queryShards<Question, Part>(
  groups: CallHost,
  query: ShardQuery<Question, Part>,
  question: Question,
  context: CallContext,
): Answered<readonly Part[]> {
  const survey = await surveyShards(groups, { query, question }, context);
  return survey.ok ? ok(survey.value.parts) : survey;
}
