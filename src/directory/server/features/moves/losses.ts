/**
 * Before an operator accepts a loss (law 57): which copies the ranges would fall back on, and the
 * refusal of a re-onboarding that would pass the newest one over.
 */

import { ok } from "../../../../common/base/result.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import { durationToText } from "../../../../common/base/text/duration-text.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { wallMsAt } from "../../../machine/shard/ledger/recording.ts";
import type { NoteOldCopies } from "../../../machine/shard/moves/commands.ts";
import { liveMover } from "../../../machine/shard/moves/in-sync.ts";
import {
  type Fallback,
  fallbackBeside,
  fallbackWithout,
  rivalsOf,
} from "../../../machine/shard/moves/salvage.ts";
import { rangesWaitingFor } from "../../../machine/shard/sessions/node-removal.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Handler } from "../serving.ts";
import { readShard } from "./reading.ts";

const NAMED_RANGES_MAX = 20;

export const previewLoss: Handler<"previewLoss"> = async (groups, request, context) => {
  const read = await readShard(groups, request.group, context);
  if (!read.ok) return read;
  const byNode = new Map<string | undefined, api.LossFallback>();
  for (const [rangeId, fallback] of fallbacksFor(read.value, request)) {
    const nodeId = fallback?.nodeId;
    const known = byNode.get(nodeId);
    const ages = [ageOf(read.value, fallback), known === undefined ? 0 : known.ageMs];
    byNode.set(nodeId, {
      nodeId,
      isRunning: liveMover(read.value.shard, nodeId ?? "") !== undefined,
      rangeCount: (known?.rangeCount ?? 0) + 1,
      rangeIds: [...(known?.rangeIds ?? []), rangeId].slice(0, NAMED_RANGES_MAX),
      ageMs: ages.every((one) => one !== undefined) ? Math.max(...ages) : undefined,
    });
  }
  return ok({ header: headerOf(groups, request.group), fallbacks: [...byNode.values()] });
};

function* fallbacksFor(
  { root, shard }: ViewSource,
  { nodeId, rangeIds }: api.PreviewLossRequest,
): Generator<readonly [rangeId: string, Fallback | undefined]> {
  for (const rangeId of rangeIds) {
    const record = shard.rangesById.get(rangeId)?.record;
    if (record !== undefined) yield [rangeId, fallbackBeside(shard, record, nodeId)];
  }
  const node = rangeIds.length === 0 ? root.nodes.get(nodeId) : undefined;
  for (const ranges of node === undefined ? [] : rangesWaitingFor(shard, node)) {
    for (const { record } of ranges.values())
      yield [record.rangeId, fallbackWithout(shard, record, nodeId)];
  }
}

/** Refuses if the newest complete copy of a range is on a node that the grantee cannot ask. */
export function refusePassedCopy(
  source: ViewSource,
  items: readonly api.GrantItem[],
): api.Refusal | undefined {
  const { shard } = source;
  for (const { nodeId, rangeId } of items) {
    const record = shard.rangesById.get(rangeId)?.record;
    if (record === undefined || record.owner !== undefined) continue;
    const newest = fallbackBeside(shard, record, nodeId);
    if (newest === undefined || rivalsOf(shard, record, nodeId).includes(newest.nodeId)) continue;
    const holderId = newest.nodeId;
    const ageMs = ageOf(source, newest);
    const age = ageMs ? ` from ${durationToText(ageMs)} ago` : "";
    const removal = commandLine("node remove", [holderId], { "accept-data-loss": true, yes: true });
    const remedy = shard.sessions.has(holderId)
      ? `serve that with \`${commandLine("node re-onboard", [holderId], { range: rangeId })}\``
      : `start that node, or give its copy up too with \`${removal}\``;
    const message = `${holderId} has a complete copy of range ${rangeId}${age}; ${remedy}`;
    return refusal("UNTRUSTED", message, { metadata: { subject: rangeId, holder: holderId } });
  }
  return undefined;
}

/** undefined: the check-in has none. */
export function oldCopiesNoteOf(
  { root }: ViewSource,
  { outdatedCopies = [], owner }: api.CheckInRequest,
): NoteOldCopies | undefined {
  if (outdatedCopies.length === 0) return undefined;
  const copies = outdatedCopies.flatMap(({ epoch, keyspace, span }) => {
    const keyspaceId = root.keyspaceIds.get(keyspace);
    return keyspaceId === undefined ? [] : { keyspaceId, ...span, epoch };
  });
  return { kind: "noteOldCopies", ...owner, copies };
}

function ageOf({ logTimeMs, shard }: ViewSource, copy: Fallback | undefined): number | undefined {
  const { revision, wallMs = 0 } = copy?.departure ?? {};
  // A copy that is still in sync lacks nothing.
  if (revision === shard.revision) return 0;
  const nowMs = wallMsAt(shard, logTimeMs);
  return wallMs > 0 && nowMs > 0 ? Math.max(0, Math.round(nowMs - wallMs)) : undefined;
}
