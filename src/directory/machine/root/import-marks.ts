/**
 * Which keyspaces have an unfinished import of data, by name and with the revision at which that
 * was true (decision 0160). Storage nodes keep copies of these marks, and report them to a restored
 * cluster. The latest mark of a name wins. From cluster version 9.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION as version } from "../../../common/base/cluster-version.ts";
import { bool, brandedUint, list, struct, text } from "../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../common/base/collections/ordered-map.ts";
import { mapTable, perState } from "../common/snapshot/table.ts";
import type { RootFeature, RootState } from "./state.ts";
import type { KeyspaceRecord } from "./types.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    importMarks: { command: RecallImports; result: never };
  }
}

export interface ImportMark {
  readonly keyspace: string;
  readonly isImporting: boolean;
  readonly revision: Revision;
}

/** The marks that a node has reported after a restore. */
export interface RecallImports {
  readonly kind: "recallImports";
  readonly marks: readonly ImportMark[];
}

/** Beyond this, the oldest mark of an import that has ended makes room. */
export const IMPORT_MARKS_MAX = 1_000;

/** By the keyspace's name, because one that is newer than the backup has no id yet. */
export const importMarksOf: (state: RootState) => OrderedMap<string, ImportMark> = perState(() =>
  stringMap<ImportMark>(),
);

const markCodec = struct<ImportMark>({
  keyspace: text,
  isImporting: bool,
  revision: brandedUint<Revision>(),
});

export const IMPORT_MARKS: RootFeature<"importMarks"> = {
  commands: {
    recallImports: {
      tag: 125,
      version,
      fields: struct({ marks: list(markCodec) }),
      apply(state, _events, { marks }) {
        for (const mark of marks) if (isNews(state, mark)) recall(state, mark);
        return { kind: "done" };
      },
    },
  },
  tables: [
    mapTable({
      tag: 125,
      version,
      position: 345,
      map: importMarksOf,
      key: ({ keyspace }: ImportMark) => keyspace,
      value: markCodec,
    }),
  ],
};

/** Call it when an import begins or ends, and when a keyspace is deleted amid one. */
export function noteImport(state: RootState, keyspace: string, isImporting: boolean): void {
  if (state.version >= version) put(state, { keyspace, isImporting, revision: state.revision });
}

/** A keyspace that is created again after a restore gets the data of its name, and so its mark. */
export function withImportMark(state: RootState, keyspace: KeyspaceRecord): KeyspaceRecord {
  const { dataKind, name } = keyspace.settings;
  const isImporting = dataKind === "local" && importMarksOf(state).get(name)?.isImporting === true;
  return isImporting ? { ...keyspace, isImporting } : keyspace;
}

/** A mark from a revision that this cluster has not reached would outrank the operator's acts. */
export function isNews(state: RootState, { keyspace, revision }: ImportMark): boolean {
  const known = importMarksOf(state).get(keyspace)?.revision ?? 0;
  return state.version >= version && revision > known && revision < state.revision;
}

function recall(state: RootState, mark: ImportMark): void {
  const wasImporting = importMarksOf(state).get(mark.keyspace)?.isImporting === true;
  put(state, mark);
  const keyspace = state.keyspaces.get(state.keyspaceIds.get(mark.keyspace) ?? 0);
  if (keyspace === undefined) return;
  // An import from before version 9 has no mark here, and may be later than the reported end.
  const unmarked = wasImporting ? { ...keyspace, isImporting: undefined } : keyspace;
  state.keyspaces.set(keyspace.keyspaceId, withImportMark(state, unmarked));
}

function put(state: RootState, mark: ImportMark): void {
  const marks = importMarksOf(state);
  marks.set(mark.keyspace, mark);
  if (marks.size <= IMPORT_MARKS_MAX) return;
  const ended = marks.toValues().filter(({ isImporting }) => !isImporting);
  const [oldest = mark] = ended.toSorted((a, b) => a.revision - b.revision);
  marks.delete(oldest.keyspace);
}
