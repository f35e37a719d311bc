/**
 * The planner's picture of one node. The registry describes the node's newest process, and the
 * shard may still, or already, have a session of another.
 */

import { OWN_TOOL_PROTOCOL } from "../../../common/base/cluster-version.ts";
import { faultIn } from "../../../common/base/text/faults.ts";
import { keepsState } from "../../machine/root/registry/state-keepers.ts";
import { stopRevisionsOf } from "../../machine/root/registry/stop-order.ts";
import { nodeProfile } from "../../machine/root/state.ts";
import type { NodeRecord } from "../../machine/root/types.ts";
import { hasCopiesProtocol, steppedDownAtMs } from "../../machine/shard/moves/in-sync.ts";
import type { Session } from "../../machine/shard/state.ts";
import { healthOf, type NodeSource } from "../observe/health.ts";
import type { Readiness } from "../observe/readiness/readiness.ts";
import { isSound } from "./rules/eligibility.ts";
import type { NodeView } from "./cluster.ts";
import { TUNING } from "../tuning.ts";

type Reports = { readonly readiness?: Readiness | undefined };

/** Whether the node has had a mover, and cannot keep copies now. */
export function isAway(source: NodeSource, nodeId: string): boolean {
  const record = source.shard.moves.movers.has(nodeId) && source.root.nodes.get(nodeId);
  return record ? !isSound(nodeView(source, record)) : false;
}

export function nodeView(source: NodeSource & Reports, record: NodeRecord): NodeView {
  const { blame, processes } = source.observations;
  const { nodeId, incarnation, dataUuid, capacity, labels } = record;
  const { isDrained, isLeaving, keyspaces } = nodeProfile(source.root, nodeId);
  const session = source.shard.sessions.get(nodeId);
  // Every round does this for every node, and spreading several objects would take much longer.
  const down: NodeView = {
    nodeId,
    incarnation,
    dataUuid,
    capacity,
    labels,
    keyspaces,
    keepsState: keepsState(source.root, nodeId, session?.incarnation),
    blame: blame.ofNode(nodeId, source.nowMs),
    isDraining: isDrained || isLeaving,
    isDrained,
    awayMs: source.observations.awayMs(nodeId, source.nowMs),
    health: "down",
    upMs: 0,
  };
  const health = session === undefined ? "down" : healthOf(source, record, session);
  if (session === undefined || health === "down") return down;
  const run = processes.runs.get(nodeId);
  const upMs = run?.isRestart
    ? source.nowMs - run.startMs
    : source.observations.ageMs(session.openedRevision, source.nowMs);
  const isRegistered = session.incarnation === incarnation;
  const leaves = isRegistered ? isLeaving : run?.isLeaving === true;
  const process: Partial<NodeView> = {
    incarnation: session.incarnation,
    isLeaving: leaves,
    isDraining: isDrained || leaves,
    health,
    upMs,
    member: isRegistered ? source.root.nodeMembers.get(nodeId) : run?.member,
    isEstablished: blame.isEstablished(nodeId),
  };
  const stop = leaves ? stopView(source, nodeId) : undefined;
  return Object.assign(down, process, moverView(source, session), stop);
}

function stopView({ readiness, root }: NodeSource & Reports, nodeId: string): Partial<NodeView> {
  const report = readiness?.processes.get(nodeId)?.lastReport;
  return {
    stopRevision: stopRevisionsOf(root).get(nodeId),
    isInHurry: report !== undefined && report.canPaceStop !== true,
  };
}

function moverView(source: NodeSource, session: Session): Partial<NodeView> {
  const { logTimeMs, nowMs, observations, shard } = source;
  const mover = shard.moves.movers.get(session.nodeId);
  if (mover?.incarnation !== session.incarnation) return { hasMover: false };
  const steppedDownMs = logTimeMs - (steppedDownAtMs(shard, session.nodeId) ?? -Infinity);
  return {
    hasMover: true,
    usesOwnTool: mover.protocol === OWN_TOOL_PROTOCOL,
    enforcesMinInSync: hasCopiesProtocol(shard, session.nodeId),
    storeError: mover.storeError,
    storeFault: mover.storeError === undefined ? undefined : faultIn(mover.storeError),
    room: observations.rooms.of(session, nowMs),
    hasNewStore: shard.moves.newStores.has(session.nodeId),
    unreachableIds: mover.unreachable,
    hasSteppedDown: steppedDownMs < TUNING.stepDownMs,
  };
}
