/**
 * What one seed does: its sizes, its speeds and its subset of the faults, drawn anew for each, so
 * that every seed leaves some faults out and presses others (swarm testing), and sizes are often
 * far smaller than anybody would choose.
 */

import { CLOCK_RATE_ERROR } from "../../src/common/base/time/lease-timing.ts";
import type { Prng } from "../../src/common/base/prng.ts";
import type { ServerConfig } from "../../src/directory/server/config/schema.ts";
import type { HistoryBounds } from "../../src/directory/fanout/history.ts";
import type { RaftBounds } from "../../src/directory/server/groups/groups.ts";
import type { ChannelQuality } from "../kit/faults/faulty-channels.ts";
import type { LinkQuality } from "../kit/faults/faulty-network.ts";
import type { SnapshotQuality } from "../kit/faults/faulty-snapshots.ts";
import type { DiskQuality } from "../kit/virtual/virtual-disk.ts";

export const MODES = ["safety", "liveness"] as const;
/**
 * safety: faults everywhere for a while, then everything heals. liveness: then a quorum heals and
 * the rest stays broken for good, each in its way; faults that end hide livelocks.
 */
export type Mode = (typeof MODES)[number];

/** within: of the bound that leases rely on, as on most machines. beyond: then fencing must do. */
export const CLOCKS = ["within", "beyond"] as const;
export type Clocks = (typeof CLOCKS)[number];

/** What is not left to the seed. */
export interface Chosen {
  readonly mode?: Mode | undefined;
  readonly clocks?: Clocks | undefined;
  /** Of the seed's troubles (troubles.ts) only these happen. */
  readonly keep?: readonly string[] | undefined;
  readonly heartbeats?: boolean;
}

export const FAULTS = [
  "peerCutOneWay",
  "peerIsolation",
  "peerPartition",
  "oldMessages",
  "linkRefused",
  "linkSilent",
  "allLinksSilent",
  "serverKill",
  "serverKillAtPoint",
  "crashLoop",
  "powerCut",
  "clusterPowerCut",
  "serverPause",
  "serverStop",
  "applyStall",
  "leaderTransfer",
  "slowDisk",
  "appendError",
  "syncError",
  "hungDisk",
  "storeFault",
  "ownerPause",
  "ownerCrash",
  "successorCrash",
  "ownerReplacement",
  "ownerClose",
  "ownerRelease",
  "ownerCopy",
  "clientPause",
  "storeCrash",
] as const;
/** What leases alone can't stand, and fencing must: only where owners are not bound. */
export const UNBOUND_FAULTS = ["suspension", "rateChange", "clockJump"] as const;

/** Heartbeat reports with room for one range, for a few, or for all. */
export const PART_BYTES = [100, 250, 600, undefined];

const BUSY_SHARE = 0.3;
const ABSENT_SHARE = 0.15;
const STALL_SHARE = 0.2;
const PLACEMENT_SHARE = 0.35;

export type FaultName = (typeof FAULTS)[number] | (typeof UNBOUND_FAULTS)[number];

