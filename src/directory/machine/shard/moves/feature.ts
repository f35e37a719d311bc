/**
 * Moves and range replicas as a feature of the shard: commands, results and stored tables.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { mapTable, table } from "../../common/snapshot/table.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import {
  epochCodec,
  EXPECTED_FIELDS,
  type ExpectedRange,
  OWNER_FIELDS,
  ownerCodec,
  revisionCodec,
} from "../types.ts";
import { cleanUp } from "./cleanup.ts";
import {
  COPY_EVENTS,
  type CopyEmpty,
  type CopyReport,
  type NoteEmpty,
  type NoteOldCopies,
} from "./commands.ts";
import { checkIn, recordFindings, startCheck } from "./movers.ts";
import { abortMove, startMove } from "./moves.ts";
import {
  dataFindingsCodec,
  DEFAULT_MOVE_OPTIONS as options,
  minimumCodec,
  MOVE_CAUSES,
  MOVE_LIMITS,
  moveCodec,
  moveOptionsCodec,
  moverCodec,
  type MoveRecord,
  type MoverStatus,
  moverStatusCodec,
  nodeCheckCodec,
  positionCodec,
  progressCodec,
  stallsCodec,
} from "./records.ts";
import {
  datedDeletionCodec,
  datedRetiredCodec,
  deletionCodec,
  isDated,
  type OldCopy,
  purgeCodec,
  retiredCopyCodec,
} from "./old-copies.ts";
import { reportCopies } from "./reports.ts";
import { noteOldCopies } from "./salvage.ts";
import { afterRestore } from "./hooks.ts";
import {
  COPIES_VERSION,
  DURABILITY_VERSION,
  GROWTH_VERSION,
  MOVES_VERSION as version,
} from "../../common/versions.ts";
import { refused, type ShardResult } from "../answers.ts";
import { liveSession } from "../ranges/ranges.ts";
import { setList } from "./tables.ts";

const MOVE_BYTES = 256;

const copyReport = struct<CopyReport>({
  rangeId: text,
  epoch: epochCodec,
  nodeId: text,
  copyId: revisionCodec,
  event: oneOf(COPY_EVENTS),
  position: optional(positionCodec),
  progress: optional(progressCodec),
  handOverRevision: revisionCodec,
  incarnation: brandedUint<Incarnation>(),
  why: text,
});

const imageCopy = struct<NoteOldCopies["copies"][number]>({
  keyspaceId: uint,
  startKey: byteString,
  endKey: optional(byteString),
  epoch: epochCodec,
});

function hasRange({ rangesById }: ShardState, rangeId: string): string | undefined {
  return rangesById.has(rangeId) ? undefined : "a move or a retired copy has no range";
}

const byRange = { version, key: (move: MoveRecord) => move.rangeId, value: moveCodec };
const byNode = { version, key: text };
const byId = { version: COPIES_VERSION, key: text };

const withDates = {
  version: DURABILITY_VERSION,
  when: (copies: readonly OldCopy[]): boolean => copies.some(isDated),
};

const checkInFields = {
  nodeId: text,
  mover: moverCodec,
  deleted: list(struct({ rangeId: text, deletionId: revisionCodec })),
};

/** Completes the movers, whose own stored form is that of cluster version 3. */
const statusTable = table<ShardState, { kind: "status"; nodeId: string; status: MoverStatus }>({
  position: 140,
  records: {
    status: {
      tag: 140,
      version: COPIES_VERSION,
      fields: struct({ nodeId: text, status: moverStatusCodec }),
    },
  },
  cut: ({ moves }) =>
    [...moves.movers.entries()]
      .filter(([, { protocol }]) => protocol !== undefined)
      .map(([nodeId, status]) => ({ kind: "status", nodeId, status })),
  load({ moves: { movers } }) {
    let lastId = "";
    return {
      take({ nodeId, status }) {
        const mover = movers.get(nodeId);
        if (nodeId <= lastId) return "keys are not in order";
        if (mover === undefined || status.protocol === undefined)
          return "a status has no mover or no protocol";
        lastId = nodeId;
        movers.set(nodeId, { ...mover, ...status });
        return undefined;
      },
    };
  },
});

