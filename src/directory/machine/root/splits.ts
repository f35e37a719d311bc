/**
 * The root's record of a shard split (law 27, decision 0047). One split runs at a time. Every step
 * names the new group, so a late or repeated step of an earlier split changes nothing.
 */

import { defined } from "../../../common/base/assert.ts";
import type { GroupId, Revision, ServerId } from "../../../common/base/brands.ts";
import { bytesEqual } from "../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { spanContains } from "../../../common/base/span.ts";
import { table } from "../common/snapshot/table.ts";
import { refuse, type RootEvent, type RootResult } from "./commands.ts";
import { keyspaceProfile, type RootFeature, type RootState } from "./state.ts";
import { type AbandonedSplit, type ShardSplit, SPLIT_PHASES } from "./types.ts";
import { inheritPlacement } from "./shard-placement.ts";
import { hadFirstGroupIds } from "../past/rules.ts";
import { MOVES_VERSION as version } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    splits: {
      command:
        | PlanSplit
        | Step<"commitSplit">
        | Step<"switchSplit">
        | Step<"finishSplit">
        | AbandonSplit;
      result: SplitPlanned;
    };
  }
}

/** Starts a split, and enables several shards. A repeat answers with the same group. */
export interface PlanSplit extends Omit<ShardSplit, "child" | "endKey" | "phase"> {
  readonly kind: "planSplit";
}

interface Step<Kind> {
  readonly kind: Kind;
  readonly child: GroupId;
}

export interface AbandonSplit extends AbandonedSplit {
  readonly kind: "abandonSplit";
}

export interface SplitPlanned {
  readonly kind: "splitPlanned";
  readonly child: GroupId;
}

export const SHARDS_MAX = 64;

/**
 * Each generation numbers its new shards from a multiple of this. A running storage node may know a
 * shard that the saved state does not, and would ignore a split that used the id again.
 */
export const GROUPS_PER_GENERATION = 1_000;

/**
 * Abandoned splits use ids too, and a handshake between servers names at most 10,000 groups. A new
 * generation starts with new stores, so only its own splits and the restored shards count.
 */
const SPLITS_PER_GENERATION_MAX = 9_000;

const FIRST_GENERATION_GROUP_MAX = 9_999;

const DONE: RootResult = { kind: "done" };
const child = brandedUint<GroupId>();
const plan = {
  parent: brandedUint<GroupId>(),
  keyspaceId: uint,
  startKey: byteString,
  serverIds: list(brandedUint<ServerId>()),
  firstRevision: brandedUint<Revision>(),
};
const abandonedCodec = struct<AbandonedSplit>({ child, why: text });

type Stored = { kind: "splits" } & Pick<RootState, "lastGroup" | "split" | "abandonedSplit">;

const splitsTable = table<RootState, Stored>({
  position: 102,
  records: {
    splits: {
      tag: 102,
      version,
      after: ["start"],
      fields: struct({
        lastGroup: child,
        split: optional(
          struct<ShardSplit>({
            ...plan,
            child,
            endKey: optional(byteString),
            phase: oneOf(SPLIT_PHASES),
          }),
        ),
        abandonedSplit: optional(abandonedCodec),
      }),
    },
  },
  cut: ({ lastGroup, split, abandonedSplit }) =>
    lastGroup === 0 ? [] : [{ kind: "splits", lastGroup, split, abandonedSplit }],
  load: (state) => ({
    take({ lastGroup, split, abandonedSplit }) {
      Object.assign(state, { lastGroup, split, abandonedSplit });
      return split && !state.keyspaces.has(split.keyspaceId) ? "a keyspace is missing" : undefined;
    },
  }),
});

export const SPLITS: RootFeature<"splits"> = {
  commands: {
    planSplit: { tag: 102, version, fields: struct(plan), apply: planSplit },
    commitSplit: { tag: 103, version, fields: struct({ child }), apply: commitSplit },
    switchSplit: { tag: 104, version, fields: struct({ child }), apply: switchSplit },
    finishSplit: { tag: 105, version, fields: struct({ child }), apply: finishSplit },
    abandonSplit: { tag: 106, version, fields: abandonedCodec, apply: abandonSplit },
  },
  results: { splitPlanned: { tag: 100, fields: struct({ child }) } },
  tables: [splitsTable],
};

