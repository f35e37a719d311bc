/**
 * The checkers of one group put together: they see every step of every replica, every message that
 * leaves, every entry that a machine applies, and what each disk holds.
 */

import type { LogIndex, ReplicaId, ServerId } from "../../../src/common/base/brands.ts";
import type {
  AppliedEntry,
  EntryMeta,
  GroupMachine,
} from "../../../src/directory/machine/group.ts";
import type { Configuration } from "../../../src/directory/raft/configuration.ts";
import type { RaftCore } from "../../../src/directory/raft/core.ts";
import type { Outbound } from "../../../src/directory/raft/output.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import type { RaftBounds } from "../../../src/directory/server/groups/groups.ts";
import { LeadersChecker } from "../checkers/raft/p01-leaders.ts";
import { checkDurable } from "../checkers/raft/p02-durable.ts";
import { checkLogMatching } from "../checkers/raft/p03-log-matching.ts";
import { checkLeaderLog } from "../checkers/raft/p04-leader-log.ts";
import { CommittedChecker } from "../checkers/raft/p05-committed.ts";
import { checkMatchIndexes } from "../checkers/raft/p06-match-index.ts";
import { ConfigurationsChecker } from "../checkers/raft/p08-configurations.ts";
import { checkOffer, checkSnapshots } from "../checkers/raft/p10-snapshots.ts";
import { LogTimeChecker } from "../checkers/p19-log-time.ts";
import { checkWaiting } from "../checkers/p22-bounds.ts";
import { StalledLeadersChecker } from "../checkers/p28-stalled-leaders.ts";
import type { GroupHistory, Step } from "./group-history.ts";
import { must } from "./must.ts";
import type { Oracle } from "./oracle.ts";
import type { DurableLog } from "../servers/store-model.ts";

export interface GroupPropertiesOptions<Request, Answer, Event> {
  readonly history: GroupHistory;
  readonly oracle: Oracle<Request, Answer, Event>;
  readonly diskOf: (replica: ReplicaId) => DurableLog;
  /** Clocks run within their bound: log time can be held to it. */
  readonly ownersAreBound: boolean;
  readonly raftBounds: RaftBounds;
  /** Told of who takes part, each time that another configuration is committed. */
  readonly onConfiguration: (before: Configuration, after: Configuration) => void;
}

/** Some elections more than a leader gives its disk (raft/leader/leadership.ts). */
const STALLED_TICKS_MAX = 72;

export class GroupProperties<Request, Answer, Event> {
  readonly #options: GroupPropertiesOptions<Request, Answer, Event>;
  readonly #leaders = new LeadersChecker();
  readonly #logTime = new LogTimeChecker();
  readonly #configurations: ConfigurationsChecker;
  readonly #committed: CommittedChecker;
  readonly #stalledLeaders = new StalledLeadersChecker(STALLED_TICKS_MAX);

  constructor(options: GroupPropertiesOptions<Request, Answer, Event>) {
    this.#options = options;
    const { history, diskOf } = options;
    this.#configurations = new ConfigurationsChecker(history, diskOf);
    this.#committed = new CommittedChecker({
      history,
      diskOf,
      onCommitted: (entry) => this.#onCommitted(entry),
    });
  }

  onStep(step: Step): void {
    const { history, diskOf } = this.#options;
    this.#leaders.onStep(step);
    checkLogMatching(history, step);
    checkLeaderLog(history, step);
    this.#committed.onStep(step);
    checkMatchIndexes(step, diskOf);
    this.#configurations.onStep(step);
    checkSnapshots(history, step);
    checkWaiting(this.#options.raftBounds, step);
    this.#stalledLeaders.onStep(step);
  }

  onSend(server: ServerId, self: ReplicaId, outbound: Outbound): void {
    this.#leaders.onSend(server, outbound);
    this.#configurations.onSend(self, outbound);
    checkDurable(this.#options.diskOf(self), outbound, self);
    checkOffer(this.#options.history, server, outbound);
  }

  onApplied(
    who: string,
    machine: GroupMachine<Request, Answer, Event>,
    meta: EntryMeta,
    applied: AppliedEntry<Answer, Event>,
  ): void {
    this.#options.oracle.check(who, machine, meta, applied);
  }

  /** A replica's machine holds this state, which its snapshot stands for or has given it. */
  onState(who: string, index: number, digest: string): void {
    this.#options.oracle.checkState(who, index, digest);
  }

  onRestart(server: ServerId, core: RaftCore): void {
    this.#leaders.onRestart(server, core.term);
    const { commitIndex } = core.status();
    this.#committed.onRestart(server, commitIndex, (index) => core.entryAt(index as LogIndex));
  }

  onCut(entries: readonly Entry[], byTerm: number): void {
    this.#committed.onCut(entries, byTerm);
  }

  #onCommitted(entry: Entry): void {
    const { history, oracle, ownersAreBound, onConfiguration } = this.#options;
    const made = history.madeAt(entry);
    must(made !== undefined, 3, `nobody has made ${entry.term}/${entry.index}`);
    if (ownersAreBound) this.#logTime.onCommitted(made);
    const configuration = this.#configurations.onCommitted(entry);
    if (configuration !== undefined) onConfiguration(history.configuration, configuration);
    oracle.onCommitted(entry);
  }
}

/** The checkers of both groups, whatever their machines. */
export interface Properties {
  readonly root: GroupProperties<never, never, never>;
  readonly shard: GroupProperties<never, never, never>;
}
