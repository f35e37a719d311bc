/**
 * Property 18, of what renewals are told: one that is acknowledged was committed during its call,
 * and a session that was open throughout the call is not said to be gone.
 *
 * Judged when a service answers, whether or not the answer reaches anybody.
 */

import type { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import type { ServedAnswer } from "../../kit/faults/faulty-channels.ts";
import type { Owner } from "../../../src/common/wire/api.ts";
import { must } from "../properties/must.ts";

/** To be called when the renewal begins; `committed` has every entry as soon as it is that. */
export function renewalJudge(
  committed: ShardMachine,
  { nodeId, incarnation }: Owner,
): (answer: ServedAnswer) => void {
  const begunAt = committed.revision;
  return (answer) => {
    if (answer.ok) {
      const { revision } = answer.value.header;
      must(revision > begunAt, 18, `${nodeId} is renewed at ${revision}, before it asked`);
    } else if (answer.error.reason === "NO_SESSION") {
      const session = committed.state.sessions.get(nodeId);
      const wasOpen = session?.incarnation === incarnation && session.openedRevision <= begunAt;
      must(!wasOpen, 18, `${nodeId} is told that it has no session, and has one`);
    }
  };
}
