/**
 * A shard's step from cluster version 1 to 2 (law 37). It needs no entry of its own: the first
 * command of version 2 shows that every server supports it.
 */

import type { ShardResult } from "../answers.ts";
import type { IdentifySessions, ShardCommand } from "../commands.ts";
import { liveSession } from "../ranges.ts";
import { changeSlot } from "../slots.ts";
import type { ShardState } from "../state.ts";

export function isOfVersion2(command: ShardCommand): boolean {
  const { kind } = command;
  if (kind === "openSession") return command.registration !== undefined;
  if (kind === "createKeyspace") return command.splitKeys !== undefined;
  return (
    kind === "identifySessions" ||
    kind === "fenceNode" ||
    kind === "forgetNodes" ||
    kind === "deleteKeyspace"
  );
}

/** A range that a session owns under its accepted epoch was accepted by that session's node. */
export function identifySessions(state: ShardState, { sessions }: IdentifySessions): ShardResult {
  for (const { dataUuid, ...owner } of sessions) {
    const session = liveSession(state, owner);
    if (session === undefined || session.identity !== undefined) continue;
    const holder = { nodeId: session.nodeId, dataUuid };
    session.identity = holder;
    for (const held of session.held.values()) {
      for (const slot of held.values()) {
        if (slot.record.acceptedEpoch === slot.record.epoch) changeSlot(state, slot, { holder });
      }
    }
  }
  return { kind: "done" };
}
