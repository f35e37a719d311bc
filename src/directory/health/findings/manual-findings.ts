/**
 * Unowned ranges of manual keyspaces. One whose owner has died is an outage, because nothing will
 * grant it again. One that was never granted, or was released, may be meant to have no owner.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import { keyspaceProfile, nodeProfile } from "../../machine/root/state.ts";
import type { Ledger } from "../../machine/shard/ledger/ledger.ts";
import { type LedgerCause, recordsIn } from "../../machine/shard/ledger/records.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeStatus } from "../../machine/shard/types.ts";
import type { Finding } from "../problems.ts";

const LOSSES = new Set<LedgerCause | undefined>(["expired", "restarted", "untrusted"]);
/** A count reads every range, so that of a large keyspace is reused: for 10 s with a million. */
const RANGES_PER_MS = 100;

interface Count {
  readonly lostCount: number;
  /** The last owner of one of them. */
  readonly nodeId: string | undefined;
  readonly untilMs: number;
}

type CauseFinder = (revision: Revision) => LedgerCause | undefined;

const COUNTS = new WeakMap<Keyspace, Count>();

export function* manualFindings(source: ViewSource): Generator<Finding> {
  const { root, shard } = source;
  for (const keyspace of shard.keyspaces.values()) {
    const { isClosed, terms, unownedCount } = keyspace;
    const { isDeleting, policy } = keyspaceProfile(root, terms.keyspaceId);
    if (unownedCount === 0 || policy.placement !== "manual" || isClosed || isDeleting) continue;
    const { lostCount, nodeId = "a node" } = countOf(source, keyspace);
    const count = Math.min(lostCount, unownedCount);
    const about = { subject: terms.name, keyspace: terms.name };
    const command = commandLine("keyspace update", [terms.name], { placement: "auto" });
    const remedy = `grant them to a running node, or let the cluster do that with \`${command}\``;
    if (count > 0) {
      const cause = `${nodeId} has lost its lease, and the keyspace is placed by hand`;
      const start = `start ${nodeId}, which has their data, and then grant them to it or run`;
      const isLocal = terms.dataKind === "local";
      const next = isLocal ? `${start} \`${command}\`` : remedy;
      yield { kind: "rangesUnowned", ...about, count, cause, remedy: next };
    }
    if (count === unownedCount) continue;
    const cause = "it is placed by hand, and they were released or never granted";
    yield { kind: "rangesUngranted", ...about, count: unownedCount - count, cause, remedy };
  }
}

function countOf(source: ViewSource, keyspace: Keyspace): Count {
  const known = COUNTS.get(keyspace);
  if (known !== undefined && source.nowMs < known.untilMs) return known;
  const { everGranted, ranges } = keyspace;
  const causeAt = causeFinder(source.shard.ledger, keyspace.terms.keyspaceId);
  let lostCount = 0;
  let nodeId: string | undefined;
  for (const row of everGranted ? ranges.toRows() : []) {
    const status = ranges.rows.status(row);
    if (status.owner !== undefined || status.epoch === 0) continue;
    if (!wasLost(source, status, causeAt)) continue;
    lostCount++;
    nodeId ??= status.holder?.nodeId;
  }
  const untilMs = source.nowMs + Math.floor(ranges.size / RANGES_PER_MS);
  const count = { lostCount, nodeId, untilMs };
  COUNTS.set(keyspace, count);
  return count;
}

/** If the range has changed since, or the history is too short, its last owner's state decides. */
function wasLost(
  { root, shard }: ViewSource,
  { descriptorRevision, holder }: RangeStatus,
  causeAt: CauseFinder,
): boolean {
  const cause = causeAt(descriptorRevision);
  if (cause === "released" || LOSSES.has(cause)) return cause !== "released";
  if (holder === undefined || shard.sessions.has(holder.nodeId)) return false;
  return !nodeProfile(root, holder.nodeId).isLeaving;
}

/** Tells how a revision has changed the keyspace. It decodes each block at most once. */
function causeFinder(ledger: Ledger | undefined, keyspaceId: number): CauseFinder {
  const causes = new Map<Revision, LedgerCause | undefined>();
  const readBlocks = new Set<number>();
  return (revision) => {
    if (ledger === undefined || causes.has(revision)) return causes.get(revision);
    causes.set(revision, undefined);
    const number = ledger.blockOf(revision);
    const blocks = readBlocks.has(number) ? [] : ledger.page(1, number).blocks;
    readBlocks.add(number);
    for (const { at } of blocks.flatMap(recordsIn)) {
      if ("cause" in at && at.keyspaceId === keyspaceId) causes.set(at.revision, at.cause);
    }
    return causes.get(revision);
  };
}
