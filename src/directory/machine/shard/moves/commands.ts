/**
 * The commands of moves and range replicas. feature.ts has their stored forms.
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { ExpectedRange, Owner, RangeEpoch } from "../types.ts";
import type {
  CopyProgress,
  DataFindings,
  DataPosition,
  MoveCause,
  MoveOptions,
  Mover,
  MoveRecord,
  MoverStatus,
  NodeCheck,
} from "./records.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    moves: {
      command:
        | StartMove
        | NoteEmpty
        | NoteOldCopies
        | CopyEmpty
        | AbortMove
        | ReportCopies
        | CleanUp
        | CheckIn
        | StartCheck
        | RecordFindings;
      result: MoveAnswered;
    };
  }
}

export interface StartMove extends ExpectedRange {
  readonly kind: "startMove";
  readonly toNodeId: string;
  /** The node whose copy moves; undefined: the owner. */
  readonly fromNodeId: string | undefined;
  /** The destination becomes one more replica, and no node gives anything up. */
  readonly addsCopy: boolean;
  readonly cause: MoveCause;
  readonly options: MoveOptions;
}

/** Replaces the list of ranges that the node owns, knows to be empty, and lacks copies of. */
export interface NoteEmpty extends Owner {
  readonly kind: "noteEmpty";
  readonly rangeIds: readonly string[];
}

/** Starts to add a copy of each of these ranges, whose owners have noted them as empty. */
export interface CopyEmpty {
  readonly kind: "copyEmpty";
  readonly toNodeId: string;
  readonly ranges: readonly ExpectedRange[];
}

export interface AbortMove {
  readonly kind: "abortMove";
  readonly moveId: Revision;
  /** Default: an operator asked for it. */
  readonly why?: string | undefined;
}

/** The last four need cluster version 4. */
export const COPY_EVENTS = [
  "copying",
  "catchingUp",
  "caughtUp",
  "confirmed",
  "failed",
  "withdrawn",
  "stepDown",
  "isolated",
  "waiting",
] as const;

export interface CopyReport extends RangeEpoch {
  readonly nodeId: string;
  readonly copyId: Revision;
  readonly event: (typeof COPY_EVENTS)[number];
  readonly position: DataPosition | undefined;
  readonly progress: CopyProgress | undefined;
  /** With "confirmed": the request that is answered, and the process that has everything. */
  readonly handOverRevision: Revision;
  readonly incarnation: Incarnation;
  readonly why: string;
}

export interface ReportCopies extends Owner {
  readonly kind: "reportCopies";
  readonly reports: readonly CopyReport[];
}

export interface CleanUp {
  readonly kind: "cleanUp";
  /** Each with the number of copies that its keyspace asks for. */
  readonly ranges: readonly { readonly rangeId: string; readonly copyCount: number }[];
}

export interface CheckIn {
  readonly kind: "checkIn";
  readonly nodeId: string;
  readonly mover: Mover;
  /** From cluster version 4. */
  readonly status?: MoverStatus | undefined;
  readonly deleted: readonly { readonly rangeId: string; readonly deletionId: Revision }[];
}

export interface StartCheck {
  readonly kind: "startCheck";
  /** From cluster version 4. */
  readonly checksData?: boolean | undefined;
}

export interface RecordFindings extends Owner {
  readonly kind: "recordFindings";
  readonly check: NodeCheck;
  /** From cluster version 4. */
  readonly found?: readonly DataFindings[] | undefined;
}

export interface MoveAnswered {
  readonly kind: "moveAnswered";
  readonly move: MoveRecord;
}

/** The complete copies that a node has found on an older image. From cluster version 8. */
export interface NoteOldCopies extends Owner {
  readonly kind: "noteOldCopies";
  readonly copies: readonly (Span & { readonly keyspaceId: number; readonly epoch: Epoch })[];
}
