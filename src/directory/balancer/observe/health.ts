/**
 * The health of a storage node, as its session shows it: up, silent or down.
 */

import type { NodeRecord } from "../../machine/root/types.ts";
import { isClosed, isSuperseded } from "../../machine/shard/ranges/ranges.ts";
import { BASE_DURATION_MS, BASE_KEYSPACE_ID, type Session } from "../../machine/shard/state.ts";
import type { Observations } from "./observations.ts";
import { isUnchanged, type Moment } from "./processes.ts";

export type NodeSource = Moment & { readonly observations: Observations };

/** "silent": its session is open, but it has missed renewals, or let a range go. */
export type Health = "up" | "silent" | "down";

/** Finding a session's interval takes a step for each of its keyspaces. */
const INTERVALS = new WeakMap<Session, { stamp: number | undefined; intervalMs: number }>();

/** The nodes whose health is "up", without the cost of their pictures. */
export function upNodeIds(source: NodeSource): string[] {
  const isUp = (session: Session): boolean => {
    const record = source.root.nodes.get(session.nodeId);
    return record !== undefined && healthOf(source, record, session) === "up";
  };
  const sessions = source.shard.sessions.toValues();
  return sessions.filter(isUp).map(({ nodeId }) => nodeId);
}

export function healthOf(source: NodeSource, record: NodeRecord, session: Session): Health {
  const { dataUuid, incarnation, nodeId } = record;
  // A later process may have registered and died before it replaced the one that has the session.
  if (session.incarnation !== incarnation && session.identity?.dataUuid !== dataUuid) return "down";
  const run = source.observations.processes.runs.get(nodeId);
  // A process whose successor has registered is taken for dead, unless it has renewed since.
  const isReplaced =
    session.incarnation < incarnation && (run?.renewedAtMs ?? 0) <= (run?.replacedAtMs ?? Infinity);
  return isReplaced || isSilent(source, session) ? "silent" : "up";
}

/**
 * A session outlasts short leases, and every grant prolongs it. So an open session is no sign of
 * life: a dead node would be granted its own lapsed ranges again and again.
 */
function isSilent(source: NodeSource, session: Session): boolean {
  const { logTimeMs, missingIds, shard } = source;
  if (missingIds?.has(session.nodeId) === true) return true;
  if (isClosed(shard, session) || isSuperseded(shard, session)) return true;
  // A renewal drops the changes that the node has seen. A range that it released without a
  // successor counts too, because that is what a node does just before it exits.
  const hasUnseenLoss = session.changes.some(
    (one) =>
      one.kind === "expired" || (one.kind === "released" && one.range.successor === undefined),
  );
  if (hasUnseenLoss) return true;
  const intervalMs = renewIntervalMs(source, session);
  const base = session.standings.get(BASE_KEYSPACE_ID);
  // Without it the last renewal is over ten seconds old, which is fine for long leases alone.
  if (base === undefined) return 2 * intervalMs <= BASE_DURATION_MS || !isExtended(session);
  const renewedAtMs = base.deadlineMs - BASE_DURATION_MS;
  // A shard split raises the floor of every session.
  const splitAt = (shard.handedOn.at(-1) ?? shard.origin)?.revision;
  const hasMissedChanges =
    session.changesFloor !== splitAt &&
    base.extensions.every(({ asOf }) => asOf < session.changesFloor);
  return hasMissedChanges || logTimeMs - renewedAtMs > 2 * intervalMs;
}

function renewIntervalMs(source: NodeSource, session: Session): number {
  const known = INTERVALS.get(session);
  if (known !== undefined && isUnchanged(source, known.stamp)) return known.intervalMs;
  let intervalMs = Infinity;
  for (const [keyspaceId, slots] of session.held.entries()) {
    const terms = slots.size > 0 ? source.shard.keyspaces.get(keyspaceId)?.terms : undefined;
    intervalMs = Math.min(intervalMs, terms?.renewIntervalMs ?? Infinity);
  }
  if (intervalMs === Infinity) intervalMs = BASE_DURATION_MS / 3;
  INTERVALS.set(session, { stamp: source.stamp, intervalMs });
  return intervalMs;
}

function isExtended({ standings }: Session): boolean {
  return standings.toValues().some(({ extensions }) => extensions.length > 0);
}
