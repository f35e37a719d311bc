/**
 * Compares the epochs of a node's local data with the map. This is how data from before lineages
 * shows that it belongs to this cluster (law 49).
 */

import { generationOf, type Revision } from "../../../../common/base/brands.ts";
import { bool, list, oneOf, optional, struct, text } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { CheckLineageRequest, KeyEpoch } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { gateOf, isCollectingReports } from "../../../machine/shard/restore/gate.ts";
import { keyEpochCodec } from "../../../machine/shard/restore/lost-state.ts";
import type { Keyspace, ShardState } from "../../../machine/shard/state.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { shardQuery } from "../../calls/shard-queries.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";

/**
 * What the map says of a stored epoch, from the strongest finding to the weakest. "held": it lists
 * the node's copy. "past": it lists others, or the keyspace was deleted.
 */
const FINDINGS = ["above", "held", "past", "unknown"] as const;
type Finding = (typeof FINDINGS)[number];

interface Question {
  readonly nodeId: string;
  readonly dataUuid: string;
  /** The id under which the registry has this directory. */
  readonly registeredId: string | undefined;
  readonly epochs: readonly KeyEpoch[];
}

export interface Holdings {
  /** The cluster was restored, and it knows this directory or awaits its report. */
  readonly isExpected: boolean;
  /** The map accounts for the data, or a restore is about to take the node's word for it. */
  readonly isListed: boolean;
  /** The data has an epoch that this cluster has not issued, and may yet issue. */
  readonly isAhead: boolean;
}

const HOLDINGS = shardQuery(
  "NodeHoldings",
  struct<Question>({
    nodeId: text,
    dataUuid: text,
    registeredId: optional(text),
    epochs: list(keyEpochCodec),
  }),
  struct({ findings: list(oneOf(FINDINGS)), isAwaited: bool, isCollecting: bool }),
  ({ shard }, question) => {
    const keyspaces = new Map(shard.keyspaces.toValues().map((one) => [one.terms.name, one]));
    return {
      findings: question.epochs.map((stored) =>
        findingOf(shard, keyspaces.get(stored.keyspace), stored, question),
      ),
      isAwaited: gateOf(shard).awaited.has(question.nodeId),
      isCollecting: isCollectingReports(shard),
    };
  },
);

/** To be asked after a read of the root. */
export async function holdingsOf(
  groups: Serving,
  { dataUuid, epochs, nodeId }: CheckLineageRequest,
  context: CallContext,
): Answered<Holdings> {
  const { generation, nodes } = groups.rootState;
  const isIdTaken = nodes.has(nodeId);
  const registeredId = nodes.get(nodeId)?.dataUuid === dataUuid ? nodeId : undefined;
  const isRegistered = registeredId !== undefined;
  const question = { nodeId, dataUuid, registeredId, epochs };
  const parts = await queryShards(groups, HOLDINGS, question, context);
  if (!parts.ok) return parts;
  const findings = epochs.map((_stored, at) =>
    FINDINGS.find((finding) => parts.value.some((part) => part.findings[at] === finding)),
  );
  const isAwaited = !isIdTaken && parts.value.some((part) => part.isAwaited);
  const isExpected = generation > 0 && (isRegistered || isAwaited);
  const isAhead = epochs.some(({ epoch }, at) => {
    const isUnissued = findings[at] === "above" || findings[at] === "unknown";
    return isUnissued && generationOf(epoch as number as Revision) >= generation;
  });
  const isHolder = findings.includes("held") && !findings.includes("above");
  const isFormerHolder = isRegistered && !isAhead;
  const isCollecting = isAwaited || parts.value.some((part) => part.isCollecting);
  return ok({ isExpected, isListed: isHolder || isFormerHolder || isCollecting, isAhead });
}

function findingOf(
  shard: ShardState,
  keyspace: Keyspace | undefined,
  { epoch, key, keyspace: name }: KeyEpoch,
  { dataUuid, registeredId }: Question,
): Finding {
  if (keyspace === undefined) {
    const wasHere = shard.deletedKeyspaces.some((terms) => terms.name === name);
    return wasHere && epoch <= shard.revision ? "past" : "unknown";
  }
  if (epoch <= keyspace.epochFloor) return "past";
  const status = keyspace.ranges.containing(key)?.status;
  if (status === undefined) return "unknown";
  if (epoch > status.epoch) return "above";
  const isReplica = status.replicas.some(({ nodeId }) => nodeId === registeredId);
  return isReplica || status.holder?.dataUuid === dataUuid ? "held" : "past";
}
