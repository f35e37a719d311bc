/**
 * What the shards know of storage nodes' sessions, added up over all shards.
 */

import { list, struct, text, uint } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import { countUntrusted } from "../../../machine/shard/grants/untrusted-marks.ts";
import { sessionRemainingMs } from "../../../machine/shard/sessions/renewals.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import type { NodeRecord, PartialAnswer, PartialRequest } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";

interface SessionPart {
  /** 0: the node has no session in this shard. */
  readonly incarnation: number;
  readonly ownedCount: number;
  readonly untrustedCount: number;
  readonly remainingMs: number;
}

export type SessionFacts = Pick<
  NodeRecord,
  "sessionOpen" | "rangesOwned" | "sessionRemainingMs" | "rangesUntrusted"
>;

/** One part for each node id, in their order. */
const NODE_SESSIONS = shardQuery(
  "NodeSessions",
  list(text),
  list(
    struct<SessionPart>({
      incarnation: uint,
      ownedCount: uint,
      untrustedCount: uint,
      remainingMs: uint,
    }),
  ),
  ({ logTimeMs, shard }, nodeIds) => {
    const idleMs = Math.floor(logTimeMs - shard.timeMs);
    const untrusted = countUntrusted(shard);
    return nodeIds.map((nodeId) => {
      const session = shard.sessions.get(nodeId);
      return {
        incarnation: session?.incarnation ?? 0,
        ownedCount: session?.held.toValues().reduce((sum, { size }) => sum + size, 0) ?? 0,
        untrustedCount: untrusted.get(nodeId) ?? 0,
        remainingMs: session
          ? Math.max(0, Math.ceil(sessionRemainingMs(shard, session) - idleMs))
          : 0,
      };
    });
  },
);

/** The ids of the nodes that have a session. */
export const NODES_PRESENT: ShardQuery<object, readonly string[]> = shardQuery(
  "NodesPresent",
  struct({}),
  list(text),
  ({ shard }) => [...shard.sessions.keys()],
);

export async function withSessions(
  groups: Serving,
  nodes: readonly Omit<NodeRecord, keyof SessionFacts>[],
  { allowPartial }: PartialRequest,
  context: CallContext,
): Answered<PartialAnswer & { readonly nodes: readonly NodeRecord[] }> {
  const question = nodes.map(({ nodeId }) => nodeId);
  const survey = await surveyShards(
    groups,
    { query: NODE_SESSIONS, question, allowPartial },
    context,
  );
  if (!survey.ok) return survey;
  return ok({
    unavailableGroups: survey.value.unavailableGroups,
    nodes: nodes.map((node, at) => {
      const parts = survey.value.parts.flatMap((shard) => shard[at] ?? []);
      return {
        ...node,
        sessionOpen: parts.some(({ incarnation }) => incarnation === node.incarnation),
        rangesOwned: parts.reduce((sum, part) => sum + part.ownedCount, 0),
        sessionRemainingMs: Math.max(0, ...parts.map((part) => part.remainingMs)),
        rangesUntrusted: parts.reduce((sum, part) => sum + part.untrustedCount, 0),
      };
    }),
  });
}
