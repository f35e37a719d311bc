/**
 * The import of an export into a keyspace. The files have each key once, and an owner writes only
 * what is absent. So a batch or the whole import can be repeated, and no progress is kept anywhere.
 * The keyspace is marked meanwhile, so that no request or alarm sees a part of the export.
 */

import {
  type Bytes,
  bytesEqual,
  compareBytes,
  concatBytes,
  EMPTY_BYTES,
} from "../../common/base/bytes.ts";
import { spanContains, WHOLE_SPAN } from "../../common/base/span.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { CoordinationError } from "../../library/client/errors.ts";
import { sleep } from "../../library/client/wait.ts";
import { expectReply } from "../../library/replication/exchange.ts";
import { type Entry, entryBytes } from "../../library/replication/range-mover.ts";
import { readEntries } from "./blocks.ts";
import { type Manifest, type Part, readManifest, totalOf } from "./manifest.ts";
import { inLanes, notEmpty, Owners } from "./owners.ts";
import { type ArchiveContext, ArchiveError, checkRunning, damaged } from "./ports.ts";

const BATCH_BYTES = 1024 * 1024;
/** What an entry takes in a change log beside its key and value. */
const RECORD_BYTES = 512;
const COPIES_WAIT_MS = 30_000;
const COPIES_LOOK_MS = 200;

export interface ImportTerms {
  /** Differs from that of every other running export or import. */
  readonly id: string;
  /** Called before the first write. */
  readonly onWriting: () => void;
}

export interface Imported {
  readonly manifest: Manifest;
  /** The entries that an earlier import had left. */
  readonly foundEntries: number;
  /** The in-sync copies that the ranges still lack. undefined: the cluster did not say. */
  readonly missingCopies: number | undefined;
}

export async function importData(context: ArchiveContext, terms: ImportTerms): Promise<Imported> {
  const { folder, keyspace, onProgress, stopped } = context;
  const owners = new Owners(context, { mayImport: true });
  const manifest = await readManifest(folder);
  const { parts } = manifest;
  checkMatch(manifest, keyspace);
  const counter = (step: "verifying" | "importing"): ((entry: Entry) => void) => {
    const total = totalOf(parts, "bytes");
    let [bytes, toldBytes] = [0, -Infinity];
    return (entry) => {
      bytes += entryBytes(entry);
      if (bytes - toldBytes < BATCH_BYTES / 4) return;
      toldBytes = bytes;
      onProgress({ step, bytes, share: bytes / total });
    };
  };
  const foundEntries = await countPresent(context, owners, parts, terms.id);
  const onVerified = counter("verifying");
  for await (const entry of entriesOf(context, parts)) onVerified(entry);
  const isComplete = foundEntries > 0 && foundEntries === totalOf(parts, "entries");
  if (isComplete && keyspace.isImporting !== true) {
    const message = `keyspace ${keyspace.name} is not empty: it has all of this export already`;
    throw new ArchiveError("notEmpty", message, "use it as it is, or import into another one");
  }
  if (keyspace.isImporting !== true) {
    await markImporting(context, owners, true);
    // This tells every owner of the mark, and finds what was written until it knew.
    await countPresent(context, owners, parts, terms.id).catch(async (error: unknown) => {
      if (!stopped.aborted) await markImporting(context, owners, false);
      throw error;
    });
  }
  terms.onWriting();
  const onImported = counter("importing");
  await inLanes(context, isComplete ? [] : parts, (own) => {
    const ownOwners = new Owners(own, { mayImport: true });
    return async (part) => {
      for await (const batch of batchesOf(entriesOf(own, [part]))) {
        await send(ownOwners, batch);
        batch.forEach(onImported);
      }
    };
  });
  await markImporting(context, owners, false);
  const missingCopies = await awaitCopies(context, totalOf(parts, "bytes"));
  checkRunning(stopped);
  return { manifest, foundEntries, missingCopies };
}

function checkMatch(manifest: Manifest, keyspace: KeyspaceRecord): void {
  const { name } = keyspace;
  if (manifest.kind !== keyspace.kind || manifest.hashFunction !== keyspace.hashFunction) {
    const wanted = formOf(manifest);
    const message = `keyspace ${name} has ${formOf(keyspace)}, the export ${wanted}`;
    throw new ArchiveError("mismatch", message, `import into a keyspace with ${wanted}`);
  }
  const hasState = manifest.hasState === true;
  if (hasState === (keyspace.hasState === true)) return;
  const message = hasState
    ? `the export has state, and keyspace ${name} has none`
    : `keyspace ${name} has state, and the export has none`;
  const remedy = `import into a keyspace that was created ${hasState ? "with" : "without"} --state`;
  throw new ArchiveError("mismatch", message, remedy);
}

