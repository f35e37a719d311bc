/**
 * Disk space, as storage nodes and servers state it (law 52).
 */

export interface DiskSpace {
  readonly freeBytes: number;
  /** The disk is low while less than this is free. */
  readonly reserveBytes: number;
}

/** A copy that a node has had no room for. */
export interface RefusedCopy {
  readonly rangeId: string;
  /** The room that the node must have before it accepts the copy. */
  readonly neededBytes: number;
}

export interface NodeRoom extends DiskSpace {
  /** The largest new copy that the node would accept, besides those under way. */
  readonly roomBytes: number;
  /** The same for a range below `minInSync`, which may use half of the reserve. */
  readonly urgentRoomBytes: number;
  readonly refused: readonly RefusedCopy[];
  /** The size of all its copies. undefined: its store does not state sizes. */
  readonly dataBytes?: number | undefined;
}

/** A node lists at most this many refused copies, and keeps the largest. */
export const REFUSED_COPIES_MAX = 128;

export const MIB: number = 1024 * 1024;

/** A storage node's reserve is this share of its data. */
export const RESERVE_SHARE = 0.15;
/** However little data it has, a store needs room to flush and compact its write buffers. */
export const RESERVE_BYTES_MIN: number = 64 * MIB;

/** A refused range may shrink, so it is offered again after this time. */
export const REFUSAL_MS = 600_000;

export function reserveBytesOf(dataBytes: number): number {
  return Math.max(RESERVE_BYTES_MIN, Math.round(RESERVE_SHARE * dataBytes));
}

/** How much a store can take. What it takes is data too, and so raises the reserve. */
export function roomBytesOf(
  { dataBytes, freeBytes }: { readonly freeBytes: number; readonly dataBytes: number },
  isUrgent: boolean,
): number {
  const part = isUrgent ? 1 / 2 : 1;
  const share = part * RESERVE_SHARE;
  const aboveShare = (freeBytes - share * dataBytes) / (1 + share);
  const aboveMinimum = freeBytes - part * RESERVE_BYTES_MIN;
  return Math.max(0, Math.floor(Math.min(aboveShare, aboveMinimum)));
}

/** The most data that a storage node can hold while its reserve stays free. */
export function dataCapacityBytes(freeBytes: number, dataBytes: number): number {
  const bytes = freeBytes + dataBytes;
  return Math.max(0, Math.floor(Math.min(bytes / (1 + RESERVE_SHARE), bytes - RESERVE_BYTES_MIN)));
}

export function isDiskLow({ freeBytes, reserveBytes }: DiskSpace): boolean {
  return freeBytes < reserveBytes;
}

export function diskSpaceText({ freeBytes, reserveBytes }: DiskSpace): string {
  return `${bytesText(freeBytes)} free and a reserve of ${bytesText(reserveBytes)}`;
}

export function bytesText(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = units.findLastIndex((_, at) => at === 0 || bytes >= 1024 ** at);
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${units[power]}`;
}
