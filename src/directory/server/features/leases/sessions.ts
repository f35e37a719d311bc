/**
 * A storage node opens and closes its session with a shard, and accepts or releases the ranges that
 * it was granted.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { RangeOutcome } from "../../../machine/shard/grants/owner-reports.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { closedText, toLeaseDuration } from "./renew.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refuseDisplaced } from "../nodes/key-rules.ts";
import { readRegistration } from "../nodes/registration.ts";
import { needsReport } from "../backups/epoch-reports.ts";
import { refuseOtherLineage } from "../lineage/check.ts";
import { identityOf, refuseOtherRestore } from "../lineage/generation-id.ts";
import { hearEpochs } from "../lineage/witnesses.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";

const UNSTATED = 0 as Revision;

/** The root's record of the registration, which the session goes by, is read first (law 13). */
export const openSession: Handler<"openSession"> = async (groups, request, context) => {
  const { nodeId, incarnation } = request.owner;
  const foreign = await refuseOtherLineage(groups, request, context);
  if (foreign !== undefined) return failed(foreign);
  const unheard = await hearEpochs(groups, request, context);
  if (unheard !== undefined) return failed(unheard);
  const registered = await readRegistration(groups, request.owner, context);
  if (!registered.ok) return registered;
  const displaced = await refuseDisplaced(groups, request.owner, context);
  if (displaced !== undefined) return failed(displaced);
  const otherRestore = await refuseOtherRestore(groups, request, context);
  if (otherRestore !== undefined) return failed(otherRestore);
  const mustReport = await needsReport(groups, request, context);
  if (!mustReport.ok) return mustReport;
  if (mustReport.value) {
    const header = headerOf(groups, request.group);
    return ok({ header, alreadyOpen: false, durations: [], reportEpochsFirst: true });
  }
  const { provenSince, addresses, dataUuid, readRevision } = registered.value;
  const registration = { dataUuid, readRevision };
  const facts = { nodeId, incarnation, provenSince, addresses, registration };
  const command = { kind: "openSession", ...facts } as const;
  const answered = await ask(groups, request.group, "sessionOpened", { command }, context);
  if (!answered.ok) return answered;
  const { header, result, shard } = answered.value;
  const durations = result.durations.map((term) => toLeaseDuration(groups, shard.state, term));
  const { alreadyOpen } = result;
  return ok({ header, alreadyOpen, durations, ...identityOf(groups.rootState) });
};

export const closeSession: Handler<"closeSession"> = async (groups, { group, owner }, context) => {
  const command = { kind: "closeSession", ...owner } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  return answered.ok ? ok({ header: answered.value.header }) : answered;
};

export const accept: Handler<"accept"> = (groups, { owner, group, ranges }, context) => {
  const taken = ranges.map(({ rangeId, epoch, descriptorRevision = UNSTATED }) => {
    return { rangeId, epoch, descriptorRevision };
  });
  return judgeRanges(groups, group, { kind: "takeOver", ...owner, ranges: taken }, context);
};

export const release: Handler<"release"> = (
  groups,
  { owner, group, ranges, untrusted },
  context,
) => {
  if (untrusted) {
    const given = ranges.map(({ rangeId, epoch }) => ({ rangeId, epoch }));
    const report = { kind: "reportUntrusted", ...owner, ranges: given } as const;
    return judgeRanges(groups, group, report, context);
  }
  const givenUp = ranges.map(({ rangeId, epoch, handOverRevision, descriptorRevision }) => ({
    rangeId,
    epoch,
    handOverRevision: handOverRevision ?? UNSTATED,
    descriptorRevision: descriptorRevision ?? UNSTATED,
  }));
  return judgeRanges(groups, group, { kind: "giveUp", ...owner, ranges: givenUp }, context);
};

async function judgeRanges(
  groups: Serving,
  group: GroupId,
  command: ShardCommand,
  context: CallContext,
): Promise<Result<api.RangeEpochsAnswer, api.Refusal>> {
  const answered = await ask(groups, group, "rangesJudged", { command }, context);
  if (!answered.ok) return answered;
  const { header, result } = answered.value;
  return ok({ header, outcomes: result.outcomes.map(toItemOutcome) });
}

const OUTCOME_REASONS = {
  staleEpoch: "STALE_EPOCH",
  notOwner: "NOT_OWNER",
  notFound: "NOT_FOUND",
  notHere: "NOT_FOUND",
  sessionClosed: "SESSION_CLOSED",
  noSuccessor: "NO_SUCCESSOR",
} as const;

function toItemOutcome({ rangeId, refused, currentEpoch }: RangeOutcome): api.ItemOutcome {
  return {
    rangeId,
    refused: refused === undefined ? undefined : OUTCOME_REASONS[refused],
    currentEpoch,
    ...(refused === "notHere" && { mayBeElsewhere: true }),
  };
}

export const SHARD_ERRORS: Phrases<
  | "noSession"
  | "sessionLive"
  | "sessionHoldsLease"
  | "staleIncarnation"
  | "sessionClosed"
  | "registrationOutdated"
  | "notOwner"
> = {
  noSession: {
    reason: "NO_SESSION",
    text: (id) => `storage node ${id} has no open session; start it, or open one`,
  },
  sessionLive: {
    reason: "SESSION_LIVE",
    text: (id) =>
      `an earlier process of storage node ${id} still holds leases; wait for them to expire`,
  },
  sessionHoldsLease: {
    reason: "LEASE_HELD",
    text: (id) => `storage node ${id} still holds a lease; release its ranges, then close again`,
  },
  staleIncarnation: {
    reason: "STALE_INCARNATION",
    text: (id) =>
      `a newer process of storage node ${id} has registered; stop the older one, and grant to ` +
      `the newer when its session is open`,
  },
  sessionClosed: { reason: "SESSION_CLOSED", text: closedText },
  registrationOutdated: {
    reason: "TRANSIENT",
    text: (id) => `a node was removed or replaced while ${id} opened its session; try again`,
  },
  notOwner: { reason: "NOT_OWNER", text: (id) => `range ${id} is owned by another node` },
};
