/**
 * The records of moves and range replicas, with their stored forms. All are immutable.
 */

import type { Epoch, Incarnation, Revision } from "../../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";

/** The steps of law 25, in order. A move ends with one of the last three. */
export const MOVE_STEPS = [
  "prepare",
  "copy",
  "catchUp",
  "handOver",
  "cutover",
  "settle",
  "cleanup",
  "done",
  "aborted",
  "reversed",
] as const;
export type MoveStep = (typeof MOVE_STEPS)[number];

export const MOVE_CAUSES = ["operator", "reverse", "drain", "rules", "balance", "repair"] as const;
export type MoveCause = (typeof MOVE_CAUSES)[number];

export const MOVE_LIMITS = {
  /** Moves before their cutover, in the shard and with one node as sender or as receiver. */
  cluster: 64,
  node: 8,
  /** The part of each limit that only the repair of a lost copy may use. */
  clusterReserved: 16,
  nodeReserved: 2,
  /** Moves that copy empty ranges, which count against none of these limits. */
  empty: 1_000,
  /** A step that makes no progress for this long is aborted. */
  stallMs: 30_000,
  /** How long a move stays listed as unfinished while its destination has not accepted. */
  cutoverMs: 600_000,
  /** The same while its source has not deleted its copy. */
  cleanupMs: 60_000,
  finishedKept: 256,
  /** Deletions that one node has been ordered and has not reported. */
  deletionsPerNode: 100,
  /** Purges that wait for one node. Beyond that the oldest is forgotten, and its data stays. */
  purgesPerNode: 1_000,
  /** How long a copy counts as stalled after a failure that could not remove it. */
  stalledCopyMs: 5_000,
} as const;

export interface DataPosition {
  readonly epoch: Epoch;
  readonly offset: number;
}

export interface CopyProgress {
  readonly totalBytes: number;
  readonly copiedBytes: number;
  readonly changedBytes: number;
  readonly appliedBytes: number;
}

export interface MoveOptions {
  /** 0: no limit. */
  readonly maxBytesPerSecond: number;
  readonly settleMs: number;
  readonly timeoutMs: number;
  readonly allowSameZone: boolean;
}

export const DEFAULT_MOVE_OPTIONS: MoveOptions = {
  maxBytesPerSecond: 0,
  settleMs: 10_000,
  timeoutMs: 86_400_000,
  allowSameZone: false,
};

/** All times are log times. */
export interface MoveRecord extends Span {
  /**
   * The id of the copy that the move builds. It is unique in the shard, except that the copies of
   * empty ranges which one entry starts share it.
   */
  readonly moveId: Revision;
  readonly rangeId: string;
  readonly keyspaceId: number;
  /** The owner when the move started, and its epoch. The owner sends every copy. */
  readonly senderId: string;
  readonly epoch: Epoch;
  /** The sender, if the ownership moves; another node, if its replica does; undefined: neither. */
  readonly fromNodeId: string | undefined;
  readonly toNodeId: string;
  readonly cause: MoveCause;
  readonly options: MoveOptions;
  readonly step: MoveStep;
  /** Why it ended as it did. Empty while it runs, and when it is done without a remark. */
  readonly reason: string;
  readonly startedMs: number;
  /** The deadline of the step, or the time at which the move ended. */
  readonly untilMs: number;
  readonly copyStartedMs: number | undefined;
  readonly catchUpStartedMs: number | undefined;
  readonly reportedMs: number;
  readonly progress: CopyProgress;
  /** The smallest backlog reported while catching up. */
  readonly lowestBacklogBytes: number | undefined;
  readonly snapshotPosition: DataPosition | undefined;
  readonly fencePosition: DataPosition | undefined;
}

/** What a mover says about itself. From cluster version 4. */
export interface MoverStatus {
  /**
   * 0: it copies with its store's own tool. 1: a node before 0.3.0. undefined: it has not checked
   * in since cluster version 4.
   */
  readonly protocol?: number | undefined;
  readonly storeError?: string | undefined;
  /** The nodes that its links do not reach. */
  readonly unreachable?: readonly string[] | undefined;
  /** The nodes that it was asked to try, and reaches. */
  readonly reached?: readonly string[] | undefined;
}

/** A storage node's process that can send and receive copies. */
export interface Mover extends MoverStatus {
  readonly incarnation: Incarnation;
  readonly dataUuid: string;
  readonly address: string;
  /** Empty: none was stated, and the zone rule does not apply. */
  readonly zone: string;
}

/** A keyspace's minimum of in-sync copies, and the shard's revision that set it. */
export interface Minimum {
  readonly count: number;
  readonly revision: Revision;
}

/** An in-sync copy that its owner would have given up, but for the keyspace's minimum. */
export interface Stall {
  readonly nodeId: string;
  readonly untilMs: number;
}

/** The last three need cluster version 4. */
export const FINDING_KINDS = [
  "dataWithoutRight",
  "rightWithoutData",
  "epochDiffers",
  "dataDiffers",
  "dataUnchecked",
  "keptCopy",
] as const;

export interface Finding extends Span {
  readonly kind: (typeof FINDING_KINDS)[number];
  readonly keyspace: string;
  readonly rangeId: string | undefined;
  readonly mapEpoch: Epoch;
  readonly nodeEpoch: Epoch;
}

/** One node's part in the latest comparison of the map with the data. */
export interface NodeCheck {
  readonly checkId: Revision;
  /** undefined: the node has not reported yet. */
  readonly findingCount: number | undefined;
  readonly findings: readonly Finding[];
}

