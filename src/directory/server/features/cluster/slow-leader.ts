/**
 * A server that is much slower than its peers hands its groups to faster voters (law 43). That
 * needs nothing of its own disk. Where the hand-over takes too long, it steps down.
 */

import { serverOf } from "../../../replica/host.ts";
import { isQuorum } from "../../../raft/quorum.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import type { Duty } from "../../groups/duty-runner.ts";
import type { PaceGauge } from "../../peers/pace/pace-gauge.ts";
import { type Access, accessesOf } from "./operated-group.ts";

export function slowLeaderDuty(groups: ClusterGroups, pace: PaceGauge): Duty<Access> {
  const next = async ({ replica }: Access): Promise<void> => {
    const faster = pace.slowness?.fasterPeers ?? [];
    const { configuration, progress } = replica.core.status();
    const sound = progress.filter(({ peer }) => faster.includes(serverOf(peer)));
    // A group that cannot commit without this server gains nothing by another leader.
    if (!isQuorum(configuration, (voter) => sound.some(({ peer }) => peer === voter))) return;
    const rank = ({ peer }: (typeof sound)[number]): number =>
      Number(pace.wantsNoGroups(serverOf(peer)));
    const [target] = sound
      .filter(({ peer }) => configuration.voters.includes(peer))
      .toSorted((a, b) => rank(a) - rank(b) || b.matchIndex - a.matchIndex);
    if (target === undefined) return;
    const outcome = await replica.transferLeadership(target.peer, true);
    if (outcome === "moved" && replica.core.role !== "leader") replica.abandonProposals();
  };
  return {
    where: () => (pace.slowness ? accessesOf(groups).filter(({ isLeader }) => isLeader) : []),
    everyMs: 250,
    next,
  };
}

/** Before a stop. A server that is slow, or was lately, gets a group only if no other takes it. */
export async function handOverAll(groups: ClusterGroups, pace: PaceGauge): Promise<void> {
  const handOver = async ({ replica }: Access): Promise<void> => {
    const { configuration, progress } = replica.core.status();
    const voters = progress.filter(({ peer }) => configuration.voters.includes(peer));
    const sound = voters.filter(({ peer }) => !pace.wantsNoGroups(serverOf(peer)));
    const tried = sound.length < voters.length ? sound : [];
    for (const { peer } of tried.toSorted((a, b) => b.matchIndex - a.matchIndex)) {
      if ((await replica.transferLeadership(peer)) !== "refused") return;
    }
    await replica.transferLeadership();
  };
  await Promise.all(accessesOf(groups).map(handOver));
}
