/**
 * Who gets a range: grants, withdrawing a successor, and the planner's explanation
 * (proto/cadastre/v1/ownership.proto).
 */

import type { Epoch, GroupId, Incarnation, Revision } from "../../base/brands.ts";
import { ITEMS_MAX, LINE_CHARS_MAX, WHY_CHARS_MAX } from "../limits.ts";
import { type Codec, Flaw, optional, refined } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, boolOrTrue, enumOf, flag, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { type Header, header, name, reason, type RequestId, requestId } from "./common.ts";
import { type RangeRecord, rangeRecord } from "./records.ts";
import type { ShardChoice } from "./reads.ts";

export interface GrantItem {
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
  readonly nodeId: string;
  /** undefined: whichever incarnation has an open session. */
  readonly incarnation: Incarnation | undefined;
}

export interface GrantRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly items: readonly GrantItem[];
  readonly onlyUnowned: boolean;
  /** Ask the owners of owned ranges to hand them over. */
  readonly handOver: boolean;
  /** Why owned ranges change hands at once; undefined: they don't. */
  readonly nowWhy: string | undefined;
  /** The nodes may begin with what they have. */
  readonly reOnboard: boolean;
  /** Refuse a node that is known not to have a range's local data. */
  readonly requireData?: boolean | undefined;
  /** Kept in the ownership history. */
  readonly reason?: string | undefined;
}

/** As a server takes it: callers without a library may leave the request id out. */
export interface ReceivedGrant extends Omit<GrantRequest, "requestId"> {
  readonly requestId: RequestId | undefined;
}

export interface GrantOutcome {
  readonly rangeId: string;
  readonly kind: "granted" | "successorRecorded" | "alreadyOwner";
  readonly range: RangeRecord;
  readonly leaseDurationMs: number;
  readonly waitMs: number;
}

export interface GrantAnswer {
  readonly header: Header;
  readonly outcomes: readonly GrantOutcome[];
  readonly replayed: boolean;
}

export const grantItem: Codec<GrantItem> = message({
  rangeId: name,
  expectedEpoch: uint64(),
  expectedDescriptorRevision: uint64({ min: 1 }),
  nodeId: name,
  incarnation: optional(uint64()),
});

const grantItems = refined(list(grantItem, { min: 1, max: ITEMS_MAX }), (items) => {
  if (items.length === 1) return items;
  const seen = new Set<string>();
  for (const [position, { rangeId }] of items.entries()) {
    if (seen.has(rangeId)) return new Flaw("names a range twice", `[${position}].range_id`);
    seen.add(rangeId);
  }
  return items;
});

export const grantOutcome: Codec<GrantOutcome> = message({
  rangeId: name,
  kind: enumOf({
    granted: "GRANT_OUTCOME_GRANTED",
    successorRecorded: "GRANT_OUTCOME_SUCCESSOR_RECORDED",
    alreadyOwner: "GRANT_OUTCOME_ALREADY_OWNER",
  }),
  range: rangeRecord,
  leaseDurationMs: uint32(),
  waitMs: uint64(),
});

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
  request: message(
    {
      requestId: optional(requestId),
      group: uint32(),
      items: grantItems,
      onlyUnowned: boolOrTrue,
      handOver: bool,
      nowWhy: optional(prose({ max: WHY_CHARS_MAX })),
      reOnboard: bool,
      requireData: flag,
      reason,
    },
    conflictingModes,
  ),
  answer: message({ header, outcomes: list(grantOutcome), replayed: bool }),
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

export interface WithdrawSuccessorRequest {
  readonly requestId: RequestId;
  readonly group: GroupId;
  readonly rangeId: string;
  readonly expectedEpoch: Epoch;
  readonly expectedDescriptorRevision: Revision;
}

export interface WithdrawSuccessorAnswer {
  readonly header: Header;
  readonly range: RangeRecord;
  readonly replayed: boolean;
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
  request: message({
    requestId,
    group: uint32(),
    rangeId: name,
    expectedEpoch: uint64({ min: 1 }),
    expectedDescriptorRevision: uint64({ min: 1 }),
  }),
  answer: message({ header, range: rangeRecord, replayed: bool }),
});

export interface ExplainRangeRequest extends ShardChoice {
  readonly rangeId: string;
}

export interface ExplainRangeAnswer {
  readonly header: Header;
  /** One word; docs/internals/planner.md lists them. */
  readonly reason: string;
  readonly message: string;
  /** The node that last accepted the range; undefined: none is recorded. */
  readonly holderNodeId: string | undefined;
  /** For an owned range of a keyspace with automatic placement. */
  readonly rules?: readonly RuleVerdict[] | undefined;
}

export interface RuleVerdict {
  readonly rule: string;
  readonly isMet: boolean;
  readonly message: string;
}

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
    request: message({ rangeId: name, group: optional(uint32()) }),
    answer: message({
      header,
      reason: name,
      message: prose({ max: LINE_CHARS_MAX }),
      holderNodeId: optional(name),
      rules: optional(
        list(
          message<RuleVerdict>({
            rule: name,
            isMet: bool,
            message: prose({ max: LINE_CHARS_MAX }),
          }),
        ),
      ),
    }),
  },
);
