/**
 * A shard's step from cluster version 1 to 2 (law 37). It needs no entry of its own: the first
 * command of version 2 shows that every server supports it.
 */

import type { ShardResult } from "./answers.ts";
import type { IdentifySessions, ShardCommand } from "./commands.ts";
import { liveSession } from "./ranges/ranges.ts";
import { changeSlot } from "./ranges/slots.ts";
import type { EntryScope, ShardState } from "./state.ts";
import { UNKNOWN_HOLDER } from "./types.ts";

/** Called before each command. */
export function upgradeFor(state: ShardState, scope: EntryScope, command: ShardCommand): void {
  if (state.upgradedRevision !== 0 || !isOfVersion2(command)) return;
  state.upgradedRevision = scope.revision;
  // In version 1 a grant or a merge erased the node that an import had named, accepted or not.
  for (const { importedBy, ranges, terms } of state.keyspaces.values()) {
    if (importedBy === undefined || terms.dataKind !== "local") continue;
    for (const slot of ranges.values()) {
      const { acceptedEpoch, intendedNodeId } = slot.record;
      const hasLostName = acceptedEpoch === 0 && intendedNodeId === undefined;
      if (hasLostName) changeSlot(state, slot, { holder: UNKNOWN_HOLDER });
    }
  }
}

function isOfVersion2(command: ShardCommand): boolean {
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
