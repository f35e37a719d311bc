/**
 * The placement controller of one shard (law 34). Every server observes; the shard's leader also
 * runs the planner and proposes its moves as ordinary grants. Each grant names the epoch and the
 * descriptor revision that it expects, so a late or deposed controller changes nothing.
 */

import type { Bytes } from "../../../base/bytes.ts";
import type { Revision } from "../../../base/brands.ts";
import { LoadAdvisor } from "../../../balancer/by-load/advisor.ts";
import { loadReader } from "../../../balancer/by-load/reader.ts";
import { Observations } from "../../../balancer/observations.ts";
import { plan } from "../../../balancer/planner.ts";
import { Readiness } from "../../../balancer/readiness/readiness.ts";
import { type Move, TUNING } from "../../../balancer/types.ts";
import { automaticKeyspaces, clusterView, type ViewSource } from "../../../balancer/view.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { blockedKeyspaces } from "../../../machine/shard/restore/gate.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ClusterGroups, ShardGroup } from "../../groups/cluster-groups.ts";
import { loadsOf } from "../load/shard-loads.ts";
import { HandOvers } from "./hand-overs.ts";
import { LoadDuties } from "./load-duties.ts";
import { nextRegistrySync } from "./registry-sync.ts";
import { RootContact } from "./root-contact.ts";
import { CopyDuties } from "./copy-duties.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { roomOf } from "../../../machine/shard/grants/pacing.ts";

/** Between plans while no range and no registration changes: waits and residence times run out. */
const IDLE_MS = 250;
const STEP_TIMEOUT_MS = 2_000;

export class PlacementController {
  readonly #groups: ClusterGroups;
  readonly #shard: ShardGroup;
  readonly #handOvers: HandOvers;
  readonly #contact: RootContact;
  readonly #copies: CopyDuties;
  readonly #advisor: LoadAdvisor;
  readonly #byLoad: LoadDuties;
  readonly #observations = new Observations();
  readonly #cursors = new Map<number, Bytes>();
  readonly #readiness = new Readiness((hasAnswers) => this.#onReport(hasAnswers));
  #isBusy = false;
  #awaitsSlots = false;
  #awaitsReview = false;
  /** The events up to this revision have been observed. */
  #observedRevision = 0;
  #round = 0;
  #dueAtMs = 0;
  /** The last change of a range and the root's revision, as of the last round. */
  #seen = "";

