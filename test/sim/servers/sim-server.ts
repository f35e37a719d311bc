/**
 * One simulated server: what outlives its processes, and the present one. What it does is in
 * servers.ts.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import type { ServerCore } from "../../../src/directory/server/process/server-core.ts";
import type { ServingProcess } from "../../kit/faults/faulty-channels.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { VirtualDisk } from "../../kit/virtual/virtual-disk.ts";
import { VirtualFiles } from "../../kit/virtual/virtual-files.ts";
import type { ApplyLine } from "../runner/apply-line.ts";
import type { Shape } from "../shape.ts";
import { StoreModel } from "./store-model.ts";

/** Where a process can be made to die, in the middle of whatever it does. */
export const CRASH_POINTS = ["sends", "submits", "hearsDurable", "applies", "leads"] as const;
export type CrashPoint = (typeof CRASH_POINTS)[number];

export type SnapshotOrigin = "taken" | "fetched";

interface ServerProcess extends ServingProcess {
  /** undefined: it takes no part, for good, and its services say so. */
  readonly core: ServerCore | undefined;
  readonly applyLine?: ApplyLine;
}

/** What can befall a store. An image that it is put back to is one of an earlier time. */
export const STORE_FAULTS = ["lost", "logEmptied", "logRolledBack", "rolledBack"] as const;
export type StoreFault = (typeof STORE_FAULTS)[number];

export interface SimServer {
  readonly id: ServerId;
  readonly address: string;
  /** The servers that its configuration lists beside it, if it joins a cluster that exists. */
  readonly joins: readonly ServerId[] | undefined;
  /** What LevelDB writes to, and the files beside it. */
  readonly disk: VirtualDisk;
  readonly files: VirtualFiles;
  readonly model: StoreModel;
  /** Of its clock, in each of its processes. */
  rate: number;
  /** Of the present process; killed when there is none. */
  clock: ProcessClock;
  /** undefined while it is down or opening its store. */
  process: ServerProcess | undefined;
  /** Dies at the so-manieth passing of a point. */
  crashAt: { readonly point: CrashPoint; left: number } | undefined;
  /** What it applies next counts as so much work that a checkpoint is due. */
  hasCostlyEntry: boolean;
  isCreated: boolean;
  /** Every other server has remembered its store; of one that joins, some other has. */
  isAdmitted: boolean;
  /** What has befallen its store, whether it matters or not: it owes nobody to work any more. */
  hitBy: StoreFault | undefined;
  /** That has not been noticed by any open yet. */
  isStoreChanged: boolean;
  /** It can never be started again. */
  isOut: boolean;
  /** Of those only; undefined: of whoever can be reached. */
  meetsOnly: Set<ServerId> | undefined;
  /** Of its processes. */
  starts: number;
}

export interface NewSimServerOptions {
  readonly seed: number;
  readonly shape: Shape;
  readonly world: VirtualClock;
  readonly rate: number;
  readonly joins: readonly ServerId[] | undefined;
  /** The disk has lost these entries by a truncation in a term. */
  readonly onCut: (group: GroupId, entries: readonly Entry[], byTerm: number) => void;
}

/** One that was never started. */
export function newSimServer(
  id: ServerId,
  { seed, shape, world, rate, joins, onCut }: NewSimServerOptions,
): SimServer {
  const prng = Prng.fromSeed(seed * 11 + id);
  const clock = new ProcessClock(world, {});
  clock.kill();
  return {
    id,
    address: `server-${id}:1`,
    joins,
    disk: new VirtualDisk({ world, prng, quality: shape.disk }),
    files: new VirtualFiles({ world, prng: prng.clone(), syncMsMax: shape.disk.syncMsMax }),
    model: new StoreModel(onCut),
    rate,
    clock,
    process: undefined,
    crashAt: undefined,
    hasCostlyEntry: false,
    isCreated: false,
    isAdmitted: false,
    hitBy: undefined,
    isStoreChanged: false,
    isOut: false,
    meetsOnly: undefined,
    starts: 0,
  };
}

/** Of its present process alone. */
export function bootNonceOf({ id, starts }: SimServer): string {
  return `process ${starts} of server ${id}`;
}

/** The present process's replica of a group; undefined: it has none that takes part. */
export function replicaIn({ process }: SimServer, group: GroupId) {
  const groups = process?.core?.groups;
  return group === ROOT_GROUP ? groups?.root.replica : groups?.shards.get(group)?.access.replica;
}
