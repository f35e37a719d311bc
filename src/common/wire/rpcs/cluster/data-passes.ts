/**
 * The passes by which an admin exports or imports data at a storage node
 * (proto/cadastre/admin/v1/backup.proto).
 */

import type { GroupId } from "../../../base/brands.ts";
import type {
  CheckDataPassAnswer,
  CheckDataPassRequest,
  IssueDataPassAnswer,
  IssueDataPassRequest,
} from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

/** What the holder of a pass may do at its node. */
export interface DataPassTerms {
  readonly keyspace: string;
  readonly mayImport: boolean;
}

/** Passes live in the memory of the shard's leader. */
const AT_LEADER = {
  retry: "read",
  onSplit: "byCaller",
  group: (request: { readonly group: GroupId }): GroupId => request.group,
  asksLeader: (): boolean => true,
} as const;

export const issueDataPass: Rpc<"cluster", IssueDataPassRequest, IssueDataPassAnswer> = unary(
  "cluster",
  "IssueDataPass",
  {
    ...AT_LEADER,
    role: "admin",
  },
);

export const checkDataPass: Rpc<"cluster", CheckDataPassRequest, CheckDataPassAnswer> = unary(
  "cluster",
  "CheckDataPass",
  {
    ...AT_LEADER,
    role: "node",
  },
);
