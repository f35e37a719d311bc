// Each checker of raft's properties can fail: it is shown a world in which its property is broken.
import { expect, test } from "vitest";
import type {
  GroupId,
  ReplicaId,
  Revision,
  ServerId,
  Term,
} from "../../../../src/common/base/brands.ts";
import { EventHistory } from "../../../../src/directory/fanout/history.ts";
import {
  type Configuration,
  configurationOf,
  configurationToBytes,
  NO_CONFIGURATION,
} from "../../../../src/directory/raft/configuration.ts";
import type { Message } from "../../../../src/directory/raft/messages.ts";
import type { Output } from "../../../../src/directory/raft/output.ts";
import type { RaftStatus } from "../../../../src/directory/raft/inspect/status.ts";
import type { Entry, HardState } from "../../../../src/directory/raft/types.ts";
import { RAFT_BOUNDS } from "../../../../src/directory/server/groups/groups.ts";
import { GroupHistory, type Step } from "../../properties/group-history.ts";
import { DurableLog } from "../../servers/store-model.ts";
import { broken } from "../broken.ts";
import { logEntry } from "../../../kit/values.ts";
import { LeadersChecker } from "./p01-leaders.ts";
import { checkDurable } from "./p02-durable.ts";
import { checkLogMatching } from "./p03-log-matching.ts";
import { checkLeaderLog } from "./p04-leader-log.ts";
import { CommittedChecker } from "./p05-committed.ts";
import { checkMatchIndexes } from "./p06-match-index.ts";
import { ConfigurationsChecker } from "./p08-configurations.ts";
import { RemovedChecker } from "./p09-removed.ts";
import { checkOffer, checkSnapshots } from "./p10-snapshots.ts";
import { LogTimeChecker } from "../p19-log-time.ts";
import { checkHistory, checkWaiting } from "../p22-bounds.ts";
import { StalledLeadersChecker } from "../p28-stalled-leaders.ts";
import { excessOf } from "../p29-kept.ts";

const GROUP = 1 as GroupId;
const [ONE, TWO, THREE] = [1 as ReplicaId, 2 as ReplicaId, 3 as ReplicaId];
const BORN = configurationOf([ONE, TWO, THREE]);

interface StepFacts {
  readonly server?: number;
  readonly before?: Partial<RaftStatus>;
  readonly after?: object;
  readonly log?: readonly Entry[];
  readonly persist?: { entries: readonly Entry[]; truncateFrom?: number };
  readonly install?: object;
  readonly trueMs?: number;
}

/** A step of which only what matters is filled in. */
function step(facts: StepFacts): Step {
  const { server = 1, before, after, log = [], persist, install, trueMs = 0 } = facts;
  const usual = { role: "follower", term: 1, commitIndex: 0, progress: [], configuration: BORN };
  return {
    server: server as ServerId,
    group: GROUP,
    core: { entryAt: (index: number) => log[index - 1] } as unknown as Step["core"],
    before: { ...usual, ...before } as unknown as RaftStatus,
    after: { ...usual, ...after } as unknown as RaftStatus,
    input: { kind: "tick", nowMs: 0 } as unknown as Step["input"],
    output: { fetches: [], install, persist } as unknown as Output,
    trueMs,
  };
}

function diskWith(facts: { hardState?: Partial<HardState>; entries?: Entry[] }): DurableLog {
  const disk = new DurableLog();
  disk.hardState = { ...disk.hardState, ...facts.hardState };
  disk.entries = facts.entries ?? [];
  return disk;
}

function outbound(message: object, to = 2): { to: ReplicaId; message: Message } {
  return { to: to as ReplicaId, message: message as Message };
}

/** A history in which these are committed, each in its own term. */
function historyOf(...entries: readonly Entry[]): GroupHistory {
  const history = new GroupHistory(GROUP, BORN);
  for (const [at, one] of entries.entries()) {
    const prevTerm = entries[at - 1]?.term ?? 0;
    history.noteMade({ entry: one, prevTerm, stampedMs: 0 });
    history.noteCommitted(one, one.term);
  }
  return history;
}

const leads = { role: "leader", term: 2 };

