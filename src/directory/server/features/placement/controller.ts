/**
 * The placement controller of one shard (law 34). Every server observes; the shard's leader also
 * runs the planner and has its steps carried out. Each command names the epoch and the
 * descriptor revision that it expects, so a late or deposed controller changes nothing.
 */

import { SurplusCopies } from "../../../balancer/choose/surplus.ts";
import type { CopiesView } from "../../../balancer/view/copies.ts";
import { copiesView } from "../../../balancer/view/read-copies.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import { LoadAdvisor } from "../../../balancer/choose/by-load/advisor.ts";
import { NODES_PER_MS, Planner } from "../../../balancer/planner.ts";
import { isUnchanged } from "../../../balancer/observe/processes.ts";
import { Readiness } from "../../../balancer/observe/readiness/readiness.ts";
import { TUNING } from "../../../balancer/tuning.ts";
import { automaticKeyspaces, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";
import type { Schedule, Work } from "../../groups/duty-runner.ts";
import { loadsOf } from "../load/shard-loads.ts";
import { Executor } from "./executor.ts";
import { GrantWindow } from "./grant-window.ts";
import { logAborts, moveUpkeep } from "./move-upkeep.ts";
import { RootContact } from "./root-contact.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { type BarInheritance, barOf, NO_BAR } from "../../../machine/shard/grants/inheritance.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { SLICE_SIZE } from "../../../machine/shard/grants/pacing.ts";

const NODES_PER_ENTRY = 1_000;

/** With more nodes crashing than this, the release is at fault, and moving ranges does not help. */
const NODES_MAX = 1_000;

/** The least time between two looks at the moves. */
const UPKEEP_EVERY_MS = 200;
/** In a large fleet, rounds begin so many times their own length apart, up to a limit. */
const LENGTHS_PER_GAP = 5;
const MEASURED_GAP_MS_MAX = 1_000;

export class PlacementController {
  readonly shard: ShardGroup;
  readonly executor: Executor;
  readonly #groups: ClusterGroups;
  readonly #logger: Logger;
  readonly #contact: RootContact;
  readonly #advisor: LoadAdvisor;
  readonly #surplus = new SurplusCopies();
  readonly #planner: Planner;
  readonly #window: GrantWindow;
  readonly #readiness = new Readiness((hasAnswers) => this.#onReport(hasAnswers));
  #lastUpkeep: { readonly atMs: number; readonly logTimeMs: number } | undefined;
  #schedule: Schedule | undefined;
  #awaitsSlots = false;
  #awaitsReview = false;
  /** The events up to this revision have been observed. */
  #observedRevision = 0;
  /** The stamp at which the shard was last found to know all that it needs of the registry. */
  #syncedStamp: number | undefined;
  #restsUntilMs = -Infinity;
  /** The last round has read the ranges of a large outage. */
  #hasQueued = false;

  constructor(groups: ClusterGroups, shard: ShardGroup, logger: Logger) {
    this.#groups = groups;
    this.shard = shard;
    this.#logger = logger;
    this.#contact = new RootContact(groups, shard, logger);
    this.#advisor = new LoadAdvisor(() => loadsOf(groups, shard));
    this.#planner = new Planner(this.#readiness, this.#advisor);
    this.executor = new Executor(shard, this.#advisor, logger);
    this.#window = new GrantWindow({
      source: () => this.source(),
      start: (source, steps) => this.executor.start(source, steps),
      onNews: shard.onNews,
    });
  }

  /** The state as it is now. Reading it does not disturb the plans. */
  source(): ViewSource {
    const { access, counts, silence, state } = this.shard;
    const nowMs = this.#groups.clock.nowMs();
    const { observations } = this.#planner;
    const logTimeMs =
      access.replica.core.leaderTimeMs ?? state.timeMs + observations.ageMs(state.revision, nowMs);
    const root = this.#groups.rootState;
    const { isLeaderReady, term } = access.replica.core;
    const source = {
      root,
      shard: state,
      observations,
      nowMs,
      logTimeMs,
      stamp: root.revision + counts.otherChanges + counts.changes,
      isHeld: silence.isHeld,
      missingIds: silence.missingIds,
      advisor: this.#advisor,
      cursors: new Map(),
      readiness: isLeaderReady ? this.#readiness : undefined,
    };
    this.#readiness.noteTerm(source, isLeaderReady ? term : undefined);
    return source;
  }

  /** This runs on every tick, even during a round. */
  tick(): undefined {
    this.#noteRevision();
    this.#window.advance();
  }

  /** The ages of ranges derive from this. */
  #noteRevision(): void {
    this.#planner.observations.noteRevision(this.shard.state.revision, this.#groups.clock.nowMs());
  }

  runRound(schedule: Schedule): Work {
    this.#schedule = schedule;
    const { clock } = this.#groups;
    const [startMs, { size }] = [clock.nowMs(), this.shard.state.sessions];
    if (startMs < this.#restsUntilMs) {
      schedule.dueIn(this.#restsUntilMs - startMs);
      return undefined;
    }
    const work = this.#startRound(schedule);
    if (size > TUNING.unspacedSessionsMax || this.#hasQueued) {
      const gapMs = Math.min(MEASURED_GAP_MS_MAX, LENGTHS_PER_GAP * (clock.nowMs() - startMs));
      this.#restsUntilMs = startMs + Math.max(size / NODES_PER_MS, gapMs);
    }
    return work;
  }

  #startRound(schedule: Schedule): Work {
    const { history, state } = this.shard;
    this.#hasQueued = false;
    this.#noteRevision();
    this.#observe(this.source());
    if (!this.#contact.check(this.#groups.clock.nowMs())) {
      this.#planner.rest();
      this.#window.clear();
      return undefined;
    }
    const steps = this.#nextSteps();
    if (steps.length === 0) return this.#awaitSlots();
    const { revision } = state;
    return Promise.all(steps).finally(() => {
      // The ranges of a large node take hundreds of plans, which should not wait for a tick each.
      if (history.looksAfter(revision) >= TUNING.grantsMax) schedule.runNow();
      else this.#awaitSlots();
    });
  }

  #observe(source: ViewSource): void {
    const { history, state } = this.shard;
    const seenRevision = Math.max(history.floor, this.#observedRevision) as Revision;
    if (seenRevision > this.#observedRevision)
      for (const one of state.sessions.values())
        this.#readiness.acceptances.doubt(one, source.nowMs);
    this.#observedRevision = history.revision;
    const events = [...history.after(seenRevision)].flatMap((entry) => entry.events);
    this.#planner.observe(source, events, this.shard.access.isLeader);
    this.executor.review(source);
  }

  /** A range that is ready for its hand-over is closed, so its grant does not wait for a plan. */
  #onReport(hasAnswers: boolean): void {
    this.#schedule?.dueIn(0);
    if (!hasAnswers || this.#awaitsReview) return;
    this.#awaitsReview = true;
    this.#groups.timers.afterReading(() => {
      this.#awaitsReview = false;
      this.executor.review(this.source());
    });
  }

  /**
   * Only a few moves run at a time, and that of a small range ends well within a tick. So during a
   * repair the next plan follows when half of them have ended, and its moves share their syncs.
   */
  #awaitSlots(startedCount = this.shard.state.moves.active.size): undefined {
    const moves = this.shard.state.moves.active.toValues();
    if (this.#awaitsSlots || !moves.some(({ cause }) => cause === "repair")) return;
    this.#awaitsSlots = true;
    const stop = this.shard.onNews(() => {
      stop();
      this.#groups.timers.afterReading(() => {
        this.#awaitsSlots = false;
        if (this.shard.state.moves.active.size <= startedCount / 2) this.#schedule?.runNow();
        else if (this.shard.access.isLeader) this.#awaitSlots(startedCount);
      });
    });
  }

  #nextSteps(): readonly Promise<unknown>[] {
    const source = this.source();
    const { root, shard, stamp } = source;
    const sync = isUnchanged(source, this.#syncedStamp) ? undefined : nextRegistrySync(root, shard);
    if (sync !== undefined) return [this.executor.submit(sync)];
    this.#syncedStamp = stamp;
    const bars = nextBar(source).map((command) => this.executor.submit(command));
    const wideStamp = root.revision + this.shard.counts.otherChanges;
    const view = this.#planner.view(source, wideStamp, this.#window);
    const { dueInMs, queued, steps } = this.#planner.choose(view);
    if (dueInMs !== undefined) this.#schedule?.dueIn(dueInMs);
    const started = this.executor.start(view.source, steps);
    this.#hasQueued = queued !== undefined;
    this.#window.add(source, queued ?? []);
    return [...bars, ...started, ...this.#keepUp(view.source, view.copies)];
  }

  #keepUp(source: ViewSource, planned: CopiesView | undefined): readonly Promise<unknown>[] {
    const { active, movers, retired, settling } = source.shard.moves;
    const { atMs = -Infinity, logTimeMs = Infinity } = this.#lastUpkeep ?? {};
    if (movers.size === 0 || source.nowMs - atMs < UPKEEP_EVERY_MS) return [];
    this.#lastUpkeep = { atMs: source.nowMs, logTimeMs: source.shard.timeMs };
    logAborts(source, logTimeMs, this.#logger);
    const isQuiet = [active, retired, settling].every(({ size }) => size === 0);
    if (isQuiet && this.#surplus.resizedIds(source.root).length === 0) return [];
    const copies = planned ?? copiesView(source, []);
    const commands = [...moveUpkeep(source, copies), ...this.#surplus.next(source, copies.cluster)];
    return commands.map((command) => this.executor.submit(command));
  }
}

// Keeps the shard's list of the nodes that inherit no ranges at a restart (law 44) equal to the
// nodes whose crashes the leader is watching.

/** Returns the command that is due, if one is. */
function nextBar({ observations, root, shard }: ViewSource): BarInheritance[] {
  const crashing = observations.blame.watchedNodeIds();
  const automatic = crashing.length === 0 ? [] : automaticKeyspaces(root, shard);
  const watched = automatic.length === 0 ? [] : crashing;
  const nodeIds = watched.slice(0, NODES_MAX).toSorted(compareStrings);
  const keyspaceIds = automatic.map(({ terms }) => terms.keyspaceId);
  const [wanted, present] = [
    nodeIds.length === 0 ? NO_BAR : { nodeIds, keyspaceIds },
    barOf(shard),
  ];
  const isSame =
    wanted.nodeIds.join() === present.nodeIds.join() &&
    wanted.keyspaceIds.join() === present.keyspaceIds.join();
  return isSame ? [] : [{ kind: "barInheritance", ...wanted }];
}

// What a shard has yet to learn from the root's registry of storage nodes: the data directories of
// sessions that were opened before the upgrade, and which nodes were removed. And that its grants
// are paced, once it has enough ranges to need them.

function nextRegistrySync(root: RootState, shard: ShardState): ShardCommand | undefined {
  if (shard.sliceSize === undefined) {
    const staged = shard.imports.toValues().reduce((sum, { draft }) => sum + draft.rowCount, 0);
    if (shard.rangesById.size + staged > SLICE_SIZE)
      return { kind: "paceGrants", sliceSize: SLICE_SIZE };
  }
  const sessions = shard.sessions.toValues().flatMap(({ identity, incarnation, nodeId }) => {
    // A node with a session cannot have been removed, so its id still names the same directory.
    const node = identity === undefined ? root.nodes.get(nodeId) : undefined;
    const isKnown = node !== undefined && node.incarnation >= incarnation;
    return isKnown ? [{ nodeId, incarnation, dataUuid: node.dataUuid }] : [];
  });
  if (sessions.length > 0) {
    return { kind: "identifySessions", sessions: sessions.slice(0, NODES_PER_ENTRY) };
  }
  if (root.nodeRemovedRevision === 0) return undefined;
  const rootRevision = root.nodeRemovedRevision;
  const nodeIds = [...shard.incarnations.entries()].flatMap(([nodeId, { incarnation }]) => {
    const isGone = !root.nodes.has(nodeId) && !shard.sessions.has(nodeId);
    return isGone && incarnation <= rootRevision ? [nodeId] : [];
  });
  if (nodeIds.length === 0) return undefined;
  return { kind: "forgetNodes", nodeIds: nodeIds.slice(0, NODES_PER_ENTRY), rootRevision };
}