  constructor(groups: ClusterGroups, shard: ShardGroup, logger: Logger) {
    this.#groups = groups;
    this.#shard = shard;
    this.#handOvers = new HandOvers(this.#readiness, logger, (command, reason) =>
      this.#submit(command, reason),
    );
    this.#contact = new RootContact(groups, shard, logger);
    this.#copies = new CopyDuties(logger, (command) => this.#submit(command));
    this.#advisor = new LoadAdvisor(loadReader(() => loadsOf(groups, shard)));
    this.#byLoad = new LoadDuties(this.#advisor, logger, (command) =>
      this.#submit(command, "load"),
    );
  }

  /** The state as it is now. Reading it does not disturb the plans. */
  source(): ViewSource {
    const { access, state } = this.#shard;
    const nowMs = this.#groups.clock.nowMs();
    const observations = this.#observations;
    const logTimeMs =
      access.replica.core.leaderTimeMs ?? state.timeMs + observations.ageMs(state.revision, nowMs);
    const root = this.#groups.rootState;
    const advisor = this.#advisor;
    const source = { root, shard: state, observations, nowMs, logTimeMs, advisor };
    const { isLeaderReady, term } = access.replica.core;
    this.#readiness.noteTerm(source, isLeaderReady ? term : undefined);
    return {
      ...source,
      cursors: new Map(),
      readiness: isLeaderReady ? this.#readiness : undefined,
    };
  }

  get moveCounts(): Readonly<Record<string, number>> {
    return this.#handOvers.moveCounts;
  }

  tick(): void {
    const { history, state } = this.#shard;
    const nowMs = this.#groups.clock.nowMs();
    this.#observations.noteRevision(state.revision, nowMs);
    const seen = `${history.lastEventAt(history.revision)} ${this.#groups.rootState.revision}`;
    if (this.#isBusy || (seen === this.#seen && nowMs < this.#dueAtMs)) return;
    this.#seen = seen;
    this.#dueAtMs = nowMs + IDLE_MS;
    this.#observe(this.source());
    if (!this.#contact.check(nowMs)) return;
    const steps = this.#nextSteps();
    if (steps.length === 0) return this.#awaitSlots();
    this.#isBusy = true;
    const { revision } = state;
    void Promise.all(steps).finally(() => {
      this.#isBusy = false;
      // The ranges of a large node take hundreds of plans, which should not wait for a tick each.
      const hasChanged = history.looksAfter(revision) >= TUNING.grantsMax;
      if (hasChanged) this.tick();
      else this.#awaitSlots();
    });
  }

  #observe(source: ViewSource): void {
    const { history, state } = this.#shard;
    const sessions = new Map<string, Revision>();
    for (const one of state.sessions.values()) sessions.set(one.nodeId, one.openedRevision);
    this.#observations.noteSessions(sessions, source.nowMs);
    const seenRevision = Math.max(history.floor, this.#observedRevision) as Revision;
    this.#observedRevision = history.revision;
    for (const { events } of history.after(seenRevision)) {
      for (const event of events) {
        this.#readiness.noteEvent(source, event);
        this.#observations.crashes.noteEvent(event, source.nowMs);
      }
    }
    this.#observations.crashes.observe(source.root, state, source.nowMs);
    this.#copies.observe(source);
    this.#readiness.observe(source);
    this.#handOvers.review(source);
  }

  /** A range that is ready for its hand-over is closed, so its grant does not wait for a plan. */
  #onReport(hasAnswers: boolean): void {
    this.#dueAtMs = 0;
    if (!hasAnswers || this.#awaitsReview) return;
    this.#awaitsReview = true;
    this.#groups.timers.afterReading(() => {
      this.#awaitsReview = false;
      this.#handOvers.review(this.source());
    });
  }

  /**
   * Only a few moves run at a time, and that of a small range ends well within a tick. So during a
   * repair the next plan follows when half of them have ended, and its moves share their syncs.
   */
  #awaitSlots(startedCount = this.#shard.state.moves.active.size): void {
    const moves = this.#shard.state.moves.active.toValues();
    if (this.#awaitsSlots || !moves.some(({ cause }) => cause === "repair")) return;
    this.#awaitsSlots = true;
    const stop = this.#shard.onNews(() => {
      stop();
      this.#groups.timers.afterReading(() => {
        this.#awaitsSlots = false;
        if (this.#shard.state.moves.active.size <= startedCount / 2) this.tick();
        else if (!this.#isBusy && this.#shard.access.isLeader) this.#awaitSlots(startedCount);
      });
    });
  }

  #nextSteps(): readonly Promise<unknown>[] {
    const source = { ...this.source(), cursors: this.#cursors };
    const sync = nextRegistrySync(source.root, source.shard);
    if (sync !== undefined) return [this.#submit(sync)];
    const copies = this.#copies.plan(source);
    const isAutomatic = automaticKeyspaces(source.root, source.shard).length > 0;
    const before = new Map(this.#cursors);
    // What a restore holds back would be refused, and would use up the plan's limits.
    const blocked = blockedKeyspaces(source.shard, source.logTimeMs);
    const view = isAutomatic ? clusterView(source) : undefined;
    const keyspaces = view?.keyspaces.filter(({ name }) => !blocked.has(name)) ?? [];
    const byLoad = view && this.#byLoad.plan(source, { ...view, keyspaces });
    const mayGo = ({ range }: Move): boolean =>
      range.ownerId !== undefined || !this.#advisor.parking.isParked(range.rangeId);
    const planned = [
      ...(view ? plan({ ...view, keyspaces }, this.#round++).filter(mayGo) : []),
      ...copies.grants.filter(({ keyspace }) => !blocked.has(keyspace)),
      ...(byLoad?.grants ?? []),
    ];
    const moves = paced(source.shard, planned);
    if (moves.length < planned.length) {
      // The next plan looks at the same ranges again, by when their nodes may have caught up.
      this.#cursors.clear();
      for (const [keyspaceId, key] of before) this.#cursors.set(keyspaceId, key);
      this.#dueAtMs = 0;
    }
    // A large keyspace is searched for unowned ranges over several ticks.
    if ([...this.#cursors].some(([id, key]) => before.get(id) !== key)) this.#dueAtMs = 0;
    return [...this.#handOvers.start(source, moves), ...copies.steps, ...(byLoad?.steps ?? [])];
  }

  /** Whether it was carried out. */
  async #submit(command: ShardCommand, reason?: string): Promise<boolean> {
    const request = { requestId: undefined, command, actor: "planner", reason };
    const outcome = await this.#shard.access.submitOnce(request, STEP_TIMEOUT_MS);
    return outcome.kind === "applied" && outcome.answer.result.kind !== "refused";
  }
}

/** Leaves out grants to nodes that have yet to see many earlier ones (machine's pacing.ts). */
function paced(shard: ShardState, moves: readonly Move[]): readonly Move[] {
  const counts = new Map<string, number>();
  return moves.filter(({ to: { nodeId } }) => {
    const [session, count] = [shard.sessions.get(nodeId), counts.get(nodeId) ?? 0];
    counts.set(nodeId, count + 1);
    return session === undefined || count < roomOf(shard, session);
  });
}
