// `grant --dry-run`: what would become of each range, as things stand, and who could go on serving
// it meanwhile. Nothing is sent that changes anything.
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { KeyspaceKind } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { Answer } from "../../context.ts";
import { notJoinedJson } from "../directory/not-joined.ts";
import { placementOfRange } from "../directory/placement.ts";
import { CliError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";
import { spanText } from "../../render/keys.ts";
import { incarnationText } from "../../render/owner.ts";
import { countText } from "../../render/table.ts";
import type { RangeAssignment } from "./send-grants.ts";

/** Each is looked up by itself, because only so it tells how long its lease lasts. */
const LOOKED_AT_MAX = 100;

export interface GrantManner {
  readonly handOver: boolean;
  /** Owned ranges change hands at once. */
  readonly isNow: boolean;
  readonly kind: KeyspaceKind;
  /** The nodes that did not join for the keyspace. */
  readonly notJoined: readonly string[];
}

interface Prospect {
  readonly rangeId: string;
  readonly nodeId: string;
  readonly outcome: "granted" | "grantedNow" | "successorRecorded" | "alreadyOwner";
  /** How long the present owner's lease lasts, if it loses the range. */
  readonly leaseRemainingMs: number;
  readonly text: string;
}

export async function dryRun(
  client: Client,
  assignments: readonly RangeAssignment[],
  manner: GrantManner,
  call: CallOptions,
): Promise<Answer> {
  const prospects: Prospect[] = [];
  for (const assignment of assignments.slice(0, LOOKED_AT_MAX)) {
    prospects.push(await prospectOf(client, assignment, manner, call));
  }
  const more = assignments.length - prospects.length;
  return {
    json: () => ({
      dryRun: true,
      outcomes: prospects.map(({ rangeId, nodeId, outcome, leaseRemainingMs }) => {
        return { rangeId, nodeId, outcome, leaseRemainingMs: String(leaseRemainingMs) };
      }),
      notLookedAt: more,
      ...notJoinedJson(manner.notJoined),
    }),
    text: () =>
      [
        "Nothing was changed. With the current state:",
        ...prospects.map(({ text }) => text),
        ...(more > 0 ? [`And ${countText(more, "range")} more.`] : []),
      ].join("\n"),
  };
}

/** Fails as the grant would, if a node is known to lack the local data of its range. */
export async function refuseWithoutData(
  client: Client,
  assignments: readonly RangeAssignment[],
  call: CallOptions,
): Promise<void> {
  const served = assignments.filter(({ item }) => item.mustHoldEpoch > 0);
  for (const { item, nodeId } of served.slice(0, LOOKED_AT_MAX)) {
    const { rangeId, replicas } = item.descriptor;
    if (replicas.some((copy) => copy.nodeId === nodeId && copy.inSync)) continue;
    const holderId = (await placementOfRange(client, rangeId, call))?.holderNodeId ?? nodeId;
    if (holderId === nodeId) continue;
    throw new CliError({
      message: `${nodeId} would give range ${rangeId} up, because its data is on ${holderId}`,
      remedy: `grant it to that node, or add --has-data if ${nodeId} has a copy`,
      exit: EXIT.conflict,
      reason: "UNTRUSTED",
    });
  }
}

async function prospectOf(
  client: Client,
  { item, nodeId }: RangeAssignment,
  { handOver, isNow, kind }: GrantManner,
  call: CallOptions,
): Promise<Prospect> {
  const { rangeId, span } = item.descriptor;
  const answer = await client.directory.getRange({ rangeId }, call);
  const { owner, epoch } = answer.range.descriptor;
  const name = `Range ${rangeId} ${spanText(span, kind)}`;
  const lost = { rangeId, nodeId, leaseRemainingMs: answer.leaseRemainingMs };
  if (owner === undefined || owner.nodeId === nodeId) {
    const outcome = owner === undefined ? "granted" : "alreadyOwner";
    const what = owner === undefined ? `goes to ${nodeId}; nobody owns it` : `stays with ${nodeId}`;
    return { rangeId, nodeId, leaseRemainingMs: 0, outcome, text: `${name} ${what}.` };
  }
  const most = durationToText(answer.leaseRemainingMs);
  if (isNow) {
    const text =
      `${name} goes to ${nodeId} at once. Until it notices, ${incarnationText(owner)} may ` +
      `serve it under epoch ${epoch} for up to ${most} more.`;
    return { ...lost, outcome: "grantedNow", text };
  }
  const when = handOver
    ? `when ${owner.nodeId} has drained it, within ${most}`
    : `when the lease of ${owner.nodeId} ends, in ${most} if it is not renewed before the grant`;
  return { ...lost, outcome: "successorRecorded", text: `${name} goes to ${nodeId} ${when}.` };
}
