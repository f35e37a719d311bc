/**
 * What a metadata shard answers. Refusals are answers like others: replicated, deterministic, and
 * kept for the request id of the client that got them (law 5).
 */

import type { DigestMarkTypes } from "../common/digest-mark.ts";
import type { Done } from "../common/feature.ts";
import type { OnceAnswer } from "../common/requests/answer-once.ts";
import type { ShardFeatures } from "./commands.ts";
import type { RangeRecord } from "./types.ts";

declare module "./commands.ts" {
  interface ShardFeatures {
    common: { command: never; result: Done | Refused };
    digestMark: DigestMarkTypes;
  }
}

export type ShardResult = ShardFeatures[keyof ShardFeatures]["result"];
export type ShardAnswer = OnceAnswer<ShardResult>;

export const REFUSAL_REASONS = [
  "requestIdReused",
  "requestIdExpired",
  "seenRevisionAhead",
  "keyspaceNotFound",
  "rangeNotFound",
  "invalidSplitKeys",
  "alreadyGranted",
  "noSession",
  "sessionLive",
  "staleIncarnation",
  "staleEpoch",
  "epochAhead",
  "staleDescriptor",
  "leaseHeld",
  "successorRecorded",
  "noSuccessor",
  "repeatedRange",
  "importIncomplete",
  "importOutOfOrder",
  "importInvalid",
  "notOwner",
  "sessionClosed",
  "requestMemoryFull",
  "untrusted",
  "splitKeyAtBound",
  "splitKeyOutside",
  "notNeighbours",
  "ownersDiffer",
  "notAccepted",
  "registrationOutdated",
  "nodeAlive",
  "dataWaits",
  "keyspaceClosed",
  "oldLeasesRun",
  "epochsAwaited",
  "generationUsed",
  "moveNotFound",
  "moveUnderWay",
  "moveCutOver",
  "rangeUnowned",
  "alreadyThere",
  "noCopy",
  "noMover",
  "copyDeleting",
  "sameZone",
  "tooManyMoves",
  "notInSync",
  "copiesDiffer",
  "shardSplitting",
  "splitOutdated",
  "keyInsideRange",
  "spanTooLarge",
  "spanHasMove",
  "keyspaceSplit",
  "oldNode",
  "packConflict",
  "sessionHoldsLease",
  "stateLost",
] as const;

export type RefusalReason = (typeof REFUSAL_REASONS)[number];

/** Nothing was changed by the command (what was due has ended all the same). */
export interface Refused {
  readonly kind: "refused";
  readonly reason: RefusalReason;
  /** What it is about: a range id, a node id, an import id, a keyspace id as text. */
  readonly subject: string;
  /** Position in the request's list, where there is one. */
  readonly item: number | undefined;
  /** The range as it stands, where the refusal is about one. */
  readonly range: RangeRecord | undefined;
  /** How long the obstacle lasts at most, in ms of log time, where that is known. */
  readonly waitMs: number | undefined;
}

/** A refusal with only what matters filled in. */
export function refused(
  reason: RefusalReason,
  subject: string,
  details: Partial<Pick<Refused, "item" | "range" | "waitMs">> = {},
): Refused {
  const { item, range, waitMs } = details;
  return { kind: "refused", reason, subject, item, range, waitMs };
}