test("1: two leaders of one term, a vote for two, and a term that goes back", () => {
  const leaders = new LeadersChecker();
  leaders.onStep(step({ server: 1, after: leads }));
  leaders.onStep(step({ server: 1, after: leads }));
  expect(broken(() => leaders.onStep(step({ server: 2, after: leads })))).toBe(1);
  const server = 1 as ServerId;
  const vote = { kind: "requestVoteReply", term: 2, granted: true };
  leaders.onSend(server, outbound(vote, 2));
  leaders.onSend(server, outbound(vote, 2));
  expect(broken(() => leaders.onSend(server, outbound(vote, 3)))).toBe(1);
  leaders.onRestart(server, 2);
  expect(broken(() => leaders.onRestart(server, 1))).toBe(1);
});

test("2: a term, a vote and entries that are sent before they are on disk", () => {
  const disk = diskWith({ hardState: { term: 2 as Term }, entries: [logEntry(1, 2)] });
  const ack = (matchIndex: number): object => ({
    kind: "appendEntriesReply",
    term: 2,
    result: { kind: "accepted", matchIndex },
  });
  checkDurable(disk, outbound(ack(1)), 1);
  expect(broken(() => checkDurable(disk, outbound(ack(2)), 1))).toBe(2);
  const heartbeat = { kind: "heartbeat", term: 3 };
  expect(broken(() => checkDurable(disk, outbound(heartbeat), 1))).toBe(2);
  const vote = { kind: "requestVoteReply", term: 2, granted: true };
  expect(broken(() => checkDurable(disk, outbound(vote), 1))).toBe(2);
});

test("3: an entry that differs, that nobody made, or that stands before its time", () => {
  const history = historyOf(logEntry(1, 1));
  const persisting = (...entries: Entry[]): Step => {
    return step({ after: leads, log: [logEntry(1, 1, 5), ...entries], persist: { entries } });
  };
  checkLogMatching(history, persisting(logEntry(2, 2, 5)));
  checkLogMatching(history, persisting(logEntry(2, 2, 5)));
  const other = logEntry(2, 2, 5, new Uint8Array([1]));
  expect(broken(() => checkLogMatching(history, persisting(other)))).toBe(3);
  expect(broken(() => checkLogMatching(history, persisting(logEntry(2, 2, 4))))).toBe(3);
  expect(broken(() => checkLogMatching(history, persisting(logEntry(2, 1, 6))))).toBe(3);
});

test("4: a leader without what was committed, and one that cuts its own log", () => {
  const history = historyOf(logEntry(1, 1), logEntry(2, 1));
  const elected = (...log: Entry[]): Step => step({ after: leads, log });
  checkLeaderLog(history, elected(logEntry(1, 1), logEntry(2, 1)));
  expect(broken(() => checkLeaderLog(history, elected(logEntry(1, 1))))).toBe(4);
  const persist = { entries: [], truncateFrom: 2 };
  const before = leads as Partial<RaftStatus>;
  expect(broken(() => checkLeaderLog(history, step({ before, after: leads, persist })))).toBe(4);
});

/** The disks are those of replicas 1, 2 and so on. */
function committedChecker(history: GroupHistory, ...disks: DurableLog[]): CommittedChecker {
  const diskOf = (replica: ReplicaId): DurableLog => disks[replica - 1] ?? diskWith({});
  return new CommittedChecker({ history, diskOf, onCommitted: () => {} });
}

test("5: committed with too few copies, differently at two servers, or cut off a quorum", () => {
  const log = [logEntry(1, 2)];
  const commits = (facts: StepFacts): Step => {
    return step({ log, ...facts, after: { commitIndex: 1, ...facts.after } });
  };
  const full = diskWith({ entries: log });
  const few = committedChecker(historyOf(), full, diskWith({}), diskWith({}));
  expect(broken(() => few.onStep(commits({ after: leads })))).toBe(5);
  const copy = diskWith({ entries: log });
  const committed = committedChecker(historyOf(), full, copy, diskWith({}));
  committed.onStep(commits({ after: leads }));
  committed.onStep(commits({ server: 2 }));
  const other = [logEntry(1, 2, 0, new Uint8Array([1]))];
  expect(broken(() => committed.onStep(commits({ server: 2, log: other })))).toBe(5);
  // By one that follows a leader of the past.
  committed.onCut(log, leads.term - 1);
  expect(broken(() => committed.onCut(log, leads.term))).toBe(5);
  copy.entries = [];
  expect(broken(() => committed.onCut(log, leads.term - 1))).toBe(5);
  const server = 3 as ServerId;
  expect(broken(() => committed.onRestart(server, 1, () => other[0]))).toBe(5);
  expect(broken(() => committed.onRestart(server, 2, () => undefined))).toBe(5);
});