async function markImporting(
  { client, stopped: signal }: ArchiveContext,
  owners: Owners,
  isImporting: boolean,
): Promise<void> {
  const { name } = await owners.checkKeyspace();
  await client.keyspaces.updateKeyspace({ keyspace: name, isImporting }, { signal });
}

function formOf({ hashFunction, kind }: Pick<Manifest, "kind" | "hashFunction">): string {
  return hashFunction === undefined ? `the kind ${kind}` : `the hash function ${hashFunction}`;
}

/** In key order. Throws if a file is damaged. */
async function* entriesOf(
  { folder, stopped }: ArchiveContext,
  parts: readonly Part[],
): AsyncGenerator<Entry> {
  for (const part of parts) {
    let last: Bytes | undefined;
    for await (const entry of readEntries(folder, part.file, part)) {
      checkRunning(stopped);
      const { key, value } = entry;
      const isInOrder = last === undefined || compareBytes(last, key) < 0;
      if (!isInOrder || value === undefined || !spanContains(part.span, key)) {
        throw damaged(folder, part.file, "has an entry that is out of place");
      }
      last = key;
      yield entry;
    }
  }
}

/** Throws unless every entry of the keyspace is in the export, as after an interrupted import. */
async function countPresent(
  context: ArchiveContext,
  owners: Owners,
  parts: readonly Part[],
  readerId: string,
): Promise<number> {
  const exported = entriesOf(context, parts);
  const total = totalOf(parts, "bytes") || 1;
  let [count, bytes] = [0, 0];
  let last: Entry | undefined;
  await owners.each(WHOLE_SPAN, async (piece) => {
    for await (const { entries } of owners.pages(piece, readerId)) {
      for (const entry of entries) {
        // An earlier attempt has seen it.
        if (last !== undefined && compareBytes(entry.key, last.key) <= 0) continue;
        do last = (await exported.next()).value as Entry | undefined;
        while (last !== undefined && compareBytes(last.key, entry.key) < 0);
        if (last === undefined || !isSame(last, entry)) throw notEmpty(context, piece.span);
        count++;
        bytes += entryBytes(entry);
      }
      context.onProgress({ step: "checking", bytes, share: bytes / total });
    }
  });
  return count;
}

function isSame(a: Entry, b: Entry): boolean {
  return bytesEqual(a.key, b.key) && bytesEqual(a.value ?? EMPTY_BYTES, b.value ?? EMPTY_BYTES);
}

async function* batchesOf(entries: AsyncIterable<Entry>): AsyncGenerator<readonly Entry[]> {
  let batch: Entry[] = [];
  let bytes = 0;
  for await (const entry of entries) {
    batch.push(entry);
    bytes += RECORD_BYTES + entryBytes(entry);
    if (bytes < BATCH_BYTES) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}

/** Resolves when the members of every range that the batch touches have their share of it. */
async function send(owners: Owners, batch: readonly Entry[]): Promise<void> {
  const [first, last] = [batch[0], batch.at(-1)] as [Entry, Entry];
  const whole = { startKey: first.key, endKey: concatBytes(last.key, Uint8Array.of(0)) };
  await owners.each(whole, async ({ range, span }) => {
    const entries = batch.filter(({ key }) => spanContains(span, key));
    if (entries.length === 0) return;
    expectReply("imported", await owners.ask(range, { kind: "importBatch", span, entries }));
  });
}

/** The members have everything. The other copies of a new keyspace may still be catching up. */
async function awaitCopies(context: ArchiveContext, bytes: number): Promise<number | undefined> {
  const { clock, onProgress, stopped, timers } = context;
  const endMs = clock.nowMs() + COPIES_WAIT_MS;
  for (;;) {
    const missing = await missingCopiesOf(context).catch((error: unknown) => {
      if (error instanceof CoordinationError) return undefined;
      throw error;
    });
    if (missing === 0 || clock.nowMs() >= endMs || stopped.aborted) return missing;
    onProgress({ step: "replicating", bytes, share: 1 });
    await sleep(timers, COPIES_LOOK_MS, stopped);
  }
}

async function missingCopiesOf({ client, keyspace, stopped }: ArchiveContext): Promise<number> {
  const { name, replicas = 1 } = keyspace;
  let missing = 0;
  if (replicas === 1) return missing;
  for await (const { descriptor } of client.scan({ keyspace: name }, { signal: stopped })) {
    missing += Math.max(0, replicas - descriptor.replicas.filter(({ inSync }) => inSync).length);
  }
  return missing;
}
