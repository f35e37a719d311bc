/**
 * What the mover needs from its environment. It opens no socket or file and reads no clock itself,
 * so tests run it in virtual time.
 */

import { isError } from "../../common/base/result.ts";
import type { Client } from "../client/client.ts";
import { CoordinationError } from "../client/errors.ts";
import type { Clock, Timers } from "../client/ports.ts";
import type { NodeLineage } from "../fence/lineage/node-lineage.ts";
import type { EpochMemory } from "../fence/epochs/epochs.ts";
import type { Owner } from "../../common/wire/api.ts";
import type { Holdings } from "./holdings/holdings.ts";
import type { MoverLimits } from "./limits.ts";
import type { Frame } from "./messages.ts";
import type { KeyRange, RangeMover, SelfReplicatingStore } from "./range-mover.ts";
import type { Delays } from "./slow/delays.ts";
import type { Tail } from "./store/tail.ts";
import type { Trails } from "./store/trail.ts";

export interface Peer {
  readonly nodeId: string;
  readonly address: string;
  /** The frame belongs to a bulk copy, which must not hold up the frames of live writes. */
  readonly isBulk?: boolean | undefined;
  /** Of a caller that is no node: the pass that the cluster has given it for this one. */
  readonly pass?: string | undefined;
}

/** One node's endpoint for transfers. Frames may be lost, delayed, repeated or damaged. */
export interface TransferEndpoint {
  /** Where other nodes reach it. */
  readonly address: string;
  /** The connections that it has admitted without TLS. Absent if it has no certificate. */
  readonly plain?: Readonly<Record<"open" | "total", number>> | undefined;
  /** Rejects if the frame cannot be delivered, and may never settle if the reply is lost. */
  send(peer: Peer, frame: Frame, timeoutMs: number): Promise<Frame>;
  close(): Promise<void>;
}

/** Never rejects. `callerId` is the node that the transport has authenticated, if it does that. */
export type ServeTransfer = (frame: Frame, callerId: string | undefined) => Promise<Frame>;

/** Rejects unless the pass is valid at this node. */
export type CheckPass = (pass: string) => Promise<unknown>;

/**
 * Others dial `address`, in which port 0 stands for the port of `bound`, or else a free one. A
 * caller that is no node is served under the id "", and only after `checkPass`.
 */
export type OpenTransfer = (
  address: string,
  serve: ServeTransfer,
  bound?: string,
  checkPass?: CheckPass,
) => Promise<TransferEndpoint>;

export interface MoverContext {
  readonly client: Client;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly store: RangeMover | SelfReplicatingStore;
  readonly holdings: Holdings;
  readonly epochs: EpochMemory;
  readonly lineage?:
    | Pick<NodeLineage, "beforeLocalData" | "history" | "retryNote" | "mayNeedRecord" | "onCopying">
    | undefined;
  /** undefined: the store replicates by itself. */
  readonly tail: Tail | undefined;
  readonly trails: Trails;
  readonly delays: Delays;
  readonly limits: MoverLimits;
  readonly owner: Owner;
  readonly endpoint: TransferEndpoint;
  /** How long writes wait for a copy that does not answer, before it is removed. */
  readonly copyTimeoutMs: number;
  readonly stopped: AbortSignal;
  /** Whether a handler is still running for a key of the range, so that it may yet write. */
  readonly isBusy: (range: KeyRange) => boolean;
  /** Has the application finish with a range. False: it is put off. `signal` calls it off. */
  readonly vacate: (rangeId: string, cause: string, signal: AbortSignal) => Promise<boolean>;
  readonly warn: (error: unknown) => void;
}

export function messageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown);
}

/** For calls to the directory that are simply made again. Anything else is a bug. */
export function ignoreRefusal(error: unknown): undefined {
  if (error instanceof CoordinationError) return undefined;
  throw error;
}

/** A node has rejected a new copy for lack of disk space, so trying again is useless. */
export class NoRoom extends Error {
  override readonly name = "NoRoom";
}
