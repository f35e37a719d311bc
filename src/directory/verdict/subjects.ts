/**
 * Which problems are about one storage node. The subject alone does not tell, because a node may
 * have the same name as a keyspace, a shard or a server.
 */

import type { Problem } from "../../common/wire/api.ts";
import { type ProblemKind, SERVER_SUBJECT } from "./problems.ts";

const NODE_KINDS: ReadonlySet<string> = new Set<ProblemKind>([
  "certificateExpiring",
  "diskLow",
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
