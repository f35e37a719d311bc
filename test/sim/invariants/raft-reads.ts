/** The rule of raft/SPEC.md for a follower's read that the leader answers without a round. */

import { assert } from "../../../src/common/base/assert.ts";
import type { Input } from "../../../src/directory/raft/input.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import type { RaftConfig } from "../../../src/directory/raft/types.ts";

export function checkPromptRead(
  { config, input, output }: { config: RaftConfig; input: Input; output: Output },
  { configuration, self }: RaftStatus,
): void {
  if (config.leaseReads || input.kind !== "message") return;
  const { from, message: request } = input;
  if (request.kind !== "readIndexRequest") return;
  const isAnswered = [...output.sendNow, ...output.sendAfterPersist].some(
    ({ message }) => message.kind === "readIndexReply" && message.readIndex !== undefined,
  );
  assert(
    !isAnswered || isQuorum(configuration, (voter) => voter === self || voter === from),
    "R18: a read needs a round, unless the leader and the follower that asks are a quorum",
  );
}
