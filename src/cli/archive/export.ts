/**
 * The export of a keyspace's data into a folder. Each range becomes one sorted file with its state
 * at one point. A range that is split, merged, moved or failed over meanwhile is taken again.
 */

import type { Span } from "../../common/base/span.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { bytesOf, type Entry } from "../../library/replication/range-mover.ts";
import { type FileFacts, readEntries, writeEntries } from "./blocks.ts";
import { byStartKey, type Manifest, type Part, partFile, writeManifest } from "./manifest.ts";
import { Overlay } from "./overlay.ts";
import { inLanes, Owners, type Piece } from "./owners.ts";
import { type ArchiveContext, ArchiveError, checkRunning } from "./ports.ts";

export interface ExportTerms {
  readonly startedAt: Date;
  /** Differs from that of every other running export. */
  readonly id: string;
}

/** After a failure the folder is as empty as it was. */
export async function exportData(context: ArchiveContext, terms: ExportTerms): Promise<Manifest> {
  const { client, folder, keyspace, onProgress, stopped } = context;
  const owners = new Owners(context, { mayImport: false });
  checkNotImporting(keyspace);
  if ((await folder.prepare()).length > 0) {
    throw new ArchiveError("notEmpty", `${folder.name} is not empty`, "give a new or empty folder");
  }
  const spans: Span[] = [];
  for await (const { descriptor } of client.scan({ keyspace: keyspace.name }, { signal: stopped }))
    spans.push(descriptor.span);
  const parts: Part[] = [];
  let [fileCount, doneCount, bytes] = [0, 0, 0];
  const onBytes = (more: number): void =>
    onProgress({ step: "exporting", bytes: (bytes += more), share: doneCount / spans.length });
  try {
    await inLanes(context, spans, (own, lane) => {
      const reader = { ...own, owners: new Owners(own, { mayImport: false }), onBytes };
      const take = async (piece: Piece): Promise<void> => {
        const file = partFile(++fileCount);
        const facts = await exportPiece({ ...reader, id: `${terms.id}/${lane}` }, piece, file);
        if (facts.entries > 0) parts.push({ file, span: piece.span, ...facts });
        else await folder.remove(file);
      };
      return async (span) => {
        await reader.owners.each(span, take);
        doneCount++;
        onBytes(0);
      };
    });
    checkNotImporting(await owners.checkKeyspace());
    const { hashFunction, kind, name } = keyspace;
    const source = { clusterId: client.clusterId ?? "", keyspace: name, kind, hashFunction };
    const startedAt = terms.startedAt.toISOString();
    const state = keyspace.hasState === true ? { hasState: true } : undefined;
    const manifest = { ...source, ...state, startedAt, parts: parts.toSorted(byStartKey) };
    await writeManifest(folder, manifest);
    return manifest;
  } catch (error) {
    for (const { file } of parts) await folder.remove(file).catch(() => {});
    checkRunning(stopped);
    throw error;
  }
}

function checkNotImporting({ isImporting, name }: KeyspaceRecord): void {
  if (isImporting !== true) return;
  const message = `keyspace ${name} has an unfinished import, so it has only a part of its data`;
  throw new ArchiveError("mismatch", message, "finish the import first; see `cadastre status`");
}

interface Reader extends ArchiveContext {
  readonly owners: Owners;
  readonly id: string;
  readonly onBytes: (bytes: number) => void;
}

async function exportPiece(
  { folder, id, onBytes, owners }: Reader,
  piece: Piece,
  file: string,
): Promise<FileFacts> {
  const pagesFile = `${file}.pages`;
  const overlay = new Overlay(folder, `${file}.writes`);
  let bytes = 0;
  async function* pageEntries(): AsyncGenerator<Entry> {
    for await (const { changed, entries } of owners.pages(piece, id)) {
      await overlay.add(changed);
      const more = bytesOf([{ namespace: "", entries: entries.length > 0 ? entries : changed }]);
      bytes += more;
      onBytes(more);
      yield* entries;
    }
  }
  try {
    const facts = await writeEntries(folder, pagesFile, pageEntries());
    if (overlay.isEmpty) return await folder.rename(pagesFile, file).then(() => facts);
    return await writeEntries(folder, file, overlay.over(readEntries(folder, pagesFile, facts)));
  } catch (error) {
    onBytes(-bytes);
    throw error;
  } finally {
    await folder.remove(pagesFile);
    await overlay.remove();
  }
}
