/**
 * What the trace keeps of a core's step: numbers for the hash, words for readers, and counts.
 */

import { isJoint, isVoter } from "../../../src/directory/raft/configuration.ts";
import { inputToText, outputToText } from "../../directory/raft/step-text.ts";
import { hasIdleHeartbeat } from "../checkers/raft/idle-groups.ts";
import type { Step } from "../properties/group-history.ts";
import type { Trace } from "./trace.ts";

type Noted = Omit<Step, "trueMs">;

export function stepToNumbers({ server, group, input, output, after }: Noted): readonly number[] {
  return [
    server * 64 + group,
    input.kind.length,
    after.term,
    after.lastIndex,
    after.commitIndex,
    after.persistedIndex,
    output.sendNow.length * 16 + output.sendAfterPersist.length,
  ];
}

export function stepToText({ server, group, input, output, after }: Noted): string {
  const did = outputToText(after.self, output).join("; ");
  return `server ${server} group ${group}: ${inputToText(input)} -> ${did}`;
}

/** Counts what the step shows. */
export function countStep(trace: Trace, { input, output, after }: Noted): void {
  const { configuration, self } = after;
  const isReadAtOnce = input.kind === "readIndex" && output.readsReady.length > 0;
  if (isReadAtOnce && configuration.voters.length > 1) trace.count("leaseReads");
  if (hasIdleHeartbeat(output)) trace.count("idleHeartbeats");
  if (output.install !== undefined) {
    trace.count("snapshotsInstalled");
    if (!isVoter(configuration, self)) trace.count("learnersFromSnapshots");
  }
  if (output.persist?.base !== undefined) trace.count("logsShortened");
  for (const transition of output.transitions) {
    const { kind } = transition;
    if (kind === "becameLeader") {
      trace.count("elections");
      if (isJoint(configuration)) trace.count("jointElections");
    }
    if (kind === "steppedDown") {
      trace.count(transition.reason === "removed" ? "leadersRemoved" : "stepDowns");
    }
    if (kind === "transferStarted") trace.count("transfersStarted");
    if (kind === "transferAborted") trace.count("transfersAborted");
    if (kind === "truncated") trace.count("truncations");
  }
}
