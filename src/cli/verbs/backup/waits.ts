// `cadastre backup status` and `backup resume`: what a restored or recovered cluster waits for
// before it grants ranges, and the operator's statements that end those waits. `backup status` also
// names the servers whose scheduled backups fail.
import { restoreFindings } from "../../../directory/health/restore.ts";
import type { Problem } from "../../../common/wire/api.ts";
import { LAST_CALL_MS, type RestoreStatus } from "../../../common/wire/rpcs/cluster/backups.ts";
import type { CliContext } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";
import { problemJson, problemLines } from "../../render/problems.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { askVerdict } from "../directory/nodes.ts";
import { choicesOf, type ResumeFlags } from "./restore-options.ts";

const LOOK_MS = 500;

export async function showWaits(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const status = await client.cluster.getRestoreStatus({}, call);
    const problems = (await askVerdict(client, call))?.problems ?? [];
    print(context, status, { failing: problems.filter(({ kind }) => kind === "backupsFail") });
  });
}

export async function resume(
  world: VerbWorld,
  context: CliContext,
  flags: ResumeFlags,
): Promise<void> {
  const { acceptDataLoss, ownersStopped } = choicesOf(flags);
  const { overrule: overruledNodeIds } = flags;
  if (!acceptDataLoss && !ownersStopped && overruledNodeIds === undefined) {
    throw usageError("no wait was named", "add --owners-stopped, --accept-data-loss or --overrule");
  }
  await withConnection(world, context, async ({ client }, call) => {
    if (acceptDataLoss)
      await hearRunningNodes(world, context, () => client.cluster.getRestoreStatus({}, call));
    const request = { acceptDataLoss, ownersStopped, overruledNodeIds };
    print(context, await client.cluster.resumeGrants(request, call), {
      overruled: overruledNodeIds,
    });
  });
}

/** A node that has just started may have the newest copy, and must not lose by a second. */
async function hearRunningNodes(
  world: VerbWorld,
  context: CliContext,
  read: () => Promise<RestoreStatus>,
): Promise<void> {
  let count = (await read()).awaitedNodeIds.length;
  if (count > 0) context.note(`waiting ${durationToText(LAST_CALL_MS)} for nodes that are running`);
  for (let quietMs = 0; count > 0 && quietMs < LAST_CALL_MS;) {
    await world.sleep(LOOK_MS);
    const { length } = (await read()).awaitedNodeIds;
    [count, quietMs] = [length, length < count ? 0 : quietMs + LOOK_MS];
  }
}

interface Extras {
  readonly overruled?: readonly string[] | undefined;
  readonly failing?: readonly Problem[];
}

function print(context: CliContext, status: RestoreStatus, extras: Extras): void {
  const { failing = [], overruled } = extras;
  const {
    acceptedLosses = [],
    awaitedNodeIds,
    conflict,
    header,
    waitMs,
    witnessNodeIds = [],
  } = status;
  const { generation } = header;
  const waits = waitLines(status);
  if (witnessNodeIds.length > 0) {
    const names = witnessNodeIds.join(", ");
    waits.push(
      `the epochs of ${names} show that the servers have lost state; see \`cadastre status\``,
    );
  }
  const verdict = waits.length === 0 ? "Nothing holds grants back." : "Grants wait:";
  const summary =
    generation === 0 && waits.length === 0 && overruled === undefined
      ? "This cluster was never restored or recovered."
      : `Generation ${generation}. ${verdict}`;
  const indented = (line: string): string => `  ${line}`;
  const losses =
    acceptedLosses.length === 0 ? [] : ["Accepted losses:", ...acceptedLosses.map(indented)];
  context.print({
    json: () => ({
      generation,
      waitMs,
      awaitedNodeIds,
      conflict: conflict === "" ? null : conflict,
      ...(witnessNodeIds.length > 0 && { witnessNodeIds }),
      ...(acceptedLosses.length > 0 && { acceptedLosses }),
      ...(failing.length > 0 && { failingBackups: failing.map(problemJson) }),
    }),
    text: () => [...problemLines(failing), summary, ...waits.map(indented), ...losses].join("\n"),
  });
}

export function waitLines(status: RestoreStatus): string[] {
  return restoreFindings(status, durationToText).map(({ cause, remedy }) =>
    remedy === undefined ? cause : `${cause}; ${remedy}`,
  );
}
