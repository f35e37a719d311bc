/**
 * What is wrong with a cluster (proto/cadastre/v1/problems.proto). No call here writes to the log.
 */

import type { GroupId } from "../../base/brands.ts";
import { ADDRESS_CHARS_MAX, WHY_CHARS_MAX } from "../limits.ts";
import { message } from "../protobuf/messages.ts";
import { bool, text, uint32 } from "../protobuf/scalars.ts";
import { type Rpc, unary } from "../rpc.ts";
import { type Header, header, name } from "./common.ts";

export interface ReportUnreachableRequest {
  readonly group: GroupId;
  readonly nodeId: string;
  readonly address: string;
  readonly why: string;
}

export interface ReportUnreachableAnswer {
  readonly header: Header;
  readonly isLeader: boolean;
}

/** It names no cluster version, which a router could not tell. Older servers answer INVALID. */
export const reportUnreachable: Rpc<
  "directory",
  ReportUnreachableRequest,
  ReportUnreachableAnswer
> = unary("directory", "ReportUnreachable", {
  role: "reader",
  scope: () => ({ keyspaces: [] }),
  isRoutine: true,
  retry: "idempotent",
  group: (request) => request.group,
  request: message({
    group: uint32(),
    nodeId: name,
    address: text({ min: 1, max: ADDRESS_CHARS_MAX }),
    why: text({ max: WHY_CHARS_MAX }),
  }),
  answer: message({ header, isLeader: bool }),
});
