/**
 * Finding reported epochs that this cluster did not issue, although they are of its generation or a
 * later one. The epochs of a key only rise (law 3), so one that it issued is never above the key's.
 */

import {
  type Epoch,
  generationOf,
  type GroupId,
  type Revision,
} from "../../../../common/base/brands.ts";
import { compareBytes } from "../../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  list,
  oneOf,
  optional,
  struct,
  text,
} from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { type Span, spansOverlap } from "../../../../common/base/span.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { EpochMark } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

type Suspect = Pick<EpochMark, "keyspace" | "span" | "epoch">;

/** "unknown": the shard neither has the keyspace, nor had it at that epoch. */
const VERDICTS = ["plausible", "above", "unknown"] as const;

const MARK_VERDICTS = shardQuery(
  "MarkVerdicts",
  list(
    struct<Suspect>({
      keyspace: text,
      span: struct<Span>({ startKey: byteString, endKey: optional(byteString) }),
      epoch: brandedUint<Epoch>(),
    }),
  ),
  list(oneOf(VERDICTS)),
  ({ shard }, marks) => {
    const keyspaces = new Map(shard.keyspaces.toValues().map((one) => [one.terms.name, one]));
    return marks.map((mark) => {
      const keyspace = keyspaces.get(mark.keyspace);
      if (keyspace !== undefined) return isAboveRanges(keyspace, mark) ? "above" : "plausible";
      const wasHere = shard.deletedKeyspaces.some(({ name }) => name === mark.keyspace);
      return wasHere && mark.epoch <= shard.revision ? "plausible" : "unknown";
    });
  },
);

/** 0: there is none. */
export async function highestForeignEpoch(
  groups: Serving,
  marks: readonly EpochMark[],
  context: CallContext,
): Answered<Epoch> {
  const { generation } = groups.rootState;
  const suspects = marks.filter(
    ({ epoch }) => generationOf(epoch as number as Revision) >= generation,
  );
  if (suspects.length === 0) return ok(0 as Epoch);
  const survey = { query: MARK_VERDICTS, question: suspects, allowPartial: true };
  const shards = await surveyShards(groups, survey, context);
  if (!shards.ok) return shards;
  const foreign = suspects.filter((_mark, at) => {
    const verdicts = shards.value.parts.map((shard) => shard[at]);
    return verdicts.includes("above") || !verdicts.includes("plausible");
  });
  // A silent shard is needed for its own keys, and may have issued an epoch that looks foreign.
  const needed = shards.value.unavailableGroups?.find(
    (group) => foreign.length > 0 || suspects.some((mark) => holdsKeysOf(groups, group, mark)),
  );
  if (needed !== undefined) {
    const message = `shard ${needed} must check this node's epochs, but does not answer; try again`;
    return failed(refusal("TRANSIENT", message, { metadata: { group: String(needed) } }));
  }
  return ok(Math.max(0, ...foreign.map(({ epoch }) => epoch)) as Epoch);
}

function holdsKeysOf({ rootState }: Serving, group: GroupId, mark: Suspect): boolean {
  const { spans = [] } =
    rootState.keyspaces.get(rootState.keyspaceIds.get(mark.keyspace) ?? 0) ?? {};
  return spans.some((span) => span.group === group && spansOverlap(span, mark.span));
}

/** A shard judges only the keys that it holds: other shards have other revisions. */
function isAboveRanges(keyspace: Keyspace, { epoch, span }: Suspect): boolean {
  if (epoch <= keyspace.epochFloor || !spansOverlap(span, keyspace.ranges.span)) return false;
  const [firstKey = span.startKey] = keyspace.ranges.floor(span.startKey) ?? [];
  for (const [startKey, { record }] of keyspace.ranges.entriesFrom(firstKey)) {
    if (span.endKey !== undefined && compareBytes(startKey, span.endKey) >= 0) break;
    if (epoch > record.epoch) return true;
  }
  return false;
}
