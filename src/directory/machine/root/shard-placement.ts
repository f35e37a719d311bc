/**
 * Which servers hold each metadata shard (decision 0048). The root records the goal, and the
 * shard's leader reports when it is reached. A shard without a record is on the servers that the
 * operator has added to its group, by default all.
 */

import type { GroupId, ReplicaId, Revision, ServerId } from "../../../common/base/brands.ts";
import { bool, brandedUint, list, optional, struct, uint } from "../../../common/base/codec.ts";
import { mapTable } from "../common/snapshot/table.ts";
import { refuse, type RootEvent, type RootResult } from "./commands.ts";
import type { RootFeature, RootState } from "./state.ts";
import type { SettledMembers, ShardPlacement } from "./types.ts";
import { MOVES_VERSION as version } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    shardPlacement: { command: PlaceShard | SettleShard; result: never };
  }
}

/** Starts a move, or gives the move under way another goal. */
export interface PlaceShard extends Pick<ShardPlacement, "serverIds" | "isPinned"> {
  readonly kind: "placeShard";
  readonly group: GroupId;
  /** The root revision that it was planned at. A record that is newer stays. */
  readonly asOf: Revision;
}

/** The shard has committed a configuration with exactly the servers of that record. */
export interface SettleShard {
  readonly kind: "settleShard";
  readonly group: GroupId;
  readonly placedRevision: Revision;
  readonly members: SettledMembers;
}

const group = brandedUint<GroupId>();
const revision = brandedUint<Revision>();
const replicaId = brandedUint<ReplicaId>();
const goal = { serverIds: list(brandedUint<ServerId>()), isPinned: bool };
const members = struct<SettledMembers>({
  replicaIds: list(replicaId),
  lastReplicaId: replicaId,
  term: uint,
});

const placementsTable = mapTable({
  tag: 110,
  version,
  map: (state: RootState) => state.shardPlacements,
  key: group,
  value: struct<ShardPlacement>({ ...goal, revision, isMoving: bool, members: optional(members) }),
});

export const SHARD_PLACEMENT: RootFeature<"shardPlacement"> = {
  commands: {
    placeShard: {
      tag: 110,
      version,
      fields: struct({ group, ...goal, asOf: revision }),
      apply: placeShard,
    },
    settleShard: {
      tag: 111,
      version,
      fields: struct({ group, placedRevision: revision, members }),
      apply: settleShard,
    },
  },
  results: {},
  tables: [placementsTable],
};

function placeShard(state: RootState, _events: RootEvent[], command: PlaceShard): RootResult {
  const { cluster, shardPlacements, split } = state;
  const { isPinned, serverIds } = command;
  const subject = String(command.group);
  if (split?.parent === command.group || split?.child === command.group) {
    return refuse("splitUnderWay", String(split.parent));
  }
  if (!cluster?.shardGroups.includes(command.group)) return refuse("shardNotFound", subject);
  const before = shardPlacements.get(command.group);
  if (before !== undefined && before.revision > command.asOf) return refuse("shardMoving", subject);
  const isMoving = before?.serverIds.join() !== serverIds.join() || before.isMoving;
  const placement = { serverIds, isPinned, isMoving, revision: state.revision };
  shardPlacements.set(command.group, { ...placement, members: before?.members });
  return { kind: "done" };
}

function settleShard(state: RootState, _events: RootEvent[], command: SettleShard): RootResult {
  const before = state.shardPlacements.get(command.group);
  if (before?.revision === command.placedRevision) {
    state.shardPlacements.set(command.group, {
      ...before,
      isMoving: false,
      members: command.members,
    });
  }
  return { kind: "done" };
}

/** The child of a placed shard starts on its parent's servers, and is free to move away. */
export function inheritPlacement(state: RootState, parent: GroupId, child: GroupId): void {
  const placement = state.shardPlacements.get(parent);
  if (placement === undefined) return;
  state.shardPlacements.set(child, { ...placement, isPinned: false, members: undefined });
}
