/**
 * Starting, aborting, reversing and showing moves. The rules that live in the root, such as drains
 * and labels, are checked here; the shard checks the rest when it applies the command.
 */

import { moverMismatch } from "../../../balancer/view/rules/copy-targets.ts";
import { ruleAgainst } from "../../../balancer/view/rules/eligibility.ts";
import { clusterView, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import { type GroupId, type Revision, ROOT_GROUP } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import { refused } from "../../../machine/shard/answers.ts";
import { termsOf } from "../../../machine/shard/keyspaces/deletion.ts";
import type { AbortMove, StartMove } from "../../../machine/shard/moves/commands.ts";
import {
  DEFAULT_MOVE_OPTIONS,
  isFinished,
  type MoveRecord,
  movesOwner,
  ratesOf,
  waitingFor,
} from "../../../machine/shard/moves/records.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { findKeyspace } from "../../calls/find-keyspace.ts";
import { readBarrier, readGroups } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import { toDescriptor } from "../../calls/records.ts";
import { refuseByShard } from "../../calls/refusals.ts";
import type { Answered } from "../../peers/methods.ts";
import { noSuchNode } from "../nodes/lifecycle.ts";
import type { Handler, Serving } from "../serving.ts";
import { readShard, sourceOf } from "./reading.ts";

/** Each may carry two keys of 4 KiB, and a page must fit one message. */
const PAGE_MOVES = 200;

export const startMove: Handler<"startMove"> = (groups, request, context) => {
  const { expectedDescriptorRevision, expectedEpoch, fromNodeId, rangeId, toNodeId } = request;
  const options = {
    maxBytesPerSecond: request.maxBytesPerSecond ?? 0,
    settleMs: request.settleMs ?? DEFAULT_MOVE_OPTIONS.settleMs,
    timeoutMs: request.timeoutMs ?? DEFAULT_MOVE_OPTIONS.timeoutMs,
    allowSameZone: request.allowSameZone === true,
  };
  const range = { rangeId, expectedEpoch, expectedDescriptorRevision };
  const way = { toNodeId, fromNodeId, addsCopy: false, cause: "operator" } as const;
  const command = { kind: "startMove", ...range, ...way, options } as const;
  return start(groups, { ...request, command }, context);
};

export const reverseMove: Handler<"reverseMove"> = async (groups, { group, moveId }, context) => {
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const { moves, rangesById } = read.value.shard;
  const move = moves.find(moveId);
  if (move === undefined) return failed(noSuchMove(groups, read.value, moveId));
  const { fromNodeId, options, rangeId, step, toNodeId } = move;
  const reversal = allMoves(read.value).find(
    (one) => one.rangeId === rangeId && one.moveId > moveId,
  );
  if (step === "reversed" && reversal !== undefined) {
    const header = headerOf(groups, group);
    return ok({ header, move: toMove(read.value, reversal), replayed: true });
  }
  const record = rangesById.get(rangeId)?.record;
  if (step !== "settle" || record === undefined || fromNodeId === undefined) {
    const remedy = "abort it before its cutover, or start a move back after it has settled";
    const message = `move ${moveId} is at step ${step}, not settling; ${remedy}`;
    return failed(rejected("notSettling", String(moveId), message));
  }
  const command = {
    kind: "startMove",
    rangeId,
    expectedEpoch: record.epoch,
    expectedDescriptorRevision: record.descriptorRevision,
    toNodeId: fromNodeId,
    fromNodeId: toNodeId,
    addsCopy: false,
    cause: "reverse",
    options,
  } as const;
  return await start(groups, { group, command }, context);
};

export const abortMove: Handler<"abortMove"> = (groups, { group, moveId }, context) => {
  return submit(groups, { group, command: { kind: "abortMove", moveId } }, context);
};

export const getMove: Handler<"getMove"> = async (groups, { group, moveId }, context) => {
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const move = read.value.shard.moves.find(moveId);
  if (move === undefined) return failed(noSuchMove(groups, read.value, moveId));
  return ok({ header: headerOf(groups, group), move: toMove(read.value, move), replayed: false });
};

export const listMoves: Handler<"listMoves"> = async (groups, request, context) => {
  const { afterMoveId, group, keyspace, unfinishedOnly } = request;
  if (group === ROOT_GROUP) return listInAllShards(groups, request, context);
  const place =
    keyspace === undefined ? keyspace : await findKeyspace(groups, keyspace, context.timeoutMs);
  if (place?.ok === false) return place;
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const matching = allMoves(read.value).filter((move) => {
    const isOfKeyspace = place === undefined || move.keyspaceId === place.value.keyspaceId;
    const isWanted = unfinishedOnly !== true || !isFinished(move);
    return move.moveId > (afterMoveId ?? 0) && isOfKeyspace && isWanted;
  });
  const moves = firstPage(matching).map((move) => toMove(read.value, move));
  return ok({ header: headerOf(groups, group), moves, hasMore: matching.length > moves.length });
};

/** With a keyspace, only its shards are asked, so that no other shard can fail the call. */
async function listInAllShards(
  groups: Serving,
  request: api.ListMovesRequest,
  context: CallContext,
): Answered<api.ListMovesAnswer> {
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  let shards = groups.rootState.cluster?.shardGroups;
  if (request.keyspace !== undefined) {
    const place = await findKeyspace(groups, request.keyspace, context.timeoutMs);
    if (!place.ok) return place;
    shards = groups.rootState.keyspaces
      .get(place.value.keyspaceId)
      ?.spans.map(({ group }) => group);
  }
  const { moves: service } = groups.services();
  const answers = await Promise.all(
    [...new Set(shards)].map((group) => service.listMoves({ ...request, group }, context)),
  );
  const pages = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
  const failure = answers.find((answer) => !answer.ok);
  return failure ?? ok({ header: headerOf(groups, ROOT_GROUP), ...mergePages(pages) });
}

type MovesPage = Omit<api.ListMovesAnswer, "header">;

/** Several moves can have one id. A page keeps them all, since the next starts after that id. */
function firstPage<T extends { readonly moveId: number }>(sorted: readonly T[]): T[] {
  const lastId = sorted[PAGE_MOVES - 1]?.moveId ?? Infinity;
  return sorted.filter(({ moveId }) => moveId <= lastId);
}

export function mergePages(pages: readonly MovesPage[]): MovesPage {
  const all = pages.flatMap(({ moves }) => moves).toSorted((a, b) => a.moveId - b.moveId);
  const moves = firstPage(all);
  return { moves, hasMore: moves.length < all.length || pages.some(({ hasMore }) => hasMore) };
}

interface Call<Command> {
  readonly group: GroupId;
  readonly requestId?: api.RequestId;
  readonly command: Command;
  readonly reason?: string | undefined;
}

async function start(
  groups: Serving,
  call: Call<StartMove>,
  context: CallContext,
): Answered<api.MoveAnswer> {
  const unread = await readGroups(groups, [call.group], context);
  if (unread !== undefined) return failed(unread);
  const source = groups.views.get(call.group)?.();
  const illegal = source && refuseDestination(groups, source, call.command);
  return illegal === undefined ? await submit(groups, call, context) : failed(illegal);
}

function refuseDestination(
  groups: Serving,
  source: ViewSource,
  { expectedDescriptorRevision, rangeId, toNodeId }: StartMove,
): api.Refusal | undefined {
  const { root, shard } = source;
  const record = shard.rangesById.get(rangeId)?.record;
  // Of a range that has changed, the shard says that it has, or repeats its first answer.
  if (record?.descriptorRevision !== expectedDescriptorRevision) return undefined;
  if (shard.moves.active.has(rangeId) || record.owner?.nodeId === toNodeId) return undefined;
  const { nodes } = clusterView(source, []);
  const node = nodes.get(toNodeId);
  if (node === undefined) return noSuchNode(groups, toNodeId);
  const { dataKind, name = "" } = termsOf(shard, record.keyspaceId) ?? {};
  const { policy } = keyspaceProfile(root, record.keyspaceId);
  const { hasState } = root.keyspaces.get(record.keyspaceId) ?? {};
  const rule = ruleAgainst(node, { name, policy, hasState });
  if (rule === undefined) {
    const owner = dataKind === "local" ? nodes.get(record.owner?.nodeId ?? "") : undefined;
    const mismatch = owner && moverMismatch(owner, node);
    return mismatch === undefined
      ? undefined
      : rejected("otherMover", toNodeId, `${mismatch}; name another node`);
  }
  const texts: Readonly<Record<string, string>> = {
    draining: "is draining; undrain it, or name another node",
    labels: `lacks a label that keyspace ${name} requires; name another node`,
    noState: `lacks the ready store that keyspace ${name} needs for its state; name another node`,
    otherKeyspaces: `does not serve keyspace ${name}; name another node`,
  };
  return rejected(rule, toNodeId, `storage node ${toNodeId} ${texts[rule] ?? rule}`);
}

async function submit(
  groups: Serving,
  call: Call<StartMove | AbortMove>,
  context: CallContext,
): Answered<api.MoveAnswer> {
  const answered = await ask(groups, call.group, "moveAnswered", call, context);
  if (!answered.ok) {
    const { error } = answered;
    return failed(error.reason === "BOUNDS_STAY" ? { ...error, reason: "NO_SUCCESSOR" } : error);
  }
  const { header, replayed, result } = answered.value;
  return ok({ header, move: toMove(sourceOf(groups, call.group), result.move), replayed });
}

function rejected(cause: string, subject: string, message: string): api.Refusal {
  return refusal("NO_SUCCESSOR", message, { metadata: { cause, subject } });
}

function noSuchMove(groups: Serving, { shard }: ViewSource, moveId: Revision): api.Refusal {
  const missing = refused("moveNotFound", String(moveId));
  return refuseByShard(groups.errors, missing, shard.revision, (one) => toDescriptor(shard, one));
}

function allMoves({ shard: { moves } }: ViewSource): MoveRecord[] {
  return [...moves.unfinished(), ...moves.finished.values()].toSorted(
    (a, b) => a.moveId - b.moveId,
  );
}

function toMove({ logTimeMs, shard }: ViewSource, move: MoveRecord): api.Move {
  const { endKey, keyspaceId, options, startedMs, startKey, untilMs } = move;
  const nowMs = Math.max(Math.round(logTimeMs), startedMs);
  return {
    moveId: move.moveId,
    rangeId: move.rangeId,
    keyspace: termsOf(shard, keyspaceId)?.name ?? `deleted-${keyspaceId}`,
    span: { startKey, endKey },
    purpose: movesOwner(move) ? "owner" : "replica",
    fromNodeId: move.fromNodeId,
    toNodeId: move.toNodeId,
    epoch: move.epoch,
    step: move.step,
    cause: move.cause,
    reason: move.reason,
    waitingFor: waitingFor(move),
    elapsedMs: (isFinished(move) ? untilMs : nowMs) - startedMs,
    deadlineInMs: isFinished(move) ? 0 : Math.max(1, untilMs - nowMs),
    progress: move.progress,
    rates: ratesOf(move),
    snapshotPosition: move.snapshotPosition,
    fencePosition: move.fencePosition,
    maxBytesPerSecond: options.maxBytesPerSecond,
    allowSameZone: options.allowSameZone,
  };
}
