/**
 * Ownership.GrantEach: independent grants of one range each, in one call (decision 0062).
 */

import type { Revision } from "../../base/brands.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import { described } from "../described.ts";
import type {
  GrantAnswer,
  GrantEachRequest,
  GrantOutcome,
  Header,
  ReceivedGrant,
} from "../generated/messages.ts";
import { Flaw, optional, present } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { uint64 } from "../protobuf/scalars.ts";
import { type CallPart, type Rpc, unary } from "../rpc.ts";
import { streamedRefusalOr } from "../status-details.ts";
import { header } from "./common.ts";
import { grant, grantOutcome } from "./grants.ts";
import type { Refusal } from "./records.ts";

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
    request: described({}, misplacedSequence),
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
