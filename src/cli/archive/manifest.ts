/**
 * The manifest of an export (docs/reference/recovery.md). It is written last, so a folder that has
 * one is complete. Its first line is a SHA-256 of the rest, which is JSON.
 */

import { createHash } from "node:crypto";
import {
  type Bytes,
  bytesToHex,
  compareBytes,
  hexToBytes,
  utf8ToBytes,
} from "../../common/base/bytes.ts";
import { compareEndKeys, isValidSpan, type Span } from "../../common/base/span.ts";
import type { FileFacts } from "./blocks.ts";
import { ArchiveError, damaged, type Folder } from "./ports.ts";

export const MANIFEST = "manifest";
const FORMAT = "cadastre-data";
/** Version 1 is that of release 0.4.0. A reader ignores fields that it does not know. */
const VERSION = 1;
/** Only for a keyspace with state, so that a reader that would ignore `hasState` refuses it. */
const STATE_VERSION = 2;
const BYTES_MAX = 256 * 1024 * 1024;
const PIECE_BYTES = 1024 * 1024;
const SUM_LINE_BYTES = 65;
const PART_FILE = /^part-\d{6,}\.data$/;

/** The entries of one range, or of what was left to export of it. */
export interface Part extends FileFacts {
  readonly file: string;
  readonly span: Span;
}

export interface Manifest {
  readonly clusterId: string;
  readonly keyspace: string;
  readonly kind: string;
  readonly hashFunction: string | undefined;
  /** The entries are the rows and alarms of a keyspace with state. Absent: false. */
  readonly hasState?: boolean | undefined;
  /** Every write that was acknowledged by then is in the export. */
  readonly startedAt: string;
  /** In key order. The keys between them had no entries. */
  readonly parts: readonly Part[];
}

export function partFile(ordinal: number): string {
  return `part-${String(ordinal).padStart(6, "0")}.data`;
}

export function totalOf(parts: readonly Part[], field: "entries" | "bytes"): number {
  return parts.reduce((sum, part) => sum + part[field], 0);
}

export async function writeManifest(folder: Folder, manifest: Manifest): Promise<void> {
  const parts = manifest.parts.map(({ span: { endKey, startKey }, ...facts }) => {
    return { ...facts, startKey: bytesToHex(startKey), endKey: endKey && bytesToHex(endKey) };
  });
  const version = manifest.hasState === true ? STATE_VERSION : VERSION;
  const document = { format: FORMAT, version, ...manifest, parts };
  const json = utf8ToBytes(`${JSON.stringify(document, undefined, 1)}\n`);
  if (SUM_LINE_BYTES + json.length > BYTES_MAX) {
    throw new ArchiveError("unsupported", "the manifest would exceed 256 MiB", "merge ranges");
  }
  await folder.write(MANIFEST, [utf8ToBytes(sumLine(json)), json]);
}

export async function readManifest(folder: Folder): Promise<Manifest> {
  const bytes = await readWhole(folder);
  const json = bytes.subarray(SUM_LINE_BYTES);
  if (bytes.toString("latin1", 0, SUM_LINE_BYTES) !== sumLine(json)) {
    throw damaged(folder, MANIFEST, "does not match its checksum");
  }
  const document = fieldsOf(parse(json.toString()));
  const { clusterId, format, hashFunction, keyspace, kind, startedAt, version } = document;
  if (format === FORMAT && typeof version === "number" && version > STATE_VERSION) {
    const message = `${folder.name} has an export of format ${version}`;
    throw new ArchiveError("unsupported", message, "use the release that wrote it, or a later one");
  }
  const parts = Array.isArray(document["parts"]) ? document["parts"].map(toPart) : [undefined];
  const state = document["hasState"] === true ? { hasState: true } : undefined;
  const texts = [clusterId, keyspace, kind, startedAt, hashFunction ?? ""];
  const isSound =
    format === FORMAT &&
    version === (state ? STATE_VERSION : VERSION) &&
    texts.every((one) => typeof one === "string") &&
    parts.every((part, at) => part !== undefined && (at === 0 || follows(parts[at - 1], part)));
  if (!isSound) throw damaged(folder, MANIFEST, "is not the manifest of an export");
  return { clusterId, keyspace, kind, hashFunction, ...state, startedAt, parts } as Manifest;
}

export function byStartKey(a: Part, b: Part): number {
  return compareBytes(a.span.startKey, b.span.startKey);
}

async function readWhole(folder: Folder): Promise<Buffer> {
  const pieces: Bytes[] = [];
  for (let offset = 0; offset <= BYTES_MAX; offset += PIECE_BYTES) {
    const piece = await folder.read(MANIFEST, offset, PIECE_BYTES);
    if (piece === undefined) {
      const message = `${folder.name} has no manifest, so it is not a complete export`;
      throw new ArchiveError("damaged", message, "check the path, or export again");
    }
    pieces.push(piece);
    if (piece.length < PIECE_BYTES) return Buffer.concat(pieces);
  }
  throw damaged(folder, MANIFEST, "is larger than 256 MiB");
}

function sumLine(json: Bytes): string {
  return `${createHash("sha256").update(json).digest("hex")}\n`;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

function toPart(value: unknown): Part | undefined {
  const { bytes, endKey: end, entries, file, sha256, startKey: start } = fieldsOf(value);
  const [startKey, endKey] = [start, end].map((hex) =>
    typeof hex === "string" ? hexToBytes(hex) : undefined,
  );
  if (startKey === undefined || (endKey === undefined && end !== undefined)) return undefined;
  const span = { startKey, endKey };
  const isSound =
    typeof file === "string" &&
    PART_FILE.test(file) &&
    typeof sha256 === "string" &&
    [bytes, entries].every((count) => Number.isSafeInteger(count) && (count as number) > 0) &&
    isValidSpan(span);
  return isSound ? ({ file, span, entries, bytes, sha256 } as Part) : undefined;
}

function follows(before: Part | undefined, part: Part): boolean {
  return compareEndKeys(before?.span.endKey, part.span.startKey) <= 0;
}
