/**
 * Imports: a keyspace's map is staged in parts and then switched in. No reader sees staged rows,
 * and an import that is not committed expires by log time.
 */

import { byteString, list, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { IMPORT_BYTES_MAX, importedBytes } from "../../../../common/base/import-size.ts";
import { isAboveAll, lastOf, table } from "../../common/snapshot/table.ts";
import { refused, type ShardResult } from "../answers.ts";
import { grantIntended } from "../grants/pacing.ts";
import { isClosed, isSuperseded, publishMap } from "../ranges/ranges.ts";
import type { RangeList } from "../ranges/store/range-list.ts";
import { restoreBlock } from "../restore/gate.ts";
import type { EntryScope, Keyspace, ShardFeature, ShardState, Staging } from "../state.ts";
import { HolderNumbers } from "./holder-numbers.ts";
import { type DraftRow, type ImportRow, MapDraft, stagedStatus } from "./map-draft.ts";
import { ColumnWriter, type RangeColumns, rangeColumnsCodec } from "./range-columns.ts";
import { judgeReplacement } from "../split/seal.ts";
import {
  loadStagedRow,
  pastStagedRows,
  STAGED_ROW,
  type StagedRow,
} from "../../past/range-records.ts";
import { pastStagedRowsMax } from "../../past/rules.ts";
import { GROWTH_VERSION, MOVES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    imports: {
      command: StageImport | CommitImport | AbortImport;
      result: ImportStaged | ImportCommitted;
    };
  }
}

/** A part of a map, invisible to readers until it is committed. A repeated part is left alone. */
export interface StageImport {
  readonly kind: "stageImport";
  readonly importId: string;
  readonly keyspaceId: number;
  /** Counts from 0. */
  readonly part: number;
  readonly rows: readonly ImportRow[];
  /** The intended replicas of each row. From cluster version 3. */
  readonly replicas?: readonly (readonly string[])[] | undefined;
}

/** Switches a completely staged map in. Idempotent after success. */
export interface CommitImport {
  readonly kind: "commitImport";
  readonly importId: string;
  readonly keyspaceId: number;
  readonly rowCount: number;
}

export interface AbortImport {
  readonly kind: "abortImport";
  readonly importId: string;
  readonly keyspaceId: number;
}

export interface ImportStaged {
  readonly kind: "importStaged";
  readonly stagedRows: number;
  readonly expiresInMs: number;
}

export interface ImportCommitted {
  readonly kind: "importCommitted";
  readonly rangeCount: number;
  readonly grantedCount: number;
}

/** What is staged is dropped after so long without another part or a commit. */
export const STAGING_MS = 600_000;

/** Maps that may be staged at a time. */
const STAGINGS_MAX = 8;

type StoredImport =
  | ({ readonly kind: "import" } & Readonly<Omit<Staging, "draft">>)
  | StagedRow
  | ({ readonly kind: "columns" } & RangeColumns);

const ids = { importId: text, keyspaceId: uint };
const rowCodec = struct<ImportRow>({ startKey: byteString, intendedNodeId: optional(text) });
const partFields = { ...ids, part: uint, rows: list(rowCodec) };

const importsTable = table<ShardState, StoredImport>({
  position: 9,
  records: {
    import: {
      tag: 8,
      after: ["start", "row", "columns"],
      fields: struct({ ...ids, parts: uint, deadlineMs: uint }),
    },
    row: STAGED_ROW,
    columns: {
      tag: 221,
      version: GROWTH_VERSION,
      after: ["import", "columns"],
      fields: rangeColumnsCodec,
    },
  },
  last: ["start", "row", "columns"],
  cut: (state) =>
    storedImports(
      state.imports.toValues().map((one) => [{ ...one }, one.draft.ranges.freeze()]),
      state.version,
    ),
  load: (state) => ({ take: (stored) => loadImport(state, stored) }),
});

export const IMPORTS: ShardFeature<"imports"> = {
  commands: {
    stageImport: {
      tag: 10,
      fields: struct(partFields),
      later: [
        {
          tag: 67,
          version: MOVES_VERSION,
          when: "replicas",
          fields: struct({ ...partFields, replicas: list(list(text)) }),
        },
      ],
      apply: stageImport,
    },
    commitImport: { tag: 11, fields: struct({ ...ids, rowCount: uint }), apply: commitImport },
    abortImport: { tag: 12, fields: struct(ids), apply: abortImport },
  },
  results: {
    importStaged: { tag: 10, fields: struct({ stagedRows: uint, expiresInMs: uint }) },
    importCommitted: { tag: 11, fields: struct({ rangeCount: uint, grantedCount: uint }) },
  },
  tables: [importsTable],
};

function stageImport(state: ShardState, scope: EntryScope, command: StageImport): ShardResult {
  const { importId, keyspaceId, part } = command;
  const rows = draftRows(command);
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refused("keyspaceNotFound", String(keyspaceId));
  const fixed = judgeReplacement(state, keyspace);
  if (fixed !== undefined) return fixed;
  const known = state.imports.get(importId);
  if (known !== undefined && known.keyspaceId !== keyspaceId) {
    return refused("importInvalid", importId);
  }
  const expected = known?.parts ?? 0;
  if (part > expected) return refused("importOutOfOrder", importId, { item: expected });
  const draft = known?.draft ?? new MapDraft(state.rangesById.newMap(keyspaceId));
  if (part === expected) {
    const disordered = draft.firstDisordered(rows);
    if (disordered !== undefined || rows.length === 0) {
      return refused("importInvalid", importId, { item: disordered ?? 0 });
    }
    if (known === undefined && state.imports.size >= STAGINGS_MAX) {
      return refused("importInvalid", importId, { waitMs: STAGING_MS });
    }
    if (!hasRoom(state, rows)) {
      return refused("importInvalid", importId, { waitMs: STAGING_MS });
    }
  }
  const staging = known ?? { importId, keyspaceId, parts: 0, draft, deadlineMs: 0 };
  if (part === expected) {
    staging.parts++;
    draft.add(state.group, scope.revision, rows);
  }
  keepStaging(state, scope, staging);
  return { kind: "importStaged", stagedRows: draft.rowCount, expiresInMs: STAGING_MS };
}