/** What one node has reported about the data on `nodeId`. */
export interface DataFindings {
  readonly nodeId: string;
  readonly findingCount: number;
  readonly findings: readonly Finding[];
}

/** What cluster version 4 adds to a {@link NodeCheck}. */
export interface DataCheck {
  readonly checksData: boolean;
  readonly found: readonly DataFindings[];
}

export function isBeforeCutover({ step }: MoveRecord): boolean {
  return MOVE_STEPS.indexOf(step) < MOVE_STEPS.indexOf("cutover");
}

export function isFinished({ step }: MoveRecord): boolean {
  return MOVE_STEPS.indexOf(step) >= MOVE_STEPS.indexOf("done");
}

export function movesOwner({ fromNodeId, senderId }: MoveRecord): boolean {
  return fromNodeId === senderId;
}

export function backlogOf({ appliedBytes, changedBytes }: CopyProgress): number {
  return Math.max(0, changedBytes - appliedBytes);
}

/** Completes "the move waits for ...". Empty once it has ended. */
export function waitingFor(move: MoveRecord): string {
  const { fromNodeId, progress, senderId, toNodeId } = move;
  if (isFinished(move)) return "";
  const waits: Readonly<Record<string, string>> = {
    prepare: `${senderId} to start sending a snapshot to ${toNodeId}`,
    copy: `${toNodeId} to store the snapshot from ${senderId}`,
    catchUp: `${toNodeId} to apply ${backlogOf(progress)} bytes of changes from ${senderId}`,
    handOver: `${senderId} to drain, and ${toNodeId} to confirm that it has every write`,
    cutover: `${toNodeId} to accept the range`,
    settle: `the settling time to end, during which ${fromNodeId} keeps its copy`,
    cleanup: `${fromNodeId} to delete its copy, which it does once the range has all its copies`,
  };
  return waits[move.step] ?? "";
}

/** In bytes per second, each averaged over its own step. 0: not measured yet. */
export function ratesOf(move: MoveRecord): Record<"copyRate" | "changeRate" | "applyRate", number> {
  const { catchUpStartedMs, copyStartedMs, progress, reportedMs } = move;
  const rate = (bytes: number, fromMs: number | undefined, toMs: number): number =>
    fromMs === undefined || toMs <= fromMs
      ? 0
      : Math.min(Math.round((bytes * 1_000) / (toMs - fromMs)), Number.MAX_SAFE_INTEGER);
  return {
    copyRate: rate(progress.copiedBytes, copyStartedMs, catchUpStartedMs ?? reportedMs),
    changeRate: rate(progress.changedBytes, copyStartedMs, reportedMs),
    applyRate: rate(progress.appliedBytes, catchUpStartedMs, reportedMs),
  };
}

const revision = brandedUint<Revision>();
const epoch = brandedUint<Epoch>();
const span = { startKey: byteString, endKey: optional(byteString) };

export const positionCodec: Codec<DataPosition> = struct<DataPosition>({ epoch, offset: uint });

export const progressCodec: Codec<CopyProgress> = struct<CopyProgress>({
  totalBytes: uint,
  copiedBytes: uint,
  changedBytes: uint,
  appliedBytes: uint,
});

export const moveOptionsCodec: Codec<MoveOptions> = struct<MoveOptions>({
  maxBytesPerSecond: uint,
  settleMs: uint,
  timeoutMs: uint,
  allowSameZone: bool,
});

export const moveCodec: Codec<MoveRecord> = struct<MoveRecord>({
  moveId: revision,
  rangeId: text,
  keyspaceId: uint,
  ...span,
  senderId: text,
  epoch,
  fromNodeId: optional(text),
  toNodeId: text,
  cause: oneOf(MOVE_CAUSES),
  options: moveOptionsCodec,
  step: oneOf(MOVE_STEPS),
  reason: text,
  startedMs: uint,
  untilMs: uint,
  copyStartedMs: optional(uint),
  catchUpStartedMs: optional(uint),
  reportedMs: uint,
  progress: progressCodec,
  lowestBacklogBytes: optional(uint),
  snapshotPosition: optional(positionCodec),
  fencePosition: optional(positionCodec),
});

export const moverCodec: Codec<Mover> = struct<Omit<Mover, keyof MoverStatus>>({
  incarnation: brandedUint<Incarnation>(),
  dataUuid: text,
  address: text,
  zone: text,
});

export const findingCodec: Codec<Finding> = struct<Finding>({
  kind: oneOf(FINDING_KINDS),
  keyspace: text,
  rangeId: optional(text),
  ...span,
  mapEpoch: epoch,
  nodeEpoch: epoch,
});

export const nodeCheckCodec: Codec<NodeCheck> = struct<NodeCheck>({
  checkId: revision,
  findingCount: optional(uint),
  findings: list(findingCodec),
});

export const dataFindingsCodec: Codec<readonly DataFindings[]> = list(
  struct<DataFindings>({ nodeId: text, findingCount: uint, findings: list(findingCodec) }),
);

export const moverStatusCodec: Codec<MoverStatus> = struct<MoverStatus>({
  protocol: optional(uint),
  storeError: optional(text),
  unreachable: optional(list(text)),
  reached: optional(list(text)),
});

export const minimumCodec: Codec<Minimum> = struct<Minimum>({ count: uint, revision });

export const stallsCodec: Codec<readonly Stall[]> = list(
  struct<Stall>({ nodeId: text, untilMs: uint }),
);
