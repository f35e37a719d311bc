/**
 * A command that every shard must apply, also one that a split makes meanwhile (law 28). A new
 * shard inherits what its parent applied before the fence, and must be told anything later.
 */

import type { GroupId } from "../../../base/brands.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { Refusal } from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { refusal } from "../../../wire/refusal.ts";
import { ask } from "./group-calls.ts";
import { refuseUnavailable } from "./refusals.ts";
import type { Serving } from "./serving.ts";

/** The command must be idempotent. Returns the first error, and whether a shard applied it. */
export async function tellEveryShard(
  groups: Serving,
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
