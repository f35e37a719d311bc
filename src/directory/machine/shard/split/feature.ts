/**
 * Shard splits as a feature of the shard: commands and stored state (decision 0047).
 */

import { list, optional, struct, uint } from "../../../../common/base/codec.ts";
import { type Loader, table } from "../../common/snapshot/table.ts";
import type { ShardCommand } from "../commands.ts";
import type { ShardFeature, ShardState } from "../state.ts";
import { revisionCodec } from "../types.ts";
import { openSpan, type OpenSpan, type SpanOpening, stageSpan, type StageSpan } from "./child.ts";
import { changedRanges, freezeSpan, putRange } from "./frozen-span.ts";
import {
  endSplit,
  type EndSplit,
  fenceSpan,
  type FenceSpan,
  sealSpan,
  type SealSpan,
} from "./parent.ts";
import {
  type CarriedItem,
  carriedItemCodec,
  type CarriedRange,
  carriedRangeCodec,
  groupCodec as group,
  type HandedOn,
  type Inbound,
  originCodec,
  SPLIT_SPAN_FIELDS,
  type SplitSpan,
} from "./records.ts";
import { MOVES_VERSION as version } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    split: { command: SealSpan | FenceSpan | EndSplit | StageSpan | OpenSpan; result: SpanOpening };
  }
}

/** Ranges and items are inbound if that record precedes them, and otherwise outbound. */
type Stored =
  | ({ readonly kind: "lineage" } & Pick<ShardState, "origin" | "handedOn" | "seal">)
  | ({ readonly kind: "inbound" } & Pick<Inbound, "attempt" | "parts" | "resumed">)
  | { readonly kind: "range"; readonly range: CarriedRange }
  | { readonly kind: "item"; readonly item: CarriedItem };

const spanCodec = struct<SplitSpan>(SPLIT_SPAN_FIELDS);

const splitTable = table<ShardState, Stored>({
  position: 101,
  records: {
    lineage: {
      tag: 101,
      version,
      after: ["start"],
      fields: struct({
        origin: optional(originCodec),
        handedOn: list(struct<HandedOn>({ ...SPLIT_SPAN_FIELDS, revision: revisionCodec })),
        seal: optional(spanCodec),
      }),
    },
    inbound: {
      tag: 102,
      version,
      after: ["start"],
      fields: struct({
        attempt: revisionCodec,
        parts: uint,
        resumed: optional(struct({ atMs: uint, count: uint })),
      }),
    },
    range: {
      tag: 103,
      version,
      after: ["lineage", "inbound", "range"],
      fields: struct({ range: carriedRangeCodec }),
    },
    item: {
      tag: 104,
      version,
      after: ["range", "item"],
      fields: struct({ item: carriedItemCodec }),
    },
  },
  cut: cutSplit,
  load: loadSplit,
});

export const SPLIT: ShardFeature<"split"> = {
  commands: {
    sealSpan: { tag: 100, version, fields: spanCodec, apply: sealSpan },
    fenceSpan: { tag: 101, version, fields: struct({ group }), apply: fenceSpan },
    endSplit: { tag: 102, version, fields: struct({ group }), apply: endSplit },
    stageSpan: {
      tag: 103,
      version,
      fields: struct({
        attempt: revisionCodec,
        part: uint,
        ranges: list(carriedRangeCodec),
        items: list(carriedItemCodec),
      }),
      apply: stageSpan,
    },
    openSpan: {
      tag: 104,
      version,
      fields: struct({ rootRevision: revisionCodec, rangeCount: uint }),
      apply: openSpan,
    },
  },
  results: { spanOpening: { tag: 100, fields: struct({}) } },
  tables: [splitTable],
};

/** Until a new group opens, it runs nothing but the split's own commands (law 27). */
export function mustWaitForSpan({ inbound }: ShardState, { kind }: ShardCommand): boolean {
  return inbound !== undefined && kind !== "stageSpan" && kind !== "openSpan";
}

function cutSplit({ origin, handedOn, seal, inbound, outbound }: ShardState): Iterable<Stored> {
  if ((inbound ?? origin ?? seal ?? handedOn[0]) === undefined) return [];
  const first: Stored = inbound
    ? { kind: "inbound", attempt: inbound.attempt, parts: inbound.parts, resumed: inbound.resumed }
    : { kind: "lineage", origin, handedOn, seal };
  inbound?.ranges?.closeSpan();
  const ranges = inbound?.ranges ? freezeSpan(inbound.ranges) : outbound?.ranges;
  const items = [...((inbound ?? outbound)?.items ?? [])];
  function* records(): Generator<Stored> {
    yield first;
    for (const range of ranges ? changedRanges(ranges) : []) yield { kind: "range", range };
    for (const item of items) yield { kind: "item", item };
  }
  return records();
}

function loadSplit(state: ShardState): Loader<Stored> {
  const carried: Pick<Inbound, "ranges" | "items"> = { ranges: undefined, items: [] };
  return {
    take(stored) {
      if (stored.kind === "range") {
        carried.ranges = putRange(state.rangesById, carried.ranges, stored.range);
        return carried.ranges === undefined ? "a carried range does not fit" : undefined;
      }
      if (stored.kind === "item") carried.items.push(stored.item);
      else if (stored.kind === "inbound") {
        const { attempt, parts, resumed } = stored;
        state.inbound = Object.assign(carried, { attempt, parts, resumed });
      } else
        Object.assign(state, {
          origin: stored.origin,
          handedOn: stored.handedOn,
          seal: stored.seal,
        });
      return undefined;
    },
    end() {
      if (state.inbound !== undefined || carried.ranges === undefined) return undefined;
      carried.ranges.closeSpan();
      state.outbound = { ranges: freezeSpan(carried.ranges), items: carried.items };
      return undefined;
    },
  };
}
