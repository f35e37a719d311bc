/**
 * CheckIn: a storage node says how it is, and learns what it should delete, probe and report.
 */

import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { bytesEqual } from "../../../../common/base/bytes.ts";
import { COPIES_PROTOCOL, OWN_TOOL_PROTOCOL } from "../../../../common/base/cluster-version.ts";
import { encode } from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { storedText } from "../../../../common/base/text/faults.ts";
import type { NoteEmpty } from "../../../machine/shard/moves/commands.ts";
import { liveMover } from "../../../machine/shard/moves/in-sync.ts";
import { type MoverStatus, moverStatusCodec } from "../../../machine/shard/moves/records.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import { PROBES_MAX } from "../../../../common/wire/limits.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import { importMarksFor } from "../backups/import-marks.ts";
import { removedPartners } from "../backups/partners.ts";
import { refuseOlderMover } from "../cluster/fleet.ts";
import type { Handler } from "../serving.ts";
import { deletionsFor, handedOnDeletions } from "./deletions.ts";
import { oldCopiesNoteOf } from "./losses.ts";
import { addressOf, readShard, sourceOf } from "./reading.ts";
import { storeNewsOf, storeNoteOf } from "./stores.ts";
import { copiesRefusedBy } from "./tool-room.ts";

export const checkIn: Handler<"checkIn"> = async (groups, request, context) => {
  const answered = await checkInWithShard(groups, request, context);
  const { group, owner, partnerIds } = request;
  const session = groups.shards.get(group)?.state.sessions.get(owner.nodeId);
  // A node without a session may have yet to report what it remembers to a restored cluster.
  if (!answered.ok || session?.incarnation !== owner.incarnation) return answered;
  const importMarks = await importMarksFor(groups, request, context);
  const removedPartnerIds = await removedPartners(groups, { ...owner, partnerIds }, context);
  return ok({ ...answered.value, importMarks, removedPartnerIds });
};

/** Only a read, unless the node is new, has changed, or has deleted something. */
const checkInWithShard: Handler<"checkIn"> = async (groups, request, context) => {
  const { address, group, owner } = request;
  const { incarnation, nodeId } = owner;
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const older = refuseOlderMover(groups.rootState, nodeId, request.fleetVersion);
  if (older !== undefined && request.usesOwnTool !== true) return failed(older);
  const { nowMs, observations } = read.value;
  if (read.value.shard.sessions.get(nodeId)?.incarnation === incarnation) {
    observations.rooms.note(owner, roomOf(read.value.shard, request), nowMs);
    observations.awaitedCopies.note(owner, request.awaitedCopies, nowMs);
  }
  const store = storeNewsOf(read.value, request);
  // The store comes first, so that the planner never sees the mover without it.
  const notes = [
    storeNoteOf(read.value, request) ?? [],
    emptyNoteOf(read.value, request) ?? [],
    oldCopiesNoteOf(read.value, request) ?? [],
  ].flat();
  for (const note of notes) {
    const noted = await ask(groups, group, "done", { command: note }, context);
    if (!noted.ok) return noted;
  }
  const { shard } = notes.length === 0 ? read.value : sourceOf(groups, group);
  const status = statusOf(request);
  const deleted = [...request.deleted, ...handedOnDeletions(shard, nodeId)];
  const known = liveMover(shard, nodeId);
  const isKnown =
    known?.incarnation === incarnation &&
    known.address === address &&
    known.zone === groups.rootState.nodes.get(nodeId)?.zone;
  if (isKnown && deleted.length === 0 && sameStatus(known, status)) {
    return ok({ header: headerOf(groups, group), ...ordersOf(shard, request, status), ...store });
  }
  const unread = isKnown ? undefined : await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const { dataUuid = "", zone = "" } = groups.rootState.nodes.get(nodeId) ?? {};
  const mover = { incarnation, dataUuid, address, zone };
  const command = { kind: "checkIn", nodeId, mover, status, deleted } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  if (!answered.ok) return answered;
  const orders = ordersOf(sourceOf(groups, group).shard, request, status);
  return ok({ header: answered.value.header, ...orders, ...store });
};

function roomOf(
  shard: ShardState,
  { owner, room, usesOwnTool }: api.CheckInRequest,
): api.CheckInRequest["room"] {
  if (room === undefined || usesOwnTool !== true) return room;
  return { ...room, refused: copiesRefusedBy(shard, owner.nodeId) };
}

/** undefined: the shard has this list already. */
function emptyNoteOf(
  { shard }: ViewSource,
  { emptyRangeIds: rangeIds = [], owner }: api.CheckInRequest,
): NoteEmpty | undefined {
  const known = shard.moves.emptyRanges.get(owner.nodeId) ?? [];
  const isSame = known.length === rangeIds.length && known.every((id, at) => id === rangeIds[at]);
  return isSame ? undefined : { kind: "noteEmpty", ...owner, rangeIds };
}

/** The lists are sorted, so that their order is no change to log. */
function statusOf({
  protocol = 1,
  reached,
  storeError,
  storeFault,
  unreachable,
  usesOwnTool,
}: api.CheckInRequest): MoverStatus {
  return {
    protocol: usesOwnTool === true ? OWN_TOOL_PROTOCOL : Math.min(protocol, COPIES_PROTOCOL),
    storeError: storeError && storedText(storeError, storeFault),
    unreachable: unreachable?.toSorted(),
    reached: reached?.toSorted(),
  };
}

function sameStatus(a: MoverStatus, b: MoverStatus): boolean {
  return bytesEqual(encode(moverStatusCodec, a), encode(moverStatusCodec, b));
}

/** This server may not have applied the node's own report yet. */
function ordersOf(
  shard: ShardState,
  request: api.CheckInRequest,
  status: MoverStatus | undefined,
): Omit<api.CheckInAnswer, "header"> {
  const { checks, dataChecks, minimums } = shard.moves;
  const { nodeId } = request.owner;
  const check = checks.get(nodeId);
  const isAwaited = check !== undefined && check.findingCount === undefined;
  const orders = {
    deletions: deletionsFor(shard, request),
    checkId: isAwaited ? check.checkId : (0 as Revision),
  };
  if (status?.protocol !== COPIES_PROTOCOL) return orders;
  const changed = Math.max(0, ...minimums.toValues().map(({ revision }) => revision));
  return {
    ...orders,
    protocol: COPIES_PROTOCOL,
    keyspacesRevision: (changed as Revision) || undefined,
    probes: probesFor(shard, nodeId),
    checksData: (isAwaited && dataChecks.get(nodeId)?.checksData) || undefined,
    knowsSlowNodes: true,
  };
}

/** An owner that reaches none of its replicas needs to know whether they reach each other. */
function probesFor(shard: ShardState, nodeId: string): readonly api.MoverAddress[] | undefined {
  const others = new Set<string>();
  for (const [reporterId, { unreachable }] of shard.moves.movers.entries()) {
    if (unreachable?.includes(nodeId) !== true || liveMover(shard, reporterId) === undefined)
      continue;
    for (const id of unreachable) if (id !== nodeId) others.add(id);
  }
  const probes = [...others].flatMap((id) => addressOf(shard, id) ?? []);
  return probes.length === 0 ? undefined : probes.slice(0, PROBES_MAX);
}
