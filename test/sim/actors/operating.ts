/**
 * The channels of who changes members in a simulation: whatever is asked through them is counted,
 * and nothing that would leave a group without a quorum of servers that can come back.
 */

import { failed, type Result } from "../../../src/common/base/result.ts";
import type { ChannelFactory, ServerChannel } from "../../../src/library/client/channel.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import type { ChangeMembersRequest, Refusal } from "../../../src/common/wire/api.ts";
import type { Covered } from "../runner/coverage.ts";

export interface OperatingOptions {
  readonly channels: ChannelFactory;
  /** Whether a change may be asked for. */
  readonly allows: (request: ChangeMembersRequest) => boolean;
  /** A server that is known not to answer, so that nobody waits for it. */
  readonly isSilent: (address: string) => boolean;
  readonly count: (what: Covered) => void;
}

/** Says of a change that it was not asked for. */
export const UNSAFE = "not asked for: too few servers could come back";

export function operatingChannels(options: OperatingOptions): ChannelFactory {
  return (address) => {
    const channel = options.channels(address);
    const { cluster } = channel.services;
    const changeMembers: typeof cluster.changeMembers = async (request, context) => {
      if (!options.allows(request)) return failed(localRefusal("INVALID", UNSAFE));
      options.count("changesAsked");
      const answer = await cluster.changeMembers(request, context);
      countRefusal(answer, options.count);
      return answer;
    };
    const guarded: ServerChannel["services"]["cluster"] = {
      ...cluster,
      getStatus: async (request, context) => {
        if (options.isSilent(address)) return failed(localRefusal("TRANSIENT", "it is out"));
        return await cluster.getStatus(request, context);
      },
      transferLeader: (request, context) => cluster.transferLeader(request, context),
      putServer: (request, context) => cluster.putServer(request, context),
      removeServer: async (request, context) => {
        const answer = await cluster.removeServer(request, context);
        countRefusal(answer, options.count);
        return answer;
      },
      changeMembers,
      listWatches: (request, context) => cluster.listWatches(request, context),
    };
    const services = { ...channel.services, cluster: guarded };
    return { address, services, close: () => channel.close() };
  };
}

const REFUSED: Readonly<Record<string, Covered>> = {
  notLeader: "changesNotLed",
  notReady: "changesNotReady",
  changePending: "changesPending",
  changedSince: "changesStale",
  leaderChanged: "changesDuringTransfers",
  invalid: "changesInvalid",
  lagging: "changesOfLaggards",
  wouldLoseQuorum: "changesWithoutQuorum",
  inGroup: "removalsOfMembers",
};

function countRefusal(answer: Result<unknown, Refusal>, count: (what: Covered) => void): void {
  if (answer.ok) return;
  const { reason, metadata } = answer.error;
  if (reason === "NOT_FOUND") count("changesOfStrangers");
  const what = REFUSED[metadata["cause"] ?? ""];
  if (what !== undefined) count(what);
}
