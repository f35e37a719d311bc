/**
 * What a run did: a hash over every step, the last steps in words, and counts of what was covered.
 */

import type { ReplicaId } from "../../../src/common/base/brands.ts";
import { isJoint } from "../../../src/directory/raft/configuration.ts";
import type { Input } from "../../../src/directory/raft/input.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import { inputToText, outputToText } from "../../directory/raft/step-text.ts";

const LINES_KEPT = 80;

interface TracedStep {
  readonly atMs: number;
  readonly replica: ReplicaId;
  readonly input: Input;
  readonly output: Output;
}

export class TraceLog {
  #hash = 0x811c9dc5;
  readonly #last: TracedStep[] = [];
  #count = 0;

  get hash(): number {
    return this.#hash >>> 0;
  }

  /** Before the step is checked, so that one which fails is among the last lines. */
  keep(step: TracedStep): void {
    this.#last[this.#count++ % LINES_KEPT] = step;
  }

  digest(step: TracedStep, after: RaftStatus): void {
    this.#mix(Math.floor(step.atMs * 1_000));
    this.#mix(step.replica);
    this.#mix(step.input.kind.length);
    this.#mix(after.term);
    this.#mix(after.lastIndex);
    this.#mix(after.commitIndex);
    this.#mix(after.persistedIndex);
    this.#mix(step.output.sendNow.length * 16 + step.output.sendAfterPersist.length);
  }

  /** The last steps, oldest first, one a line. */
  lastLines(): string {
    const lines: string[] = [];
    for (let at = Math.max(0, this.#count - LINES_KEPT); at < this.#count; at++) {
      const { atMs, replica, input, output } = this.#last[at % LINES_KEPT] as TracedStep;
      const did = outputToText(replica, output).join("; ");
      lines.push(`${atMs.toFixed(2)} ${replica} ${inputToText(input)} -> ${did}`);
    }
    return lines.join("\n");
  }

  #mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193);
    this.#hash ^= this.#hash >>> 15;
  }
}

/** How often each thing happened. A long run in which one of them never did proves little. */
export interface RaftCoverage {
  elections: number;
  preVotesRefused: number;
  votesRefused: number;
  stepDownsQuorumLost: number;
  stepDownsHigherTerm: number;
  stepDownsDiskStalled: number;
  truncations: number;
  rejections: number;
  readsByLeader: number;
  readsByFollower: number;
  readsRefused: number;
  proposalsRefused: number;
  crashesWithLoss: number;
  crashesWithTornWrite: number;
  lostMessages: number;
  duplicates: number;
  oldMessages: number;
  clockJumps: number;
  pauses: number;
  ticksSkipped: number;
  checkpoints: number;
  checkpointsTooLate: number;
  compactions: number;
  snapshotOffers: number;
  transfersFailed: number;
  snapshotsUseless: number;
  snapshotsInstalled: number;
  startsFromSnapshot: number;
  learnersAdded: number;
  jointEntered: number;
  jointLeft: number;
  configurationsReverted: number;
  changesRefused: number;
  leadersRemoved: number;
  replicasPast: number;
  replicasLost: number;
}

export function newCoverage(): RaftCoverage {
  return {
    elections: 0,
    preVotesRefused: 0,
    votesRefused: 0,
    stepDownsQuorumLost: 0,
    stepDownsHigherTerm: 0,
    stepDownsDiskStalled: 0,
    truncations: 0,
    rejections: 0,
    readsByLeader: 0,
    readsByFollower: 0,
    readsRefused: 0,
    proposalsRefused: 0,
    crashesWithLoss: 0,
    crashesWithTornWrite: 0,
    lostMessages: 0,
    duplicates: 0,
    oldMessages: 0,
    clockJumps: 0,
    pauses: 0,
    ticksSkipped: 0,
    checkpoints: 0,
    checkpointsTooLate: 0,
    compactions: 0,
    snapshotOffers: 0,
    transfersFailed: 0,
    snapshotsUseless: 0,
    snapshotsInstalled: 0,
    startsFromSnapshot: 0,
    learnersAdded: 0,
    jointEntered: 0,
    jointLeft: 0,
    configurationsReverted: 0,
    changesRefused: 0,
    leadersRemoved: 0,
    replicasPast: 0,
    replicasLost: 0,
  };
}

export function addCoverage(total: RaftCoverage, more: RaftCoverage): void {
  for (const key of Object.keys(total) as (keyof RaftCoverage)[]) total[key] += more[key];
}

/** Counts what a step's output shows. */
export function countStep(coverage: RaftCoverage, output: Output, isLeader: boolean): void {
  for (const transition of output.transitions) {
    if (transition.kind === "becameLeader") coverage.elections++;
    if (transition.kind === "truncated") coverage.truncations++;
    if (transition.kind !== "steppedDown") continue;
    if (transition.reason === "quorumLost") coverage.stepDownsQuorumLost++;
    if (transition.reason === "higherTerm") coverage.stepDownsHigherTerm++;
    if (transition.reason === "diskStalled") coverage.stepDownsDiskStalled++;
  }
  if (output.install !== undefined) coverage.snapshotsInstalled++;
  if (output.persist?.base !== undefined) coverage.compactions++;
  for (const { message } of output.sendNow) {
    if (message.kind === "snapshotOffer") coverage.snapshotOffers++;
    if (message.kind === "preVoteReply" && !message.granted) coverage.preVotesRefused++;
    if (message.kind === "requestVoteReply" && !message.granted) coverage.votesRefused++;
    if (message.kind !== "appendEntriesReply") continue;
    if (message.result.kind === "rejected") coverage.rejections++;
  }
  if (isLeader) coverage.readsByLeader += output.readsReady.length;
  else coverage.readsByFollower += output.readsReady.length;
  for (const { kind } of output.refused) {
    if (kind === "read") coverage.readsRefused++;
    else if (kind === "proposal") coverage.proposalsRefused++;
    else coverage.changesRefused++;
  }
}

/** Counts what became of who takes part. */
export function countMembers(coverage: RaftCoverage, before: RaftStatus, after: RaftStatus): void {
  if (after.isPast && !before.isPast) {
    coverage.replicasPast++;
    if (before.role === "leader") coverage.leadersRemoved++;
  }
  if (after.configuration === before.configuration) return;
  if (after.configurationIndex < before.configurationIndex) coverage.configurationsReverted++;
  if (after.role !== "leader") return;
  if (isJoint(after.configuration)) coverage.jointEntered++;
  else if (isJoint(before.configuration)) coverage.jointLeft++;
  else if (after.configuration.learners.length > before.configuration.learners.length) {
    coverage.learnersAdded++;
  }
}