function draftRows({ replicas, rows }: StageImport): readonly DraftRow[] {
  if (replicas === undefined) return rows;
  return rows.map(({ startKey, intendedNodeId }, at) => {
    const intendedReplicas = replicas[at]?.length ? replicas[at] : undefined;
    return { startKey, intendedNodeId, intendedReplicas };
  });
}

function commitImport(state: ShardState, scope: EntryScope, command: CommitImport): ShardResult {
  const { importId, keyspaceId } = command;
  const keyspace = state.keyspaces.get(keyspaceId);
  if (keyspace === undefined) return refused("keyspaceNotFound", String(keyspaceId));
  if (keyspace.importedBy === importId) {
    const grantedCount = keyspace.ranges.size - keyspace.unownedCount;
    return { kind: "importCommitted", rangeCount: keyspace.ranges.size, grantedCount };
  }
  const fixed = judgeReplacement(state, keyspace);
  if (fixed !== undefined) return fixed;
  const blocked = restoreBlock(state, keyspace.terms);
  if (blocked !== undefined) return blocked;
  const staging = state.imports.get(importId);
  if (staging?.keyspaceId !== keyspaceId || staging.draft.rowCount !== command.rowCount) {
    return refused("importIncomplete", importId, { item: staging?.draft.rowCount ?? 0 });
  }
  state.imports.delete(importId);
  keyspace.importedBy = importId;
  const changes = publishMap(state, scope, keyspace, staging.draft);
  scope.events.push({ cause: "imported", keyspaceId, changes });
  const grantedCount = grantToOpenSessions(state, scope, keyspace);
  return { kind: "importCommitted", rangeCount: keyspace.ranges.size, grantedCount };
}

function abortImport(state: ShardState, _scope: EntryScope, command: AbortImport): ShardResult {
  const staging = state.imports.get(command.importId);
  if (staging?.keyspaceId === command.keyspaceId) state.imports.delete(command.importId);
  return { kind: "done" };
}

/** Intended owners that are here already need not come again. */
function grantToOpenSessions(state: ShardState, scope: EntryScope, keyspace: Keyspace): number {
  const before = keyspace.unownedCount;
  const waiting = state.sessions.toValues().filter((session) => {
    const isOpen = !isSuperseded(state, session) && !isClosed(state, session);
    return isOpen && state.intended.has(session.nodeId);
  });
  for (const session of waiting) grantIntended(state, scope, session, waiting.length);
  return before - keyspace.unownedCount;
}

function keepStaging(state: ShardState, scope: EntryScope, staging: Staging): void {
  const { importId } = staging;
  staging.deadlineMs = scope.timeMs + STAGING_MS;
  state.imports.set(importId, staging);
  const { deadlineMs } = staging;
  state.due.add({ kind: "import", deadlineMs, importId }, deadlineMs);
}

function hasRoom(state: ShardState, rows: readonly DraftRow[]): boolean {
  const drafts = state.imports.toValues().map(({ draft }) => draft);
  const rowsMax = pastStagedRowsMax(state);
  if (rowsMax !== undefined)
    return drafts.reduce((sum, { rowCount }) => sum + rowCount, rows.length) <= rowsMax;
  const added = rows.reduce(
    (sum, row) => sum + importedBytes(row.startKey, row.intendedReplicas),
    0,
  );
  return drafts.reduce((sum, { bytes }) => sum + bytes, added) <= IMPORT_BYTES_MAX;
}

function* storedImports(
  imports: readonly (readonly [Staging, RangeList])[],
  version: number,
): Generator<StoredImport> {
  for (const [{ draft: _, ...fields }, rows] of imports) {
    yield { kind: "import", ...fields };
    const past = pastStagedRows(rows, version);
    if (past !== undefined) {
      yield* past;
      continue;
    }
    const orders = new Float64Array(rows.length);
    const writer = new ColumnWriter(rows, orders, new HolderNumbers(), stagedStatus);
    while (!writer.isDone) yield { kind: "columns", ...writer.nextBlock() };
  }
}

function loadImport(state: ShardState, stored: StoredImport): string | undefined {
  const { imports, keyspaces, timeMs, due } = state;
  if (stored.kind === "columns") return lastOf(imports).draft.load(stored);
  if (stored.kind === "row") return loadStagedRow(lastOf(imports).draft, stored);
  const { importId, keyspaceId, parts, deadlineMs } = stored;
  if (!isAboveAll(imports, importId)) return "imports: order";
  if (!keyspaces.has(keyspaceId)) return "an import's keyspace is missing";
  if (deadlineMs <= timeMs) return "MS5: no import is overdue";
  const draft = new MapDraft(state.rangesById.newMap(keyspaceId));
  imports.set(importId, { importId, keyspaceId, parts, draft, deadlineMs });
  due.add({ kind: "import", deadlineMs, importId }, deadlineMs);
  return undefined;
}