function groupIdMax(state: RootState): number {
  const { generation } = state;
  if (generation === 0 || hadFirstGroupIds(state)) return FIRST_GENERATION_GROUP_MAX;
  return generation * GROUPS_PER_GENERATION + SPLITS_PER_GENERATION_MAX;
}

function planSplit(state: RootState, _events: RootEvent[], command: PlanSplit): RootResult {
  const { kind: _, ...planned } = command;
  const { keyspaceId, startKey } = planned;
  const { cluster, split } = state;
  const keyspace = state.keyspaces.get(keyspaceId);
  const isReady = keyspace?.state === "ready" && !keyspaceProfile(state, keyspaceId).isDeleting;
  if (cluster === undefined || !isReady) return refuse("keyspaceNotFound", String(keyspaceId));
  const span = defined(
    keyspace.spans.find((one) => spanContains(one, startKey)),
    "spans tile a keyspace",
  );
  if (bytesEqual(span.startKey, startKey)) return { kind: "splitPlanned", child: span.group };
  if (split?.keyspaceId === keyspaceId && bytesEqual(split.startKey, startKey)) {
    return { kind: "splitPlanned", child: split.child };
  }
  // In the second case, another split has ended since the plan was made.
  if (split !== undefined || span.group !== planned.parent) {
    return refuse("splitUnderWay", String(split?.parent ?? planned.parent));
  }
  if (cluster.shardGroups.length >= SHARDS_MAX) return refuse("tooManyShards", String(SHARDS_MAX));
  if (state.lastGroup >= groupIdMax(state))
    return refuse("tooManyShards", String(groupIdMax(state)));
  const placement = state.shardPlacements.get(planned.parent);
  if (placement?.isMoving) return refuse("shardMoving", String(planned.parent));
  // A move may have ended since the plan was made.
  const { serverIds } = placement ?? planned;
  state.lastGroup = (Math.max(state.lastGroup, ...cluster.shardGroups) + 1) as GroupId;
  state.split = {
    ...planned,
    serverIds,
    child: state.lastGroup,
    endKey: span.endKey,
    phase: "copying",
  };
  state.usesAllShards = true;
  return { kind: "splitPlanned", child: state.lastGroup };
}

/** Only after this may the parent stop serving the span. */
function commitSplit(
  state: RootState,
  _events: RootEvent[],
  step: Step<"commitSplit">,
): RootResult {
  const { split } = state;
  if (split?.child !== step.child) return refuse("splitNotFound", String(step.child));
  if (split.phase === "copying") state.split = { ...split, phase: "committed" };
  return DONE;
}

/** The new group has everything that the parent had at the fence. */
function switchSplit(state: RootState, events: RootEvent[], step: Step<"switchSplit">): RootResult {
  const { split } = state;
  if (split?.child !== step.child || split.phase === "copying") {
    return refuse("splitNotFound", String(step.child));
  }
  if (split.phase === "switched") return DONE;
  const { keyspaceId, startKey, endKey } = split;
  const cluster = defined(state.cluster, "a split is of a cluster");
  const before = defined(state.keyspaces.get(keyspaceId), "a keyspace outlasts its split");
  const spans = before.spans.flatMap((span) =>
    span.group === split.parent
      ? [
          { ...span, endKey: startKey },
          { startKey, endKey, group: split.child },
        ]
      : [span],
  );
  const keyspace = { ...before, spans };
  state.keyspaces.set(keyspaceId, keyspace);
  state.cluster = { ...cluster, shardGroups: [...cluster.shardGroups, split.child] };
  inheritPlacement(state, split.parent, split.child);
  state.split = { ...split, phase: "switched" };
  events.push({ kind: "keyspaceChanged", keyspace });
  return DONE;
}

function finishSplit(
  state: RootState,
  _events: RootEvent[],
  step: Step<"finishSplit">,
): RootResult {
  if (state.split?.child === step.child && state.split.phase === "switched")
    state.split = undefined;
  return DONE;
}

function abandonSplit(state: RootState, _events: RootEvent[], step: AbandonSplit): RootResult {
  const { split } = state;
  if (state.abandonedSplit?.child === step.child) return DONE;
  if (split?.child !== step.child) return refuse("splitNotFound", String(step.child));
  if (split.phase !== "copying") return refuse("splitCommitted", String(step.child));
  state.split = undefined;
  state.abandonedSplit = { child: step.child, why: step.why };
  return DONE;
}
