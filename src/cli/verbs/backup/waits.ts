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
  if (!acceptDataLoss && !ownersStopped) {
    throw usageError("no wait was named", "add --owners-stopped, --accept-data-loss or both");
  }
  await withConnection(world, context, async ({ client }, call) => {
    print(context, await client.cluster.resumeGrants({ acceptDataLoss, ownersStopped }, call));
  });
}

function print(context: CliContext, status: RestoreStatus): void {
  const { awaitedNodeIds, conflict, header, waitMs } = status;
  const { generation } = header;
  const waits = waitLines(status);
  const verdict = waits.length === 0 ? "Nothing holds grants back." : "Grants wait:";
  const summary =
    generation === 0
      ? "This cluster was never restored or recovered."
      : `Generation ${generation}. ${verdict}`;
  context.print({
    json: () => ({
      generation,
      waitMs,
      awaitedNodeIds,
      conflict: conflict === "" ? null : conflict,
    }),
    text: () => [summary, ...waits.map((line) => `  ${line}`)].join("\n"),
  });
}

export function waitLines(status: RestoreStatus): string[] {
  return restoreFindings(status, durationToText).map(({ cause, remedy }) =>
    remedy === undefined ? cause : `${cause}; ${remedy}`,
  );
}