test("5: committed with a quorum of one half only of a joint configuration, or of learners", () => {
  const log = [logEntry(1, 2)];
  const commits = (configuration: Configuration): Step => {
    return step({ log, before: { configuration }, after: { ...leads, commitIndex: 1 } });
  };
  const joint = { ...BORN, outgoing: [THREE], changeCount: 1 };
  const learning = { ...BORN, voters: [THREE], learners: [ONE, TWO], changeCount: 1 };
  const full = diskWith({ entries: log });
  const checker = committedChecker(historyOf(), full, full, diskWith({}));
  expect(broken(() => checker.onStep(commits(joint)))).toBe(5);
  expect(broken(() => checker.onStep(commits(learning)))).toBe(5);
  committedChecker(historyOf(), full, diskWith({}), full).onStep(commits(joint));
});

test("6: a match index that counts what is not on the follower's disk", () => {
  const log = [logEntry(1, 2)];
  const progress = [{ peer: 2, matchIndex: 1 }];
  const counts = step({ after: { ...leads, progress }, log });
  const hardState = { term: 2 as Term };
  checkMatchIndexes(counts, () => diskWith({ hardState, entries: log }));
  expect(broken(() => checkMatchIndexes(counts, () => diskWith({ hardState })))).toBe(6);
});

test("7: a follower that is the first to commit, and a count of an earlier term's entry", () => {
  const log = [logEntry(1, 1)];
  const full = diskWith({ entries: log });
  const follower = committedChecker(historyOf(), full, full, full);
  expect(broken(() => follower.onStep(step({ log, after: { commitIndex: 1 } })))).toBe(7);
  const after = { ...leads, commitIndex: 1 };
  expect(broken(() => follower.onStep(step({ log, after })))).toBe(7);
});

test("8: a leader without the votes of both halves, and configurations that leave one out", () => {
  const joint = { ...BORN, outgoing: [THREE], changeCount: 1 };
  const own = diskWith({ hardState: { term: 2 as Term, votedFor: ONE } });
  const history = historyOf();
  const checker = new ConfigurationsChecker(history, () => own);
  const elected = step({
    before: { role: "candidate", configuration: joint },
    after: { ...leads, self: 1 },
  });
  const vote = outbound({ kind: "requestVoteReply", term: 2, granted: true }, 1);
  checker.onSend(TWO, vote);
  expect(broken(() => checker.onStep(elected))).toBe(8);
  checker.onSend(THREE, vote);
  checker.onStep(elected);
  const placed = (configuration: Configuration): Entry => {
    return { ...logEntry(1, 1, 0, configurationToBytes(configuration)), kind: "configuration" };
  };
  const next = { ...BORN, voters: [ONE, TWO], outgoing: BORN.voters, changeCount: 1 };
  expect(checker.onCommitted(placed(next))).toEqual(next);
  const later = { ...next, changeCount: 2 };
  expect(broken(() => checker.onCommitted(placed(later)))).toBe(8);
});

test("9: a server that is removed while a group has it, or that comes into one afterwards", () => {
  const alone = (voter: number): Configuration => {
    return { ...NO_CONFIGURATION, voters: [voter as ReplicaId] };
  };
  const removed = new RemovedChecker();
  removed.onConfiguration(GROUP, alone(1));
  expect(broken(() => removed.onRemoved(1 as ServerId))).toBe(9);
  removed.onRemoved(2 as ServerId);
  expect(broken(() => removed.onConfiguration(GROUP, alone(2)))).toBe(9);
});

test("10: a snapshot of what is not committed, a log with a gap, a state that goes back", () => {
  const history = historyOf(logEntry(1, 1), logEntry(2, 1));
  const indexes = { baseIndex: 1, snapshotIndex: 2, appliedIndex: 2 };
  const installing = (index: number, term: number, after: object = {}): Step => {
    const before = { appliedIndex: 1 } as Partial<RaftStatus>;
    return step({ before, install: { index, term }, after: { ...indexes, ...after } });
  };
  checkSnapshots(history, installing(2, 1));
  expect(broken(() => checkSnapshots(history, installing(3, 1)))).toBe(10);
  expect(broken(() => checkSnapshots(history, installing(2, 2)))).toBe(10);
  expect(broken(() => checkSnapshots(history, installing(2, 1, { baseIndex: 3 })))).toBe(10);
  expect(broken(() => checkSnapshots(history, installing(2, 1, { appliedIndex: 0 })))).toBe(10);
  const offer = outbound({ kind: "snapshotOffer", term: 2, position: { index: 3, term: 1 } });
  expect(broken(() => checkOffer(history, 1, offer))).toBe(10);
});

