/**
 * The marks of imports on their way to the storage nodes, and back to a restored root (decision
 * 0160).
 */

import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import type { CheckInRequest, Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import type { ReportEpochsRequest } from "../../../../common/wire/rpcs/cluster/backups.ts";
import { type ImportMark, importMarksOf, isNews } from "../../../machine/root/import-marks.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { askRoot } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import type { Serving } from "../serving.ts";
import { asideOf } from "./partners.ts";

/** To be called before the node's last report, which may release the grants. */
export async function hearImportMarks(
  groups: Serving,
  { importMarks = [] }: ReportEpochsRequest,
  context: CallContext,
): Promise<Refusal | undefined> {
  const marks = importMarks.filter(
    (mark) => isAllowed(context, mark.keyspace) && isNews(groups.rootState, mark),
  );
  if (marks.length === 0) return undefined;
  const noted = await askRoot(groups, { command: { kind: "recallImports", marks } }, context);
  return noted.ok ? undefined : noted.error;
}

/**
 * Every unfinished import, and the end of those that the node takes for unfinished. The node must
 * have a session, because a restored root has had its marks by then.
 */
export async function importMarksFor(
  groups: Serving,
  { importingKeyspaces = [] }: CheckInRequest,
  context: CallContext,
): Promise<readonly ImportMark[] | undefined> {
  if (groups.rootState.version < FLEET_AWARE_VERSION) return undefined;
  const isOver = (name: string): boolean => !isUnfinished(groups.rootState, name);
  const isCurrent =
    importingKeyspaces.some(isOver) &&
    (await readBarrier(groups.root, asideOf(groups, context))) === undefined;
  const { revision } = groups.rootState;
  const endedNames = isCurrent ? importingKeyspaces.filter(isOver) : [];
  const ended = endedNames.map((keyspace) => ({ keyspace, isImporting: false, revision }));
  const all = importMarksOf(groups.rootState).toValues();
  const unfinished = all.filter(({ isImporting }) => isImporting);
  const marks = [...ended, ...unfinished].filter(({ keyspace }) => isAllowed(context, keyspace));
  return marks.length === 0 ? undefined : marks.slice(0, ITEMS_MAX);
}

function isUnfinished(root: RootState, name: string): boolean {
  const keyspace = root.keyspaces.get(root.keyspaceIds.get(name) ?? 0);
  return keyspace?.isImporting === true || importMarksOf(root).get(name)?.isImporting === true;
}

function isAllowed({ caller }: CallContext, keyspace: string): boolean {
  return caller?.identity.keyspaces?.includes(keyspace) ?? true;
}
