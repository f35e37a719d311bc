// `cadastre backup status` and `backup resume`: what a restored or recovered cluster waits for
// before it grants ranges, and the operator's statements that end those waits.
import { restoreFindings } from "../../../directory/verdict/restore.ts";
import type { RestoreStatus } from "../../../common/wire/rpcs/cluster/backups.ts";
import type { CliContext } from "../../context.ts";
import { usageError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { choicesOf, type ResumeFlags } from "./restore-options.ts";

export async function showWaits(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    print(context, await client.cluster.getRestoreStatus({}, call));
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
    const request = { acceptDataLoss, ownersStopped, overruledNodeIds };
    print(context, await client.cluster.resumeGrants(request, call), overruledNodeIds);
  });
}

function print(context: CliContext, status: RestoreStatus, overruled?: readonly string[]): void {
  const { awaitedNodeIds, conflict, header, waitMs, witnessNodeIds = [] } = status;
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
  context.print({
    json: () => ({
      generation,
      waitMs,
      awaitedNodeIds,
      conflict: conflict === "" ? null : conflict,
      ...(witnessNodeIds.length > 0 && { witnessNodeIds }),
    }),
    text: () => [summary, ...waits.map((line) => `  ${line}`)].join("\n"),
  });
}

export function waitLines(status: RestoreStatus): string[] {
  return restoreFindings(status, durationToText).map(({ cause, remedy }) =>
    remedy === undefined ? cause : `${cause}; ${remedy}`,
  );
}
