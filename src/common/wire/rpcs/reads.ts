/**
 * What all reads share: the consistency level that is asked for, the staleness that is reported,
 * and pages.
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import { PAGE_SIZE_DEFAULT, PAGE_SIZE_MAX, PAGE_TOKEN_CHARS_MAX } from "../limits.ts";
import { type Codec, Flaw, mapped, optional, refined } from "../protobuf/codec.ts";
import { type Fields, message, numbers } from "../protobuf/messages.ts";
import { enumOf, text, uint32, UINT32_MAX, uint64 } from "../protobuf/scalars.ts";
import type { Loose } from "../rpc.ts";
import type { Header } from "./common.ts";

export type ReadOptions =
  | { readonly kind: "linearizable" }
  /** `group`: the revision's. A read of another group is linearizable instead. */
  | { readonly kind: "atLeast"; readonly revision: Revision; readonly group?: GroupId }
  /** With a bound (at least 1 ms): the response reflects everything acknowledged that long ago. */
  | { readonly kind: "local"; readonly maxStalenessMs?: number };

export interface Staleness {
  readonly revisions: number;
  /** undefined: this replica has never confirmed its position with a leader. */
  readonly confirmedMsAgo: number | undefined;
}

/** What an answered read carries beside its data. */
export interface ReadAnswer {
  readonly header: Header;
  /** From a server only with a local read; from a router always. */
  readonly staleness: Staleness | undefined;
}

export interface ShardChoice {
  /** Ask only this metadata shard. Default: the server finds it. */
  readonly group?: GroupId | undefined;
}

export interface PageRequest {
  readonly pageSize: number;
  readonly pageToken: string;
}

export interface PartialRequest {
  /** Asks for an answer even if some metadata shards give none (law 41). */
  readonly allowPartial?: boolean | undefined;
}

export interface PartialAnswer {
  /** The shards that did not answer. It is absent if the answer is whole. */
  readonly unavailableGroups?: readonly GroupId[] | undefined;
}

export const unavailableGroups: Codec<readonly GroupId[] | undefined> = optional(
  numbers({ min: 1 }),
);

export const LINEARIZABLE: ReadOptions = { kind: "linearizable" };

interface ReadFields {
  readonly consistency: ReadOptions["kind"];
  readonly atLeastRevision: Revision | undefined;
  readonly maxStalenessMs: number | undefined;
  readonly atLeastGroup: GroupId | undefined;
}

const readFields: Codec<ReadFields> = message({
  consistency: enumOf(
    { linearizable: "LINEARIZABLE", atLeast: "AT_LEAST", local: "LOCAL" },
    "linearizable",
  ),
  atLeastRevision: optional(uint64()),
  // A bound of 0 must be rejected and not become none. One beyond 49 days is sent as 49 days.
  maxStalenessMs: optional(
    uint32({ min: 1 }, (boundMs) => Math.min(boundMs, UINT32_MAX - 1) || -1),
  ),
  atLeastGroup: optional(uint32()),
});

/** Absent: linearizable. A field that would have no effect is rejected, not ignored. */
export const readOptions: Codec<ReadOptions> = mapped(
  optional(readFields),
  (fields) => {
    if (fields === undefined) return LINEARIZABLE;
    const { consistency: kind, atLeastGroup: group, atLeastRevision, maxStalenessMs } = fields;
    if (group !== undefined && kind !== "atLeast") {
      return new Flaw("is for AT_LEAST only", "at_least_group");
    }
    if (atLeastRevision !== undefined && kind !== "atLeast") {
      return new Flaw("is for AT_LEAST only", "at_least_revision");
    }
    if (maxStalenessMs !== undefined) {
      if (kind === "local") return { kind, maxStalenessMs };
      return new Flaw("is for LOCAL only", "max_staleness_ms");
    }
    if (kind !== "atLeast") return { kind };
    return { kind, revision: atLeastRevision ?? (0 as Revision), ...(group && { group }) };
  },
  (given): ReadFields => {
    const read = given ?? LINEARIZABLE;
    const boundMs = read.kind === "local" ? read.maxStalenessMs : undefined;
    return {
      // Linearizable satisfies whatever level a caller meant, so a misspelt one is not an error.
      consistency: read.kind === "local" || read.kind === "atLeast" ? read.kind : "linearizable",
      atLeastRevision: read.kind === "atLeast" ? read.revision : undefined,
      atLeastGroup: read.kind === "atLeast" ? read.group : undefined,
      maxStalenessMs: boundMs,
    };
  },
);

const confirmedMsAgo: Codec<number | undefined> = mapped(
  uint32({ max: UINT32_MAX }),
  (wire) => (wire === UINT32_MAX ? undefined : wire),
  (value) => value ?? UINT32_MAX,
);

export const staleness: Codec<Staleness | undefined> = optional(
  message({ revisions: uint64(), confirmedMsAgo }),
);

export const pageToken: Codec<string> = text({ max: PAGE_TOKEN_CHARS_MAX });

/** List requests are declared with `partOf`: no handler sees the read mask (read-mask.ts). */
export const pageFields: Fields<PageRequest> = {
  pageSize: refined(uint32({ max: PAGE_SIZE_MAX }), (size) => size || PAGE_SIZE_DEFAULT),
  pageToken,
};

export function pageRequest<Input extends Loose<PageRequest>>(input: Input): Input & PageRequest {
  return { ...input, pageSize: input.pageSize ?? 0, pageToken: input.pageToken ?? "" };
}

export const group: Codec<GroupId | undefined> = optional(uint32());
