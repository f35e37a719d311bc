/**
 * The rules of keyspaces with state that servers check before they propose a command:
 * only nodes that keep state get their ranges, and no boundary falls among a key's entries.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import { TOKEN_KEY_BYTES } from "../../../../common/keys/token.ts";
import type { GrantItem, Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { Finding } from "../../../health/problems.ts";
import type { RegisterNode } from "../../../machine/root/registry/register-node.ts";
import { keepsState } from "../../../machine/root/registry/state-keepers.ts";
import { nodeProfile, type RootState } from "../../../machine/root/state.ts";
import type { KeyspaceRecord } from "../../../machine/root/types.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";

const NEEDS_STORE = "needs the ready store of a release that has state";

export function stateKeyspaces({ keyspaces }: RootState): KeyspaceRecord[] {
  return keyspaces.toValues().filter(({ hasState, isDeleting }) => hasState && !isDeleting);
}

/**
 * Refuses a process that does not keep state, if it names such a keyspace. A restart inherits its
 * predecessor's ranges and copies without the planner, so it is also refused if there may be any.
 */
export function refuseNodeWithoutState(root: RootState, node: RegisterNode): Refusal | undefined {
  const { dataUuid, keyspaces = [], nodeId } = node;
  const names = stateKeyspaces(root).map(({ settings }) => settings.name);
  const named = names.find((name) => keyspaces.includes(name));
  if (named !== undefined) {
    const message =
      `storage node ${nodeId} cannot serve keyspace ${named}, which has state and ` +
      `${NEEDS_STORE}; give the node that store, or leave the keyspace out`;
    return refusal("INVALID", message, { metadata: { keyspace: named }, field: "keyspaces" });
  }
  if (!keepsState(root, nodeId) || root.nodes.get(nodeId)?.dataUuid !== dataUuid) return undefined;
  const { keyspaces: before } = nodeProfile(root, nodeId);
  const served = names.find((name) => before.length === 0 || before.includes(name));
  if (served === undefined) return undefined;
  const remove = commandLine("node remove", [nodeId]);
  const message =
    `storage node ${nodeId} has served keyspace ${served}, which has state and ${NEEDS_STORE}; ` +
    `start it with that store, or first drain it and run \`${remove}\``;
  return refusal("INVALID", message, { metadata: { keyspace: served }, field: "keeps_state" });
}

/** Whether the range's keyspace has state, or this server is too far behind to know. */
export function mayHaveState(root: RootState, shard: ShardState, rangeId: string): boolean {
  const slot = shard.rangesById.get(rangeId);
  if (slot === undefined) return false;
  const keyspace = root.keyspaces.get(slot.record.keyspaceId);
  return keyspace === undefined || keyspace.hasState === true;
}

export async function refuseGranteeWithoutState(
  groups: Serving,
  shard: ShardGroup,
  items: readonly GrantItem[],
  context: CallContext,
): Promise<Refusal | undefined> {
  const isUnfit = ({ nodeId, rangeId }: GrantItem): boolean =>
    mayHaveState(groups.rootState, shard.state, rangeId) &&
    !keepsState(groups.rootState, nodeId, shard.state.sessions.get(nodeId)?.incarnation);
  if (!items.some(isUnfit)) return undefined;
  const unread = await readBarrier(groups.root, context);
  // The shard itself refuses a node that is not registered.
  const at = items.findIndex((item) => isUnfit(item) && groups.rootState.nodes.has(item.nodeId));
  const item = items[at];
  if (unread !== undefined || item === undefined) return unread;
  const message =
    `range ${item.rangeId} has state and ${NEEDS_STORE}, which storage node ${item.nodeId} ` +
    "lacks; name another node";
  const metadata = { cause: "noState", subject: item.rangeId, item: String(at) };
  return refusal("INVALID", message, { metadata, field: `items[${at}].node_id` });
}

/** All entries of a key begin with its position, so only a longer boundary could part them. */
export function mayPartKey(boundary: Bytes): boolean {
  return boundary.length > TOKEN_KEY_BYTES;
}

export function refuseLongBoundary(field: string): Refusal {
  const message =
    `${field}: in a keyspace with state, a boundary of over ${TOKEN_KEY_BYTES} bytes could part ` +
    "the rows of a key; split at a position";
  return refusal("INVALID", message, { field });
}

export function importFindings(root: RootState): Finding[] {
  const cause = "its import is running or was interrupted, and no request or alarm runs meanwhile";
  return root.keyspaces
    .toValues()
    .filter(({ isDeleting, isImporting }) => isImporting && !isDeleting)
    .map(({ settings: { name } }) => {
      return { kind: "importUnfinished", subject: name, keyspace: name, cause };
    });
}
