/**
 * The calls about placement and the life cycle of storage nodes, in domain types
 * (proto/cadastre/v1/ownership.proto). Import them from api.ts, which lists them with the rest.
 */

import type { Incarnation } from "../base/brands.ts";
import type { Header, RequestId } from "./api-common.ts";

export interface DrainNodeRequest {
  readonly requestId: RequestId;
  readonly nodeId: string;
  /** Set by a process that shuts down: the node's next registration ends the drain. */
  readonly incarnation?: Incarnation | undefined;
  readonly undrain?: boolean | undefined;
}

export interface RemoveNodeRequest {
  readonly nodeId: string;
  /** Makes a repeat safe: only this registration is meant. */
  readonly incarnation?: Incarnation | undefined;
  readonly acceptDataLoss?: boolean | undefined;
}

export interface DescribeNodeRequest {
  readonly nodeId: string;
}

export interface DescribeNodeAnswer {
  readonly header: Header;
  readonly incarnation: Incarnation;
  readonly draining: boolean;
  /** A drain is over when this is 0. */
  readonly rangesMovable: number;
  readonly rangesWithoutTarget: number;
  readonly rangesLocal: number;
  readonly rangesManual: number;
}

export interface ExplainRangeRequest {
  readonly rangeId: string;
}

export interface ExplainRangeAnswer {
  readonly header: Header;
  /** One word; docs/placement.md lists them. */
  readonly reason: string;
  readonly message: string;
  /** The node that last accepted the range; undefined: none is recorded. */
  readonly holderNodeId: string | undefined;
}
