/**
 * Keyspaces that a restore or a rebuild has brought back, although the nodes show that they were
 * deleted since (law 57). Such a keyspace stops until the operator has chosen which data is right.
 */

import { commandLine, optionText } from "../../../../common/base/text/command-line.ts";
import { named, NAMED_MAX } from "../../../../common/base/text/named.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { ReportEpochsRequest } from "../../../../common/wire/rpcs/cluster/backups.ts";
import { claimsOf } from "../../../machine/shard/restore/claims.ts";
import type { SpanClaim } from "../../../machine/shard/restore/holders.ts";
import { laterKeyspaceWitnesses } from "../../../machine/shard/restore/other-keyspaces.ts";
import { showsDeletion, witnessesOf } from "../../../machine/shard/restore/witnesses.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { Finding } from "../../../health/problems.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Serving } from "../serving.ts";

/** Makes a node a witness if it reports data of a later keyspace than the shard has. */
export async function stopForLaterKeyspaces(
  groups: Serving,
  shard: { readonly state: ShardState },
  claims: readonly SpanClaim[],
  context: CallContext,
): Promise<Refusal | undefined> {
  const witnesses = laterKeyspaceWitnesses(shard.state, claims, groups.rootState.version);
  if (witnesses.length === 0) return undefined;
  const command = { kind: "noteWitnesses", witnesses } as const;
  const noted = await ask(groups, shard.state.group, "done", { command }, context);
  return noted.ok ? undefined : noted.error;
}

/** Gives the shard the purges that a node remembers, as far as its credential reaches. */
export async function hearPurges(
  groups: Serving,
  { state }: { readonly state: ShardState },
  { owner: { nodeId }, purges: reported = [] }: ReportEpochsRequest,
  context: CallContext,
): Promise<Refusal | undefined> {
  const allowed = context.caller?.identity.keyspaces;
  const purges = reported
    .filter(({ keyspace }) => allowed?.includes(keyspace) ?? true)
    .map(({ epochFloor, keyspace, upTo }) => ({ name: keyspace, nodeId, epochFloor, upTo }))
    .filter(({ name, upTo }) => upTo > (claimsOf(state).purges.get(name)?.upTo ?? 0));
  if (purges.length === 0 || claimsOf(state).rules === undefined) return undefined;
  const command = { kind: "reportPurges", purges } as const;
  const noted = await ask(groups, state.group, "done", { command }, context);
  return noted.ok ? undefined : noted.error;
}

export function deletedKeyspaceFindings(shard: ShardState): Finding[] {
  const byKeyspace = new Map<string, string[]>();
  for (const witness of witnessesOf(shard).standing()) {
    if (!showsDeletion(witness, shard.generation)) continue;
    const { keyspace, nodeId } = witness;
    byKeyspace.set(keyspace, [...(byKeyspace.get(keyspace) ?? []), nodeId]);
  }
  const rebuild = commandLine("cluster rebuild", [], { generation: shard.generation + 1 });
  return [...byKeyspace].map(([keyspace, nodeIds]) => {
    const overruling = nodeIds.slice(0, NAMED_MAX).map((id) => optionText("overrule", id));
    return {
      kind: "stateLost",
      subject: keyspace,
      cause:
        `the map has a keyspace ${keyspace} that was deleted: it was purged, or written again as ` +
        `a later keyspace, on ${named(nodeIds)}; so its grants, moves and deletions have stopped`,
      remedy:
        "to keep the deletion and serve the later data, restore a newer backup or run " +
        `\`${rebuild}\`, without any node that has served the deleted keyspace since; to serve ` +
        "what is left of that one, run " +
        `\`cadastre backup resume ${overruling.join(" ")}\``,
    };
  });
}
