/**
 * The calls by which a storage node keeps its ranges: it opens a session, accepts grants, renews
 * its leases and releases ranges (proto/cadastre/v1/ownership.proto). All are idempotent.
 */

import type { Epoch, GroupId } from "../../base/brands.ts";
import type {
  AcceptRequest,
  CloseSessionRequest,
  Header,
  OpenSessionAnswer,
  OpenSessionRequest,
  RangeEpochsAnswer,
  ReleaseItem,
  ReleaseRequest,
  RenewAnswer,
  RenewRequest,
} from "../generated/messages.ts";
import { type Loose, type Rpc, unary } from "../rpc.ts";

export type { OpenSessionRequest } from "../generated/messages.ts";

const KEEPS_RANGES = {
  role: "node",
  retry: "idempotent",
  admission: "keepsRanges",
  group: (request: { readonly group: GroupId }) => request.group,
} as const;

export const openSession: Rpc<"ownership", OpenSessionRequest, OpenSessionAnswer> = unary(
  "ownership",
  "OpenSession",
  {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
  },
);

export const closeSession: Rpc<"ownership", CloseSessionRequest, { readonly header: Header }> =
  unary("ownership", "CloseSession", {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
  });

export interface RangeEpoch {
  readonly rangeId: string;
  readonly epoch: Epoch;
}

export const accept: Rpc<"ownership", AcceptRequest, RangeEpochsAnswer> = unary(
  "ownership",
  "Accept",
  {
    ...KEEPS_RANGES,
    isRoutine: true,
    onSplit: "byCaller",
  },
);

/** An ordinary release needs only each range's id, epoch and `descriptorRevision`. */
export interface ReleaseInput extends Omit<ReleaseRequest, "ranges" | "untrusted"> {
  readonly untrusted?: boolean | undefined;
  readonly ranges: readonly Loose<ReleaseItem, "handOverRevision" | "descriptorRevision">[];
}

export const release: Rpc<"ownership", ReleaseRequest, RangeEpochsAnswer, ReleaseInput> = unary(
  "ownership",
  "Release",
  {
    ...KEEPS_RANGES,
    onSplit: "byCaller",
    complete: ({ ranges, untrusted = false, ...input }) => ({
      ...input,
      untrusted,
      ranges: ranges.map(({ rangeId, epoch, handOverRevision, descriptorRevision }) => {
        return { rangeId, epoch, handOverRevision, descriptorRevision };
      }),
    }),
  },
);

export const renew: Rpc<"ownership", RenewRequest, RenewAnswer> = unary("ownership", "Renew", {
  ...KEEPS_RANGES,
  isRoutine: true,
  onSplit: "byCaller",
});
