// Keeps the answers of other clusters out of a picture of this one. A member's address may lead to
// a server that has lost its data, and an endpoint to one that was started without `cluster.join`.
import { isSameCluster } from "../../../common/wire/rpcs/common.ts";
import { OTHER_CLUSTER, type ServerAnswer } from "../../../directory/verdict/cluster-health.ts";

/**
 * Turns such answers into errors. With `keepsRivals`, an active server stays, so that a verb which
 * changes a cluster can refuse to choose between two. A sole server at a member's address is no
 * rival: that member has lost its data.
 */
export function withoutOtherClusters(
  answers: readonly ServerAnswer[],
  { keepsRivals }: { readonly keepsRivals: boolean },
): readonly ServerAnswer[] {
  const active = answers.filter(({ status }) => status && status.abstention === undefined);
  const meant = active.find((one) => !active.some((other) => displaces(one, other)));
  const first = meant ?? active[0];
  if (first === undefined) return answers;
  // A server that has just started does not know its cluster's mark yet.
  const ours =
    [first, ...active].find((one) => one.status?.header.founderMark && !differ(one, first)) ??
    first;
  return answers.map((answer) => {
    const { status } = answer;
    if (status === undefined || !differ(answer, ours)) return answer;
    const isLostMember = status.servers.length === 1 && displaces(answer, ours);
    if (keepsRivals && active.includes(answer) && !isLostMember) return answer;
    const why = status.abstention === undefined ? "" : `: ${status.abstention.details}`;
    const error = `${OTHER_CLUSTER}, ${status.clusterName} (${status.header.clusterId})${why}`;
    return { ...answer, status: undefined, error };
  });
}

function differ({ status: one }: ServerAnswer, { status: other }: ServerAnswer): boolean {
  return one !== undefined && other !== undefined && !isSameCluster(one.header, other.header);
}

/** Whether it answers at an address where the other's cluster expects a member. */
function displaces(one: ServerAnswer, other: ServerAnswer): boolean {
  const members = other.status?.servers ?? [];
  return differ(one, other) && members.some(({ grpcAddress }) => grpcAddress === one.address);
}
