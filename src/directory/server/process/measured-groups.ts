/**
 * Starts a server's groups on a disk and a network that are measured (law 43). One clock and one
 * probe serve both users of the figures: the pace, which must act within seconds, and the vitals,
 * which must not raise a false alarm.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import { smallest } from "../../../common/base/collections/extremes.ts";
import { patienceWithin } from "../../../common/wire/asked-patience.ts";
import { BASE_DURATION_MS } from "../../machine/shard/state.ts";
import { votersOf } from "../../raft/configuration.ts";
import { ticksPerSleep } from "../../raft/idle.ts";
import { serversOf } from "../../replica/host.ts";
import { accessesOf } from "../features/cluster/operated-group.ts";
import { Vitals } from "../../health/findings/vitals.ts";
import type { ClusterGroups, ShardGroup } from "../groups/cluster-groups.ts";
import { type GroupsOptions, type ServerGroups, startGroups } from "../groups/groups.ts";
import type { Led } from "../groups/silence.ts";
import { HeldTime } from "../peers/pace/held-time.ts";
import { type LedShard, OwnDelay } from "../peers/pace/own-delay.ts";
import type { Load } from "../peers/pace/own-time.ts";
import { PaceGauge } from "../peers/pace/pace-gauge.ts";

/** With the election timeout, this is as long as a peer's connection may be silent. */
const ELECTION_PATIENCE_MS_MAX = 1_000;

export interface MeasuredGroups extends ServerGroups {
  readonly pace: PaceGauge;
  readonly vitals: Vitals;
  /** Ticks the gauges and the groups. The tick was due `plannedMs` after the last one. */
  tick(takesPart: boolean, plannedMs: number): void;
}

export function startMeasured(
  options: Omit<GroupsOptions, "pace" | "ownDelay" | "heldTime"> & {
    readonly leaseDelayMs?: () => number;
  },
): MeasuredGroups {
  const { clock, config, servers } = options;
  const { self } = servers;
  const others = (): readonly ServerId[] => servers.others;
  const voters = (): readonly ServerId[] => {
    const { configuration } = started.groups.root.replica.core.configuration;
    return serversOf(votersOf(configuration)).filter((server) => server !== self);
  };
  const shared = { ...options, tickMs: config.raft.tickMs, others };
  const pace: PaceGauge = new PaceGauge({
    ...shared,
    voters,
    probe: (one) => vitals.probe(one),
    patienceMs: () => sparedPatienceMs(started.groups),
  });
  const store = pace.timed(options.store);
  const vitals = new Vitals({ ...shared, self, store, awakeMs: () => pace.ownMs() });
  const { transport } = vitals;
  // A session without a lease ends too.
  const leaseMs = (): number => Math.min(BASE_DURATION_MS, shortestLeaseMs(started.groups));
  const ownDelay: OwnDelay = new OwnDelay(clock.nowMs(), leaseMs);
  const heldTime = new HeldTime(clock.nowMs());
  const started = startGroups({
    ...options,
    pace,
    ownDelay,
    heldTime,
    store: vitals.store,
    transport,
  });
  started.host.onHeard = (from) => vitals.onHeard(from);
  const tick = (takesPart: boolean, plannedMs: number): void => {
    const { groups, host } = started;
    vitals.tick(plannedMs);
    const usual = pace.tick(loadOf(groups), takesPart, plannedMs);
    const queuedMs = options.leaseDelayMs?.() ?? 0;
    const nowMs = clock.nowMs();
    const behind = ownDelay.tick(ledShards(groups), { nowMs, plannedMs, queuedMs });
    const silent = [...groups.shards.values()].filter((one) =>
      one.silence.tick(ledOf(groups, one, nowMs)),
    );
    const wanted = new Set([...behind, ...silent.map(({ access }) => access.group)]);
    const heldGroups = heldTime.tick(wanted, nowMs, plannedMs);
    for (const { access, silence } of silent) if (!heldGroups.has(access.group)) silence.end();
    const sleepTicks = pace.allowSleep(takesPart && host.isIdle ? ticksPerSleep(config.raft) : 1);
    host.tick(usual, { sleepTicks }, heldGroups);
  };
  return { ...started, pace, vitals, tick };
}

/** An election that waits for a crowded leader must still come in time for every lease. */
function sparedPatienceMs(groups: ClusterGroups): number {
  const askedMs = groups.patienceMs();
  if (askedMs === undefined) return 0;
  return Math.floor(
    Math.min(ELECTION_PATIENCE_MS_MAX, patienceWithin(shortestLeaseMs(groups), askedMs)),
  );
}

function shortestLeaseMs({ rootState: { keyspaces } }: ClusterGroups): number {
  return smallest(keyspaces.toValues().map(({ settings }) => settings.leaseDurationMs));
}

function ledShards({ shards }: ClusterGroups): LedShard[] {
  const led: LedShard[] = [];
  for (const { access, state } of shards.values()) {
    if (!access.isLeader || state.sessions.size === 0) continue;
    const { appliedIndex, core } = access.replica;
    led.push({ group: access.group, lastIndex: core.lastIndex, appliedIndex });
  }
  return led;
}

function ledOf(
  { rootState: root }: ClusterGroups,
  { access, counts, state }: ShardGroup,
  nowMs: number,
): Led | undefined {
  const { leaderTimeMs: logTimeMs, term } = access.replica.core;
  if (logTimeMs === undefined) return undefined;
  return { state, root, term, logTimeMs, nowMs, stamp: counts.changes + counts.otherChanges };
}

/** Entries count too, since peers bring requests. Large entries and reads count as several. */
function loadOf(groups: ClusterGroups): Load {
  const accesses = accessesOf(groups);
  const requests = accesses.reduce((sum, { counts: { proposals, reads }, replica }) => {
    const asked = proposals.applied + proposals.notApplied + proposals.unknown;
    const read = reads.linearizable + reads.atLeast + reads.local;
    const logged = replica.core.lastIndex + replica.core.logBytes / 1_024;
    return sum + asked + read + replica.pendingProposals + logged;
  }, groups.readSlices.totalCost / 16);
  return { requests, groups: accesses.length };
}