export interface Shape {
  readonly mode: Mode;
  readonly servers: number;
  readonly nodes: number;
  /**
   * Clocks keep within rho, no machine is suspended, and one that is copied goes on until the
   * group has told the two apart: then leases alone must exclude.
   */
  readonly ownersAreBound: boolean;
  /** Of each process, drawn from these. */
  readonly rates: readonly number[];
  readonly tickMs: number;
  readonly raftBounds: RaftBounds;
  readonly storage: ServerConfig["storage"];
  readonly snapshots: SnapshotQuality;
  readonly history: HistoryBounds;
  readonly watchFrameBytesMax: number;
  readonly disk: DiskQuality;
  readonly peers: LinkQuality;
  readonly channels: ChannelQuality;
  readonly leaseDurationsMs: readonly number[];
  readonly epochWriteMsMax: number;
  /** How long an owner lets its work end when a range is handed over. */
  readonly drainMs: number;
  readonly faults: readonly FaultName[];
  /** Once, shortly before faults end. */
  readonly lastFault?: FaultName | undefined;
  /** One owner stands still for so long that its session ends, which other faults seldom do. */
  readonly absentOwner?: boolean;
  /** All owners fall silent together, so that the leader holds log time (law 59). */
  readonly fleetStall?: boolean;
  /** Beside the manual keyspaces there are some that the cluster places (placement-run.ts). */
  readonly placement?: boolean;
  /** Set if Heartbeat nodes run beside the library's. */
  readonly heartbeats?: { readonly partBytes: number | undefined };
  readonly faultEveryMs: number;
  readonly faultLastsMs: number;
  /** Faults begin with the cluster, not after it has come up. */
  readonly startsInTrouble: boolean;
  readonly operateEveryMs: number;
  readonly readEveryMs: number;
  readonly requestEveryMs: number;
  /** How often the members change, about; 0: never. */
  readonly membersEveryMs: number;
  /** How long a removed server is still talked to, to be told so. */
  readonly farewellMs: number;
  /** The chance that a leader is cut off, or dies, when it has begun to change the voters. */
  readonly jointTrouble: number;
  /** The chance that a server dies while it installs a snapshot; less so, while it takes one. */
  readonly snapshotTrouble: number;
  /** The chance that a leader is cut off when it is about to end a lease. */
  readonly dueTrouble: number;
  /** After a restart nothing is applied for so long: other groups replay their logs. */
  readonly replayMs: number;
  /** Small and slow pieces stand for a large state: entries are applied while it is written. */
  readonly checkpoints: { readonly pieceBytes: number; readonly pieceMs: number };
  /** Which servers have lease reads on, by their ids. None where clocks break their bound. */
  readonly leaseReads: "none" | "odd" | "all";
}

export function drawShape(prng: Prng, chosen: Chosen = {}): Shape {
  const shape = drawFreely(prng, chosen);
  const chosenShape = prng.chance(BUSY_SHARE) ? madeBusy(prng, shape) : shape;
  const absentOwner = prng.chance(ABSENT_SHARE);
  if (chosen.heartbeats === true)
    return { ...chosenShape, absentOwner, heartbeats: { partBytes: prng.pick(PART_BYTES) } };
  const placement = prng.chance(PLACEMENT_SHARE);
  return { ...chosenShape, absentOwner, placement, fleetStall: prng.chance(STALL_SHARE) };
}

