/**
 * The records of a node's data directory as text: their checksums, and the meta record. Released
 * versions refuse a record that they do not know, but ignore new fields of the meta record.
 */

import { crc32c } from "../../../common/base/crc32c.ts";
import type { Origins } from "../epochs/epoch-origins.ts";
import { jsonToLineage, type LineageRecord, lineageToJson } from "../lineage/lineage-record.ts";

export const FORMAT = 1;
const SCRATCH = Buffer.alloc(4 * 1024);

/** The ids of a node's stores. They differ while it runs on one that is not accepted. */
export interface StoreIds {
  readonly accepted: string;
  readonly last: string;
  /** The keyspaces of which other stores have received copies since the accepted one was used. */
  readonly refilled?: readonly string[] | undefined;
}

export interface Meta {
  readonly dataUuid: string;
  /** undefined: a release before 0.4.0 wrote the record. */
  readonly storeSerial: number | undefined;
  readonly storeIds?: StoreIds | undefined;
  readonly origins: Origins;
  /** Of the folder that last joined a cluster which was no trial. */
  readonly inode?: string | undefined;
  /** A release before 0.6.0 drops it when it writes the record. */
  readonly lineage?: LineageRecord | undefined;
}

export function metaToText(meta: Meta): string {
  const { dataUuid, inode, origins, storeIds, storeSerial = 0 } = meta;
  const lineage = meta.lineage && lineageToJson(meta.lineage);
  const more = origins.size > 0 && { origins: Object.fromEntries(origins) };
  return JSON.stringify({
    format: FORMAT,
    dataUuid,
    storeSerial,
    storeIds,
    inode,
    lineage,
    ...more,
  });
}

export function textToMeta(text: string): Meta | undefined {
  const meta: unknown = JSON.parse(text);
  if (typeof meta !== "object" || meta === null) return undefined;
  if (!("format" in meta && meta.format === FORMAT && "dataUuid" in meta)) return undefined;
  const { dataUuid } = meta;
  const storeSerial = "storeSerial" in meta ? Number(meta.storeSerial) : undefined;
  const storeIds = "storeIds" in meta ? (meta.storeIds as StoreIds) : undefined;
  const stored = "origins" in meta ? (meta.origins as Record<string, readonly string[]>) : {};
  const origins = new Map(Object.entries(stored));
  const inode = "inode" in meta ? String(meta.inode) : undefined;
  const lineage = "lineage" in meta ? jsonToLineage(meta.lineage) : undefined;
  return typeof dataUuid === "string"
    ? { dataUuid, storeSerial, storeIds, origins, inode, lineage }
    : undefined;
}

/** The value with a checksum over key and value in front. */
export function sealed(key: string, text: string): string {
  return `${checksum(key, text)} ${text}`;
}

export function unsealed(key: string, value: string): string | undefined {
  const text = value.slice(9);
  return value.startsWith(`${checksum(key, text)} `) ? text : undefined;
}

function checksum(key: string, text: string): string {
  const whole = `${key}\0${text}`;
  const fits = 3 * whole.length <= SCRATCH.length;
  const bytes = fits ? SCRATCH.subarray(0, SCRATCH.write(whole)) : Buffer.from(whole);
  return crc32c(bytes).toString(16).padStart(8, "0");
}
