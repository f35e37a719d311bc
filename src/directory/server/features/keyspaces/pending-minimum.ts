/**
 * A minimum of in-sync copies that waits for new replicas (decision 0133). The root's leader raises
 * it once no copy is missing, and the verdict names a minimum that is below the default.
 */

import { struct, uint } from "../../../../common/base/codec.ts";
import { defaultMinInSync } from "../../../../common/base/keyspace-settings.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { missingCopies } from "../../../machine/shard/moves/copies.ts";
import type { Finding } from "../../../health/problems.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import {
  type Duty,
  perRootRevision,
  rootLeader,
  STEP_TIMEOUT_MS,
  submitStep,
} from "../../groups/duty-runner.ts";
import { countdown } from "../../peers/countdown.ts";
import type { Serving } from "../serving.ts";
import { refuseUnfitNodes } from "./min-in-sync.ts";

const COUNT_EVERY_MS = 1_000;

/** The question has the number of replicas, because the answering server's root may be behind. */
const MISSING_COPIES = shardQuery(
  "MissingCopies",
  struct({ keyspaceId: uint, replicas: uint }),
  uint,
  ({ shard }, { keyspaceId, replicas }) => missingCopies(shard, keyspaceId, replicas),
);

export function minimumRaiser(groups: Serving): Duty<number> {
  const pendingIds = perRootRevision(groups, ({ keyspaces }) =>
    keyspaces
      .toValues()
      .filter(({ isDeleting, pendingMinInSync }) => pendingMinInSync !== undefined && !isDeleting)
      .map(({ keyspaceId }) => keyspaceId),
  );
  return {
    where: rootLeader(groups, pendingIds),
    everyMs: COUNT_EVERY_MS,
    next: (keyspaceId) => raiseIfWhole(groups, keyspaceId),
  };
}

async function raiseIfWhole(groups: Serving, keyspaceId: number): Promise<void> {
  const record = groups.rootState.keyspaces.get(keyspaceId);
  if (record?.replicasRevision === undefined) return;
  const { pendingMinInSync: minInSync, replicas = 1, replicasRevision, settings } = record;
  const context = countdown(groups, { timeoutMs: STEP_TIMEOUT_MS + groups.root.slackMs });
  const asked = { query: MISSING_COPIES, question: { keyspaceId, replicas }, keyspaceId };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok || survey.value.parts.some((count) => count > 0)) return;
  // A new default takes no range from a running node (law 55).
  if ((await refuseUnfitNodes(groups, settings.name, context)) !== undefined) return;
  const command = { kind: "raiseMinInSync", keyspaceId, replicasRevision } as const;
  if ((await submitStep(groups.root, command)).kind === "failed") return;
  groups.logger.info("minInSyncRaised", { keyspace: settings.name, minInSync });
}

/** Two replicas have no default, so a minimum that was stated for them is no finding. */
export function* lowMinimumFindings({ keyspaces }: RootState): Generator<Finding> {
  for (const {
    isDeleting,
    minInSync,
    pendingMinInSync,
    replicas,
    settings,
  } of keyspaces.values()) {
    const expected = pendingMinInSync ?? defaultMinInSync(replicas) ?? minInSync ?? 2;
    if (isDeleting === true || (minInSync ?? 1) > 1 || expected === 1) continue;
    const about = {
      kind: "minInSyncLow",
      subject: settings.name,
      keyspace: settings.name,
    } as const;
    if (pendingMinInSync === undefined) {
      yield { ...about, cause: `it has ${replicas} replicas, but its --min-in-sync is 1` };
    } else {
      const cause = `its --min-in-sync rises to ${pendingMinInSync} once no copy is missing`;
      yield { ...about, cause, remedy: `run at least ${replicas} nodes, all with a mover` };
    }
  }
}
