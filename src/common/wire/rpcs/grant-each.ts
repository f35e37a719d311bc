/**
 * Ownership.GrantEach: independent grants of one range each, in one call (decision 0062).
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import { SINGLE_GRANTS_MAX } from "../limits.ts";
import { Flaw, optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { bool, boolOrTrue, uint32, uint64 } from "../protobuf/scalars.ts";
import { type CallPart, type Rpc, unary } from "../rpc.ts";
import { streamedRefusalOr } from "../status-details.ts";
import { type Header, header, name, reason } from "./common.ts";
import {
  grant,
  type GrantAnswer,
  type GrantItem,
  grantItem,
  type GrantOutcome,
  grantOutcome,
  type ReceivedGrant,
} from "./grants.ts";
import type { Refusal } from "./records.ts";

export interface SingleGrant {
  /** With the request's other fields, this makes the grant's request id. */
  readonly sequence: number;
  readonly item: GrantItem;
}

export interface GrantEachRequest {
  readonly clientId: string;
  readonly seenRevision: Revision;
  readonly acknowledgedBelow: number;
  readonly group: GroupId;
  readonly grants: readonly SingleGrant[];
  readonly onlyUnowned: boolean;
  readonly handOver: boolean;
  readonly reason?: string | undefined;
}

/** With neither an outcome nor an error, the caller must repeat the grant by Ownership.Grant. */
export interface SingleGrantResult {
  readonly outcome?: GrantOutcome | undefined;
  readonly error?: Refusal | undefined;
  /** If the outcome was stored: the revision at which it was decided. */
  readonly replayedRevision?: Revision | undefined;
}

export interface GrantEachAnswer {
  readonly header: Header;
  /** In the order of the request's grants. */
  readonly results: readonly SingleGrantResult[];
}

/** The client library calls this by itself when a program has many grants in flight. */
export const grantEach: Rpc<"ownership", GrantEachRequest, GrantEachAnswer> = unary(
  "ownership",
  "GrantEach",
  {
    role: "operator",
    scope: ({ grants }) => ({ ranges: grants.map(({ item }) => item) }),
    retry: "idempotent",
    group: (request) => request.group,
    onSplit: "byHandler",
    parts: { count: ({ grants }) => grants.length, list: asGrantCalls },
    request: message(
      {
        clientId: name,
        seenRevision: uint64(),
        acknowledgedBelow: uint64(),
        group: uint32({ min: 1 }),
        grants: list(message<SingleGrant>({ sequence: uint64({ min: 1 }), item: grantItem }), {
          min: 1,
          max: SINGLE_GRANTS_MAX,
        }),
        onlyUnowned: boolOrTrue,
        handOver: bool,
        reason,
      },
      misplacedSequence,
    ),
    answer: message({
      header,
      results: list(
        message<SingleGrantResult>({
          outcome: present(grantOutcome),
          error: present(streamedRefusalOr("UNCERTAIN")),
          replayedRevision: optional(uint64()),
        }),
      ),
    }),
  },
);

/** What Ownership.Grant would have answered; undefined: the caller must ask it. */
export function toGrantAnswer(
  shared: Header,
  { error, outcome, replayedRevision: revision }: SingleGrantResult,
): Result<GrantAnswer, Refusal> | undefined {
  if (outcome === undefined) return error && failed(error);
  const replayed = revision !== undefined;
  return ok({ header: replayed ? { ...shared, revision } : shared, outcomes: [outcome], replayed });
}

function misplacedSequence({ acknowledgedBelow, grants }: GrantEachRequest): Flaw | undefined {
  let least = acknowledgedBelow;
  for (const [at, { sequence }] of grants.entries()) {
    if (sequence < least)
      return new Flaw(`is ${sequence}, must be at least ${least}`, `grants[${at}].sequence`);
    least = sequence + 1;
  }
  return undefined;
}

function asGrantCalls(
  request: GrantEachRequest,
  answer: Result<GrantEachAnswer, Refusal>,
): CallPart[] {
  const { acknowledgedBelow, clientId, group, handOver, onlyUnowned, seenRevision } = request;
  const calls: CallPart[] = [];
  for (const [at, { item, sequence }] of request.grants.entries()) {
    const own = answer.ok
      ? toGrantAnswer(answer.value.header, answer.value.results[at] ?? {})
      : answer;
    const alone: ReceivedGrant = {
      requestId: { clientId, sequence, seenRevision, acknowledgedBelow },
      group,
      items: [item],
      onlyUnowned,
      handOver,
      nowWhy: undefined,
      reOnboard: false,
      reason: request.reason,
    };
    if (own !== undefined) calls.push({ path: grant.path, request: alone, answer: own });
  }
  return calls;
}
