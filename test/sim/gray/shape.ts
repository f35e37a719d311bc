/** The world of the gray-failure simulation: every setting is the product's default. */

import { HISTORY } from "../../../src/directory/fanout/history.ts";
import { DRAIN_MS } from "../../../src/library/fence/seat.ts";
import { CONFIG_DEFAULTS } from "../../../src/directory/server/config/schema.ts";
import { RAFT_BOUNDS } from "../../../src/directory/server/groups/groups.ts";
import { PERFECT_CHANNELS } from "../../kit/faults/faulty-channels.ts";
import { PERFECT_LINKS } from "../../kit/faults/faulty-network.ts";
import type { Shape } from "../shape.ts";

export const LEASE_MS = 10_000;

/** Nothing is slow or lossy in it, and it has no faults of its own. */
export function defaultShape(servers: number): Shape {
  return {
    mode: "liveness",
    servers,
    nodes: 4,
    ownersAreBound: true,
    rates: [1],
    tickMs: CONFIG_DEFAULTS.raft.tickMs,
    raftBounds: RAFT_BOUNDS,
    storage: CONFIG_DEFAULTS.storage,
    snapshots: { chunkBytes: 262_144, delayMsMax: 1, breaks: 0 },
    history: HISTORY,
    watchFrameBytesMax: 524_288,
    disk: { syncMsMax: 2, segmentBatchesMax: 1_000, flushMsMax: 100 },
    peers: PERFECT_LINKS,
    channels: PERFECT_CHANNELS,
    leaseDurationsMs: [LEASE_MS],
    epochWriteMsMax: 2,
    drainMs: DRAIN_MS,
    faults: [],
    faultEveryMs: 0,
    faultLastsMs: 0,
    startsInTrouble: false,
    operateEveryMs: 0,
    readEveryMs: 0,
    requestEveryMs: 0,
    membersEveryMs: 0,
    farewellMs: 600_000,
    jointTrouble: 0,
    snapshotTrouble: 0,
    dueTrouble: 0,
    replayMs: 0,
    checkpoints: { pieceBytes: 32_768, pieceMs: 0 },
    leaseReads: "none",
  };
}
