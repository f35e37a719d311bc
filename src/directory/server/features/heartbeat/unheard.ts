/**
 * Nodes whose beats arrive while their answers do not (law 50). Such a node serves nothing, so it
 * must not be renewed for ever. Each token says when it goes stale, and a beat with a stale one is
 * answered without a renewal. A node that hears this answer is renewed by its next beat.
 *
 * The answer still lists the node's changes. A path that drops only large messages would deliver a
 * short answer, and the node would earn another two leases with each.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { list, optional, struct, text } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { liveSession } from "../../../machine/shard/ranges/ranges.ts";
import { BASE_DURATION_MS } from "../../../machine/shard/state.ts";
import { ownerCodec } from "../../../machine/shard/types.ts";
import { openShard } from "../../calls/open-shard.ts";
import { isElsewhere } from "../../groups/cluster-groups.ts";
import { inTime } from "../../peers/countdown.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import type { RenewalQuestion } from "./renewal.ts";
import { addReport, type AnswerDraft, type Report, reportCodec } from "./report.ts";
import { FIRST_PAGE, PART_BYTES, Reporter } from "./reporter.ts";
import type { ShardSchedule } from "./shard-schedule.ts";
import { cursorCodec, type Token } from "./token.ts";

export const UNHEARD =
  "this node has heard no answer for two leases, so this beat has renewed nothing";
/** A crowded server may keep a node waiting so long, which is no fault of the node. */
const CROWDED_MS = 30_000;
/** The next beat has the renewal, so a shard that is slow to list its changes is left out. */
const READ_MS = 250;
const LOG_EVERY_MS = 10_000;

type Question = Pick<RenewalQuestion, "cursor" | "keyspaces" | "owner">;

const LIST_FOR_NODE = peerMethod<Question, Report | undefined>({
  name: "ListForNode",
  framing: "held",
  target: "holder",
  retry: "hedge",
  codecs: binaryCodecs(
    struct<Question>({ owner: ownerCodec, cursor: cursorCodec, keyspaces: optional(list(text)) }),
    optional(reportCodec),
  ),
  serve: listHere,
});

/** After an outage every node sends one stale token, so most of them are left out of the log. */
export class UnheardLog {
  readonly #host: Serving;
  #loggedAtMs = -Infinity;

  constructor(host: Serving) {
    this.#host = host;
  }

  note(nodeId: string): void {
    const { clock, logger } = this.#host;
    if (clock.nowMs() - this.#loggedAtMs < LOG_EVERY_MS) return;
    this.#loggedAtMs = clock.nowMs();
    const remedy = "if this repeats, check the network path back to that node, and its MTU";
    logger.warn("nodeHearsNoAnswer", { nodeId, remedy });
  }
}

/** When the token of the answer to this beat goes stale. */
export function staleAtMs(shards: readonly ShardSchedule[], clockMs: number): number {
  const leaseMs = shards.reduce((ms, shard) => Math.min(ms, shard.leaseMs), Infinity);
  return clockMs + Math.ceil(2 * (leaseMs === Infinity ? BASE_DURATION_MS : leaseMs));
}

export function isStale(host: Serving, token: Token, clockMs: number): boolean {
  const ownDelayMs = host.root.slackMs + (host.patienceMs() === undefined ? 0 : CROWDED_MS);
  return clockMs > (token.staleAtMs ?? Infinity) + ownDelayMs;
}

/** Lists the node's changes without any time to serve them. Its views stay where they were. */
export async function listUnrenewed(
  host: Serving,
  node: Omit<Question, "cursor"> & { readonly shards: readonly ShardSchedule[] },
  limits: { readonly bytesMax: number; readonly context: CallContext },
): Promise<AnswerDraft> {
  const { keyspaces, owner, shards } = node;
  const reports = new Map<GroupId, Report>();
  const reads = shards.map(async ({ cursor }) => {
    const { group } = cursor;
    const request = { owner, cursor, keyspaces };
    const listed = await (isElsewhere(host, group)
      ? callPeer(host, { group, method: LIST_FOR_NODE, request }, limits.context)
      : listHere(host, request, limits.context));
    if (listed.ok && listed.value !== undefined) reports.set(group, listed.value);
  });
  await inTime(host.timers, READ_MS, Promise.all(reads));
  const draft: AnswerDraft = { updates: [], leases: {} };
  let bytes = 0;
  for (const shard of shards) {
    const { group, view } = shard.cursor;
    const report = reports.get(group);
    if (report === undefined || report.spans.length === 0 || bytes > limits.bytesMax) continue;
    bytes += report.bytes;
    addReport(draft, host.rootState, { group, report, clockMs: 0 });
    // The next server may find other changes, so only a listing is sure to bring these ranges back.
    shard.cursor = { ...shard.cursor, view: { ...view, listing: FIRST_PAGE } };
  }
  return draft;
}

async function listHere(
  host: Serving,
  { cursor, keyspaces, owner }: Question,
  context: CallContext,
): Answered<Report | undefined> {
  const open = await openShard(host, cursor.group, context);
  if (!open.ok) return open;
  const { history, state } = open.value;
  const session = liveSession(state, owner);
  // A replica that is behind the node's view would list ranges that the node has given up since.
  if (session === undefined || state.revision < cursor.view.revision) return ok(undefined);
  const partBytes = host.heartbeatPartBytes ?? PART_BYTES;
  const asOf = Infinity as Revision;
  const reporter = new Reporter({ state, history, session, asOf, keyspaces, partBytes });
  const report = reporter.report(cursor.view);
  const spans = report.spans.map((span) => {
    return { ...span, ranges: span.ranges.map((range) => ({ ...range, leftMs: 0 })) };
  });
  return ok({ ...report, spans, leases: [], drops: [] });
}
