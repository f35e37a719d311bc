/**
 * The passes by which an admin exports or imports data at a storage node
 * (proto/cadastre/admin/v1/backup.proto).
 */

import type { GroupId } from "../../../base/brands.ts";
import { ADDRESS_CHARS_MAX, NAME_CHARS_MAX } from "../../limits.ts";
import { message } from "../../protobuf/messages.ts";
import { bool, text, uint32 } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { header, type HeaderAnswer, name } from "../common.ts";

/** What the holder of a pass may do at its node. */
export interface DataPassTerms {
  readonly keyspace: string;
  readonly mayImport: boolean;
}

export interface IssueDataPassRequest extends DataPassTerms {
  readonly group: GroupId;
  readonly nodeId: string;
}

export interface IssueDataPassAnswer extends HeaderAnswer {
  readonly pass: string;
  /** Of the node's transfer port. Empty: the node is down, or has no mover. */
  readonly address: string;
  readonly validMs: number;
}

export interface CheckDataPassRequest {
  readonly group: GroupId;
  readonly nodeId: string;
  readonly pass: string;
}

export interface CheckDataPassAnswer extends HeaderAnswer, DataPassTerms {
  readonly validMs: number;
}

const pass = text({ min: 1, max: NAME_CHARS_MAX });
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
    request: message({ group: uint32(), nodeId: name, keyspace: name, mayImport: bool }),
    answer: message({ header, pass, address: text({ max: ADDRESS_CHARS_MAX }), validMs: uint32() }),
  },
);

export const checkDataPass: Rpc<"cluster", CheckDataPassRequest, CheckDataPassAnswer> = unary(
  "cluster",
  "CheckDataPass",
  {
    ...AT_LEADER,
    role: "node",
    request: message({ group: uint32(), nodeId: name, pass }),
    answer: message({ header, keyspace: name, mayImport: bool, validMs: uint32() }),
  },
);
