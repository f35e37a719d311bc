/**
 * The operator's calls for backups and recovery, and for the waits that follow a restore. The work
 * itself is in server/backup.
 */

import { ROOT_GROUP } from "../../../base/brands.ts";
import { compareStrings } from "../../../base/ordered-map.ts";
import { ok, type Result } from "../../../base/result.ts";
import type * as api from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { generationUsedText } from "./phrases.ts";
import { RESTORE_WAITS } from "./waits.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Serving } from "../serving.ts";

type Answer<T> = Result<T & api.HeaderAnswer, api.Refusal>;

export async function readBackup(
  groups: Serving,
  request: api.ReadBackupRequest,
  { timeoutMs }: CallContext,
): Promise<Answer<api.BackupPage>> {
  const page = await groups.backups.read(request, timeoutMs);
  if (!page.ok) return page;
  const { bytes, id, isLast } = page.value;
  return withHeader(groups, ok({ backupId: id, bytes, isLast }));
}

export async function recover(
  groups: Serving,
  request: api.RecoverRequest,
): Promise<Answer<api.RecoveryPlan>> {
  return withHeader(groups, await groups.backups.recovery.recover(request));
}

export async function getRestoreStatus(
  groups: Serving,
  _request: object,
  context: CallContext,
): Promise<Answer<api.RestoreStatus>> {
  const read = await queryShards(groups, RESTORE_WAITS, {}, context);
  if (!read.ok) return read;
  const waits = read.value;
  const [worst] = waits
    .flatMap(({ foreign }) => foreign ?? [])
    .toSorted((a, b) => b.epoch - a.epoch);
  return ok({
    header: headerOf(groups, ROOT_GROUP),
    waitMs: Math.max(0, ...waits.map(({ waitMs }) => waitMs)),
    awaitedNodeIds: [...new Set(waits.flatMap(({ awaited }) => awaited))].toSorted(compareStrings),
    conflict: worst ? generationUsedText(`storage node ${worst.nodeId}`, worst.epoch) : "",
  });
}

export async function resumeGrants(
  groups: Serving,
  { acceptDataLoss, ownersStopped }: api.ResumeGrantsRequest,
  context: CallContext,
): Promise<Answer<api.RestoreStatus>> {
  const before = await getRestoreStatus(groups, {}, context);
  // A cluster that was never restored may have servers that cannot read the command.
  if (!before.ok || before.value.header.generation === 0) return before;
  const command = { kind: "resumeGrants", acceptDataLoss, ownersStopped } as const;
  for (const group of groups.shards.keys()) {
    const told = await ask(groups, group, "done", { command }, context);
    if (!told.ok) return told;
  }
  groups.logger.warn("grantsResumed", { acceptDataLoss, ownersStopped });
  return getRestoreStatus(groups, {}, context);
}

function withHeader<T>(groups: Serving, answer: Result<T, api.Refusal>): Answer<T> {
  return answer.ok ? ok({ ...answer.value, header: headerOf(groups, ROOT_GROUP) }) : answer;
}