export const MOVES: ShardFeature<"moves"> = {
  commands: {
    startMove: {
      tag: 60,
      version,
      fields: struct({
        ...EXPECTED_FIELDS,
        toNodeId: text,
        fromNodeId: optional(text),
        addsCopy: bool,
        cause: oneOf(MOVE_CAUSES),
        options: moveOptionsCodec,
      }),
      apply: startMove,
    },
    noteEmpty: {
      tag: 200,
      version: GROWTH_VERSION,
      fields: struct({ ...OWNER_FIELDS, rangeIds: list(text) }),
      apply: noteEmpty,
    },
    noteOldCopies: {
      tag: 120,
      version: DURABILITY_VERSION,
      fields: struct({ ...OWNER_FIELDS, copies: list(imageCopy) }),
      apply: (state, _scope, command) => noteOldCopies(state, command),
    },
    copyEmpty: {
      tag: 201,
      version: GROWTH_VERSION,
      fields: struct({ toNodeId: text, ranges: list(struct<ExpectedRange>(EXPECTED_FIELDS)) }),
      apply: copyEmpty,
    },
    abortMove: {
      tag: 61,
      version,
      fields: struct({ moveId: revisionCodec, why: optional(text) }),
      apply: abortMove,
    },
    reportCopies: {
      tag: 62,
      version,
      fields: struct({ ...OWNER_FIELDS, reports: list(copyReport) }),
      apply: reportCopies,
    },
    cleanUp: {
      tag: 63,
      version,
      fields: struct({ ranges: list(struct({ rangeId: text, copyCount: uint })) }),
      apply: cleanUp,
    },
    checkIn: {
      tag: 64,
      version,
      fields: struct(checkInFields),
      later: [
        {
          tag: 140,
          version: COPIES_VERSION,
          when: "status",
          fields: struct({ ...checkInFields, status: moverStatusCodec }),
        },
      ],
      apply: checkIn,
    },
    startCheck: {
      tag: 65,
      version,
      fields: struct<object>({}),
      later: [
        {
          tag: 141,
          version: COPIES_VERSION,
          when: "checksData",
          fields: struct({ checksData: bool }),
        },
      ],
      apply: startCheck,
    },
    recordFindings: {
      tag: 66,
      version,
      fields: struct({ ...OWNER_FIELDS, check: nodeCheckCodec }),
      later: [
        {
          tag: 142,
          version: COPIES_VERSION,
          when: "found",
          fields: struct({ ...OWNER_FIELDS, check: nodeCheckCodec, found: dataFindingsCodec }),
        },
      ],
      apply: recordFindings,
    },
  },
  results: {
    moveAnswered: {
      tag: 60,
      fields: struct({ move: moveCodec }),
      bytes: ({ move }) => MOVE_BYTES + move.startKey.length + (move.endKey?.length ?? 0),
    },
  },
  restored: afterRestore,
  tables: [
    mapTable({ tag: 60, ...byRange, map: (s: ShardState) => s.moves.active, loaded: hasRange }),
    mapTable({ tag: 61, ...byRange, map: (s: ShardState) => s.moves.settling, loaded: hasRange }),
    mapTable({
      tag: 62,
      version,
      map: (state: ShardState) => state.moves.finished,
      key: (move: MoveRecord) => move.moveId,
      value: moveCodec,
    }),
    mapTable({ tag: 63, ...byNode, map: (s: ShardState) => s.moves.movers, value: moverCodec }),
    mapTable({
      tag: 64,
      version,
      map: (state: ShardState) => state.moves.retired,
      key: text,
      value: list(retiredCopyCodec),
      later: { tag: 120, ...withDates, value: list(datedRetiredCodec) },
      loaded: hasRange,
    }),
    mapTable({
      tag: 65,
      ...byNode,
      map: (state: ShardState) => state.moves.deletions,
      value: list(deletionCodec),
      later: { tag: 121, ...withDates, value: list(datedDeletionCodec) },
    }),
    mapTable({ tag: 66, ...byNode, map: (s: ShardState) => s.moves.checks, value: nodeCheckCodec }),
    statusTable,
    mapTable({
      tag: 141,
      version: COPIES_VERSION,
      map: (state: ShardState) => state.moves.minimums,
      key: uint,
      value: minimumCodec,
      loaded: ({ keyspaces }, id) => (keyspaces.has(id) ? undefined : "a minimum has no keyspace"),
    }),
    mapTable({
      tag: 142,
      ...byId,
      map: (s: ShardState) => s.moves.stalls,
      value: stallsCodec,
      loaded: hasRange,
    }),
    mapTable({
      tag: 143,
      ...byId,
      map: (s: ShardState) => s.moves.lost,
      value: list(ownerCodec),
      loaded: hasRange,
    }),
    mapTable({ tag: 144, ...byId, map: (s: ShardState) => s.moves.stepDowns, value: uint }),
    mapTable({
      tag: 145,
      ...byId,
      map: (s: ShardState) => s.moves.purges,
      value: list(purgeCodec),
    }),
    mapTable({
      tag: 146,
      ...byId,
      map: (s: ShardState) => s.moves.dataChecks,
      value: struct({ checksData: bool, found: dataFindingsCodec }),
    }),
    mapTable({
      tag: 200,
      version: GROWTH_VERSION,
      map: (state: ShardState) => state.moves.emptyRanges,
      key: text,
      value: list(text),
    }),
    mapTable({
      tag: 201,
      version: GROWTH_VERSION,
      map: (state: ShardState) => state.moves.emptyMoves,
      key: text,
      value: revisionCodec,
      loaded: ({ moves }, id) =>
        moves.active.has(id) ? undefined : "an exempt move is not active",
    }),
  ],
};