function drawFreely(prng: Prng, { clocks, mode }: Chosen): Shape {
  const drawn = prng.chance(0.8) ? "within" : "beyond";
  const ownersAreBound = (clocks ?? drawn) === "within";
  const possible = ownersAreBound ? FAULTS : [...FAULTS, ...UNBOUND_FAULTS];
  const share = prng.pick([0.15, 0.4, 0.7]);
  const faults = possible.filter(() => prng.chance(share));
  const rho = CLOCK_RATE_ERROR;
  return {
    mode: mode ?? prng.pick(MODES),
    servers: prng.chance(0.15) ? 5 : 3,
    nodes: prng.pick([3, 4]),
    ownersAreBound,
    rates: ownersAreBound
      ? prng.pick([[1], [1 - rho, 1 + rho], [1 - rho, 1 - rho / 2, 1, 1 + rho / 2, 1 + rho]])
      : prng.pick([[1], [0.9, 1.1], [0.5, 1, 2]]),
    tickMs: prng.pick([50, 100, 100]),
    raftBounds: {
      appendBytesMax: prng.pick([1, 200, 2_000, 262_144]),
      inflightMessagesMax: prng.pick([1, 2, 8, 64]),
      uncommittedBytesMax: prng.pick([600, 5_000, 1_000_000]),
      uncommittedEntriesMax: prng.pick([3, 100, 50_000]),
      promotionLagBytesMax: prng.pick([100, 5_000, 1_000_000]),
      pendingReadsMax: prng.pick([2, 20, 20_000]),
      logHeldBytesMax: prng.pick([2_000, 10_000, 128_000_000]),
    },
    storage: {
      checkpointBytesMin: prng.pick([200, 200, 2_000, 20_000, 32_000_000]),
      logTrailingBytes: prng.pick([0, 0, 500, 2_000]),
      snapshotBytesPerSecond: 32_000_000,
    },
    snapshots: {
      chunkBytes: prng.pick([100, 2_000, 262_144]),
      delayMsMax: prng.pick([0.5, 5, 50]),
      breaks: prng.pick([0, 0.02, 0.3]),
    },
    history: drawHistory(prng),
    disk: {
      syncMsMax: prng.pick([0.2, 2, 2, 20]),
      segmentBatchesMax: prng.pick([1, 5, 50, 1_000]),
      flushMsMax: prng.pick([1, 100, 3_000]),
    },
    peers: {
      delayMsMax: prng.pick([0.5, 2, 20, 100]),
      loss: prng.pick([0, 0, 0.02, 0.15]),
      duplication: prng.pick([0, 0, 0.02, 0.2]),
      reordering: prng.pick([0, 0, 0.02, 0.3]),
    },
    channels: {
      delayMsMax: prng.pick([1, 10, 100, 600]),
      loss: prng.pick([0, 0.02, 0.2]),
      answerLoss: prng.pick([0, 0.02, 0.2]),
      duplication: prng.pick([0, 0.05, 0.3]),
    },
    leaseDurationsMs: prng.pick([[1_500], [3_000], [6_000], [2_000, 5_000]]),
    epochWriteMsMax: prng.pick([1, 20, 300]),
    drainMs: prng.pick([100, 500, 2_000]),
    faults: faults.length === 0 ? [prng.pick(possible)] : faults,
    faultEveryMs: prng.pick([250, 600, 1_500]),
    faultLastsMs: prng.pick([100, 300, 1_500, 5_000]),
    startsInTrouble: prng.chance(0.3),
    operateEveryMs: prng.pick([200, 500, 1_000]),
    readEveryMs: prng.pick([150, 400, 1_000]),
    requestEveryMs: prng.pick([60, 150, 300]),
    membersEveryMs: prng.pick([0, 0, 0, 100, 500, 1_500]),
    farewellMs: prng.pick([300, 5_000, 600_000]),
    jointTrouble: prng.pick([0, 0.5, 1]),
    snapshotTrouble: prng.pick([0, 0.5, 0.8]),
    dueTrouble: prng.pick([0, 0.3, 0.7]),
    replayMs: prng.pick([0, 500, 1_000]),
    checkpoints: prng.pick([
      { pieceBytes: 200, pieceMs: 1 },
      { pieceBytes: 200, pieceMs: 5 },
      { pieceBytes: 32_768, pieceMs: 0 },
    ]),
    watchFrameBytesMax: prng.pick([500, 3_000, 524_288]),
    leaseReads: ownersAreBound ? prng.pick(["none", "none", "none", "odd", "all", "all"]) : "none",
  };
}

/**
 * Under many faults little is granted before they end. Here links are sound and faults are few, so
 * that they meet leases, successors and watches, while logs and histories are cut all the time.
 */
function madeBusy(prng: Prng, shape: Shape): Shape {
  return {
    ...shape,
    storage: { ...shape.storage, checkpointBytesMin: 200, logTrailingBytes: 0 },
    history: { changesMax: 4, revisionsMax: 4 },
    peers: { ...shape.peers, delayMsMax: 2, loss: 0 },
    channels: { ...shape.channels, delayMsMax: 10, loss: 0, answerLoss: 0 },
    faults: [prng.pick(shape.faults), "applyStall", "successorCrash"],
    lastFault: "storeFault",
    faultEveryMs: 1_500,
    faultLastsMs: 1_500,
    startsInTrouble: false,
    operateEveryMs: 200,
  };
}

function drawHistory(prng: Prng): HistoryBounds {
  const most = prng.pick([4, 50, 100_000]);
  return { changesMax: most, revisionsMax: most };
}
