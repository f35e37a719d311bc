/**
 * Which problems concern one storage node or one keyspace. The subject alone does not tell, because
 * a node may have the same name as a keyspace, a shard or a server.
 */

import { ROOT_GROUP } from "../../common/base/brands.ts";
import type { Problem } from "../../common/wire/api.ts";
import type { ProblemKind } from "./problems.ts";
import { SERVER_SUBJECT } from "./words/phrases.ts";

const NODE_KINDS: ReadonlySet<string> = new Set<ProblemKind>([
  "alarmsFail",
  "certificateExpiring",
  "copyAwaited",
  "diskLow",
  "drainBlocked",
  "flushFails",
  "foreignData",
  "nodeCrashing",
  "nodeDown",
  "nodeIdle",
  "nodeSilent",
  "nodeUnreachable",
  "nodeUnready",
  "rangesMisplaced",
  "storeFails",
  "storeReplaced",
]);

/** Returns the id of the storage node that has the problem, or undefined if it is not a node's. */
export function nodeOfProblem({
  kind,
  subject,
}: Pick<Problem, "kind" | "subject">): string | undefined {
  return NODE_KINDS.has(kind) && !subject.startsWith(SERVER_SUBJECT) ? subject : undefined;
}

/** These stop grants in the whole cluster, and name no keyspace. */
const CLUSTER_KINDS: ReadonlySet<string> = new Set<ProblemKind>(["restoreWaits", "stateLost"]);
/** The subject of these is a group. While one lasts, that group's other problems are unknown. */
const GROUP_KINDS: ReadonlySet<string> = new Set<ProblemKind>([
  "clusterTooOld",
  "noLeader",
  "noQuorum",
  "shardSilent",
]);

/** Whether the problem affects everything in these shards. Without `shards`, any shard counts. */
export function isGeneral({ kind, subject }: Problem, shards?: readonly number[]): boolean {
  if (!GROUP_KINDS.has(kind)) return CLUSTER_KINDS.has(kind);
  return shards === undefined || [ROOT_GROUP, ...shards].includes(Number(subject));
}

/** The word that marks a copy on a node in this state. undefined: nothing is known against it. */
export function copyFault(nodeState: string | undefined): string | undefined {
  if (nodeState === "up" || nodeState === "unknown") return undefined;
  return nodeState === "left" ? "stopped" : nodeState;
}