// Copies of empty ranges. Only an owner knows that a range is empty, and what it says may be out of
// date at once. So its word only lets the moves start together and outside the usual limits. Each
// is an ordinary move otherwise, and its copy is in sync when the owner has brought it level.

function noteEmpty(state: ShardState, _scope: EntryScope, command: NoteEmpty): ShardResult {
  const { nodeId, rangeIds } = command;
  if (liveSession(state, command) === undefined) return refused("noSession", nodeId);
  setList(state.moves.emptyRanges, nodeId, rangeIds);
  return { kind: "done" };
}

/** Leaves out the ranges that cannot be copied now, and refuses only if that is all of them. */
function copyEmpty(state: ShardState, scope: EntryScope, command: CopyEmpty): ShardResult {
  const { emptyMoves, emptyRanges } = state.moves;
  const { ranges, toNodeId } = command;
  const way = { toNodeId, fromNodeId: undefined, addsCopy: true, cause: "repair" } as const;
  const byOwner = new Map<string, ReadonlySet<string>>();
  const countBefore = emptyMoves.size;
  let last: ShardResult = refused("tooManyMoves", "");
  for (const range of ranges) {
    if (emptyMoves.size >= MOVE_LIMITS.empty) break;
    const ownerId = state.rangesById.get(range.rangeId)?.status.owner?.nodeId ?? "";
    const reported = byOwner.get(ownerId) ?? new Set(emptyRanges.get(ownerId));
    byOwner.set(ownerId, reported);
    if (!reported.has(range.rangeId)) continue;
    last = startMove(state, scope, { kind: "startMove", ...range, ...way, options }, true);
  }
  return emptyMoves.size > countBefore ? { kind: "done" } : last;
}
