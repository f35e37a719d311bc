/**
 * Who gets a range: grants, withdrawing a successor, and the planner's explanation
 * (proto/cadastre/v1/ownership.proto).
 */

import { described } from "../described.ts";
import type {
  ExplainRangeAnswer,
  ExplainRangeRequest,
  GrantAnswer,
  GrantItem,
  GrantOutcome,
  ReceivedGrant,
  RequestId,
  WithdrawSuccessorAnswer,
  WithdrawSuccessorRequest,
} from "../generated/messages.ts";
import { ITEMS_MAX } from "../limits.ts";
import { type Codec, Flaw, refined } from "../protobuf/codec.ts";
import { list } from "../protobuf/messages.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";

/** Only callers without a library may leave the request id out. */
export interface GrantRequest extends ReceivedGrant {
  readonly requestId: RequestId;
}

export const grantItem: Codec<GrantItem> = described();

const grantItems = refined(list(grantItem, { min: 1, max: ITEMS_MAX }), (items) => {
  if (items.length === 1) return items;
  const seen = new Set<string>();
  for (const [position, { rangeId }] of items.entries()) {
    if (seen.has(rangeId)) return new Flaw("names a range twice", `[${position}].range_id`);
    seen.add(rangeId);
  }
  return items;
});

export const grantOutcome: Codec<GrantOutcome> = described();

/**
 * Grants ranges. An owned range gets a successor; with `handOver`, its owner is asked to drain and
 * release it. With `nowWhy`, an operator's reason, the owner changes at once, while the old lease
 * may still run.
 */
export const grant: Rpc<
  "ownership",
  ReceivedGrant,
  GrantAnswer,
  Loose<GrantRequest, "requestId" | "handOver" | "nowWhy" | "reOnboard">
> = unary("ownership", "Grant", {
  role: "operator",
  scope: ({ items }) => ({ ranges: items }),
  retry: "requestId",
  group: (request) => request.group,
  onSplit: "parentFirst",
  request: described({ items: grantItems }, conflictingModes),
  complete: (input) => {
    const { group, items, onlyUnowned, nowWhy, requireData, reason: why } = input;
    const { handOver = false, reOnboard = false } = input;
    return { group, items, onlyUnowned, handOver, nowWhy, reOnboard, requireData, reason: why };
  },
});

function conflictingModes(request: ReceivedGrant): Flaw | undefined {
  const { onlyUnowned, handOver, nowWhy, reOnboard } = request;
  if (nowWhy !== undefined && (onlyUnowned || handOver)) {
    return new Flaw("does not go with only_unowned or hand_over", "now_why");
  }
  if (!reOnboard || (nowWhy === undefined && !handOver)) return undefined;
  return new Flaw("does not go with hand_over or now_why", "re_onboard");
}

export const withdrawSuccessor: Rpc<
  "ownership",
  WithdrawSuccessorRequest,
  WithdrawSuccessorAnswer
> = unary("ownership", "WithdrawSuccessor", {
  role: "operator",
  scope: onRange,
  retry: "requestId",
  group: (request) => request.group,
  onSplit: "parentFirst",
});

export const explainRange: Rpc<"ownership", ExplainRangeRequest, ExplainRangeAnswer> = unary(
  "ownership",
  "ExplainRange",
  {
    role: "reader",
    scope: onRange,
    retry: "read",
    group: (request) => request.group,
    onSplit: "searchById",
    asksLeader: () => true,
  },
);
