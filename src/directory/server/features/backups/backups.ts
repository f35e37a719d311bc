/**
 * The operator's calls for backups and recovery, and for the waits that follow a restore.
 */

import { ROOT_GROUP } from "../../../../common/base/brands.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { overrule, witnessIds } from "../lineage/witnesses.ts";
import { lossLines } from "./accepted-losses.ts";
import { generationUsedText } from "./phrases.ts";
import { RESTORE_WAITS } from "./waits.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Handler, Serving } from "../serving.ts";

type Answer<T> = Result<T & api.HeaderAnswer, api.Refusal>;

export const readBackup: Handler<"readBackup"> = async (groups, request, { timeoutMs }) => {
  const page = await groups.backups.read(request, timeoutMs);
  if (!page.ok) return page;
  const { bytes, id, isLast } = page.value;
  return withHeader(groups, ok({ backupId: id, bytes, isLast }));
};

export const recover: Handler<"recover"> = async (groups, request) => {
  return withHeader(groups, await groups.backups.recovery.recover(request));
};

export const getRestoreStatus: Handler<"getRestoreStatus"> = async (groups, _request, context) => {
  const read = await queryShards(groups, RESTORE_WAITS, {}, context);
  if (!read.ok) return read;
  const witnesses = await witnessIds(groups, { withOverruled: false }, context);
  if (!witnesses.ok) return witnesses;
  const losses = await lossLines(groups, context);
  if (!losses.ok) return losses;
  const waits = read.value;
  const [worst] = waits
    .flatMap(({ foreign }) => foreign ?? [])
    .toSorted((a, b) => b.epoch - a.epoch);
  return ok({
    header: headerOf(groups, ROOT_GROUP),
    waitMs: Math.max(0, ...waits.map(({ waitMs }) => waitMs)),
    awaitedNodeIds: [...new Set(waits.flatMap(({ awaited }) => awaited))].toSorted(compareStrings),
    conflict: worst ? generationUsedText(`storage node ${worst.nodeId}`, worst.epoch) : "",
    ...(witnesses.value.length > 0 && { witnessNodeIds: witnesses.value }),
    ...(losses.value.length > 0 && { acceptedLosses: losses.value }),
  });
};

export const resumeGrants: Handler<"resumeGrants"> = async (
  groups,
  { acceptDataLoss, overruledNodeIds = [], ownersStopped },
  context,
) => {
  const standing =
    overruledNodeIds.length > 0 && (await overrule(groups, overruledNodeIds, context));
  if (standing) return failed(standing);
  const before = await getRestoreStatus(groups, {}, context);
  // A cluster that was never restored may have servers that cannot read the command.
  if (!before.ok || before.value.header.generation === 0) return before;
  const command = { kind: "resumeGrants", acceptDataLoss, ownersStopped } as const;
  for (const [at, group] of [...groups.shards.keys()].entries()) {
    const told = await ask(groups, group, "done", { command }, context);
    if (!told.ok) return at === 0 ? told : partlyResumed(told.error);
  }
  groups.logger.warn("grantsResumed", { acceptDataLoss, ownersStopped });
  const after = await getRestoreStatus(groups, {}, context);
  return after.ok ? after : partlyResumed(after.error);
};

/** Some shards have applied the command, so the error must not say that nothing was applied. */
function partlyResumed({ metadata }: api.Refusal): Result<never, api.Refusal> {
  const message = "some shards have resumed, but not all have answered; repeat the request";
  return failed(refusal("UNCERTAIN", message, { metadata, retryAfterMs: 100 }));
}

function withHeader<T>(groups: Serving, answer: Result<T, api.Refusal>): Answer<T> {
  return answer.ok ? ok({ ...answer.value, header: headerOf(groups, ROOT_GROUP) }) : answer;
}