test("19: log time that gains more than rho on true time", () => {
  const logTime = new LogTimeChecker();
  const stamp = (timeMs: number, stampedMs: number): void => {
    logTime.onCommitted({ entry: logEntry(1, 1, timeMs), prevTerm: 0, stampedMs });
  };
  stamp(0, 0);
  stamp(1_010, 1_000);
  stamp(1_500, 2_000);
  expect(broken(() => stamp(2_600, 3_000))).toBe(19);
});

test("22: more reads, appends and changes that wait than there may be", () => {
  const bounds = { ...RAFT_BOUNDS, pendingReadsMax: 2, inflightMessagesMax: 1 };
  const waiting = (pendingReads: number, inflightMessages: number): Step => {
    return step({ after: { pendingReads, progress: [{ peer: 2, inflightMessages }] } });
  };
  checkWaiting(bounds, waiting(2, 1));
  expect(broken(() => checkWaiting(bounds, waiting(3, 1)))).toBe(22);
  expect(broken(() => checkWaiting(bounds, waiting(2, 2)))).toBe(22);
  const roomy = { changesMax: 100, revisionsMax: 100 };
  const history = new EventHistory({ start: 0 as Revision, ...roomy });
  const changes = [{}, {}];
  for (const revision of [1, 2]) history.add(revision as Revision, [{ changes } as never]);
  checkHistory({ changesMax: 4, revisionsMax: 2 }, history, "server 1");
  for (const bound of [{ changesMax: 3 }, { revisionsMax: 1 }]) {
    expect(broken(() => checkHistory({ ...roomy, ...bound }, history, "server 1"))).toBe(22);
  }
});

test("28: a leader that holds its office though nothing reaches its disk", () => {
  const stalled = new StalledLeadersChecker(2);
  const tick = (after: object): void => stalled.onStep(step({ after: { ...leads, ...after } }));
  // One entry after the other is slow, and no stall.
  for (const persistedIndex of [1, 2, 3]) {
    for (let ticks = 0; ticks < 3; ticks++) tick({ persistedIndex, lastIndex: 4 });
  }
  tick({ persistedIndex: 4, lastIndex: 4 });
  for (let ticks = 0; ticks < 3; ticks++) tick({ persistedIndex: 4, lastIndex: 5 });
  expect(broken(() => tick({ persistedIndex: 4, lastIndex: 5 }))).toBe(28);
  tick({ role: "follower", persistedIndex: 4, lastIndex: 5 });
  tick({ persistedIndex: 4, lastIndex: 5 });
});

test("28: a leader may wait for the majority's syncs, unless the others could take over", () => {
  const ticksAllowed = (heard: readonly ReplicaId[], matchIndexOfTwo: number): number => {
    const stalled = new StalledLeadersChecker(20);
    const progress = [
      { peer: TWO, matchIndex: matchIndexOfTwo },
      { peer: THREE, matchIndex: 5 },
    ];
    const usual = step({ after: { ...leads, persistedIndex: 4, lastIndex: 5, progress } });
    const take = (input: object): void => stalled.onStep({ ...usual, input } as Step);
    let ticks = 0;
    const stand = (): void => {
      for (stalled.onStep(usual); ticks < 100; ticks++) {
        for (const from of heard) take({ kind: "message", from });
        take({ kind: "tick", pace: { syncTicks: 15 } });
      }
    };
    expect(broken(stand)).toBe(28);
    return ticks;
  };
  expect(ticksAllowed([TWO, THREE], 5)).toBe(20);
  // Server 2 is gone, or its disk stands too.
  expect(ticksAllowed([THREE], 5)).toBe(50);
  expect(ticksAllowed([TWO, THREE], 4)).toBe(50);
});

test("29: a log that is too long, entries that nobody needs, and a heap of snapshots", () => {
  const sizes = { logBytes: 250, dueBytes: 100, trailingBytes: 50, deadEntries: 0 };
  const kept = { ...sizes, snapshotFiles: 3, snapshotFilesMax: 3 };
  expect(excessOf(kept)).toBeUndefined();
  expect(excessOf({ ...kept, logBytes: 251 })).toContain("251 bytes of log");
  expect(excessOf({ ...kept, deadEntries: 1 })).toContain("1 entries on disk");
  expect(excessOf({ ...kept, snapshotFiles: 4 })).toContain("4 snapshots");
});
