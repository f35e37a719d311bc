/**
 * Storage nodes that have called with data of another lineage (law 49). They are not registered, so
 * they stop nothing here. The leader of the first shard keeps them in memory, for the list of
 * problems and for an operator who adopts one. A node repeats its call, so a new leader learns too.
 */

import { FIRST_SHARD } from "../../../../common/base/brands.ts";
import { bool, oneOf, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import type { Finding } from "../../../health/problems.ts";
import { headerOf, type ShardGroup } from "../../groups/cluster-groups.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, type PeerMethod, peerMethod } from "../../peers/methods.ts";
import type { Handler, Serving } from "../serving.ts";
import { within } from "../../peers/countdown.ts";

/** A node calls every few seconds, so two lost calls do not end the problem. */
const STRAY_LIFE_MS = 12_000;

export interface Stray {
  readonly nodeId: string;
  /** undefined: the node was already running, and has only asked for a session. */
  readonly dataUuid: string | undefined;
  /** undefined: its data is from before lineages. */
  readonly lineage: string | undefined;
  /** The highest generation of its epochs. */
  readonly generation: number;
  /** Its data has an epoch that this cluster has not issued. */
  readonly isAhead: boolean;
}

interface KeptStray extends Stray {
  readonly atMs: number;
  readonly isAdopted: boolean;
}

const BY_SHARD = new WeakMap<ShardGroup, Map<string, KeptStray>>();
const TO_LEADER = { framing: "held", target: "leader", retry: "never" } as const;

/** Answers whether an operator has adopted the node. */
const NOTE_STRAY = peerMethod({
  name: "NoteStray",
  ...TO_LEADER,
  codecs: binaryCodecs(
    struct<Stray>({
      nodeId: text,
      dataUuid: optional(text),
      lineage: optional(text),
      generation: uint,
      isAhead: bool,
    }),
    bool,
  ),
  serve: (groups: Serving, stray) => {
    const atMs = groups.clock.nowMs();
    const strays = straysOf(groups.shards.get(FIRST_SHARD), atMs);
    const known = strays.get(stray.nodeId);
    const isAdopted = known?.isAdopted === true && known.dataUuid === stray.dataUuid;
    if (known !== undefined || strays.size < ITEMS_MAX)
      strays.set(stray.nodeId, { ...stray, atMs, isAdopted });
    return ok(isAdopted && !stray.isAhead);
  },
});

const ADOPT_STRAY = peerMethod({
  name: "AdoptStray",
  ...TO_LEADER,
  codecs: binaryCodecs(
    struct({ nodeId: text, dryRun: bool }),
    oneOf(["adopted", "absent", "running", "ahead"]),
  ),
  serve: (groups: Serving, { dryRun, nodeId }) => {
    const strays = straysOf(groups.shards.get(FIRST_SHARD), groups.clock.nowMs());
    const stray = strays.get(nodeId);
    if (stray === undefined) return ok("absent" as const);
    if (stray.dataUuid === undefined) return ok("running" as const);
    if (stray.isAhead) return ok("ahead" as const);
    if (!dryRun) strays.set(nodeId, { ...stray, isAdopted: true });
    return ok("adopted" as const);
  },
});

/** Returns whether an operator has adopted the node. A report that is lost is only shown later. */
export async function noteStray(
  groups: Serving,
  stray: Stray,
  context: CallContext,
): Promise<boolean> {
  const noted = await atLeader(groups, NOTE_STRAY, stray, within(context, context.timeoutMs / 2));
  return noted.ok && noted.value;
}

export const adoptNode: Handler<"adoptNode"> = async (groups, { dryRun, nodeId }, context) => {
  if (groups.rootState.lineage === undefined) {
    const message = "the cluster has no lineage yet; start the nodes that its restore waits for";
    return failed(refusal("DENIED", message));
  }
  const outcome = await atLeader(groups, ADOPT_STRAY, { nodeId, dryRun: dryRun === true }, context);
  if (!outcome.ok) return outcome;
  if (outcome.value === "ahead") {
    const message =
      `the data of storage node ${nodeId} has epochs that this cluster has not issued, so it ` +
      "could not be served here; bring its own servers back, or see `cadastre cluster rebuild`";
    return failed(refusal("UNTRUSTED", message, { field: "node_id" }));
  }
  if (outcome.value !== "adopted") {
    const message =
      outcome.value === "running"
        ? `storage node ${nodeId} is still running for its own cluster; restart it first`
        : `no storage node ${nodeId} waits to join with other data; see \`cadastre status\``;
    return failed(refusal("NOT_FOUND", message, { field: "node_id" }));
  }
  if (dryRun !== true) groups.logger.warn("nodeAdopted", { nodeId });
  return ok({ header: headerOf(groups, groups.root.group) });
};

export function strayFindings(shard: ShardGroup, nowMs: number): Finding[] {
  const strays = [...straysOf(shard, nowMs).values()];
  const used = Math.max(0, ...strays.map(({ generation }) => generation));
  const rebuild = commandLine("cluster rebuild", [], { generation: used + 1 });
  return strays.map(({ lineage, nodeId }) => ({
    kind: "foreignData",
    subject: nodeId,
    cause:
      lineage === undefined
        ? "the map does not list its local data, so it has not joined"
        : `its local data has the lineage ${lineage}, so it takes no part here`,
    remedy: gateOf(shard.state).awaited.has(nodeId)
      ? "this cluster waits for it, but has another lineage; repeat the restore or rebuild with " +
        "the next --generation and the right backup, and without any node that has joined an " +
        "empty cluster meanwhile"
      : "if the servers started without their data, mount their volumes or restore a backup, or " +
        `if all of those are lost, run \`${rebuild}\`; otherwise correct the node's endpoints`,
  }));
}

/** Returns the strays by node id, after dropping those that have stopped calling. */
function straysOf(shard: ShardGroup | undefined, nowMs: number): Map<string, KeptStray> {
  const strays = (shard && BY_SHARD.get(shard)) ?? new Map<string, KeptStray>();
  if (shard !== undefined) BY_SHARD.set(shard, strays);
  for (const { atMs, dataUuid, isAdopted, nodeId } of strays.values()) {
    const hasJoined =
      isAdopted && shard?.state.sessions.get(nodeId)?.identity?.dataUuid === dataUuid;
    if (hasJoined || nowMs - atMs > STRAY_LIFE_MS) strays.delete(nodeId);
  }
  return strays;
}

async function atLeader<Request, Answer>(
  groups: Serving,
  method: PeerMethod<Request, Answer>,
  request: Request,
  context: CallContext,
): Answered<Answer> {
  if (groups.shards.get(FIRST_SHARD)?.access.isLeader === true)
    return await method.serve(groups as never, request, context, FIRST_SHARD);
  return await callPeer(groups, { group: FIRST_SHARD, method, request }, context);
}
