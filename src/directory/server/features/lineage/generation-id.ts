/**
 * The id of a generation (law 57). Nothing keeps an operator from restoring twice into the same
 * generation, so its first leader draws an id by which the nodes tell the two apart.
 */

import { randomUUID } from "node:crypto";
import { type Epoch, REVISION_INDEX_LIMIT } from "../../../../common/base/brands.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { knowsOtherRestore } from "../../../../common/wire/rpcs/cluster/lineage.ts";
import { generationIdOf, type SetGenerationId } from "../../../machine/root/lineage.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import { ask, askRoot } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { generationUsedText } from "../backups/phrases.ts";
import type { Serving } from "../serving.ts";

const RETRY_MS = 2_000;

export function lacksGenerationId(root: RootState): boolean {
  return root.generation > 0 && generationIdOf(root) === undefined;
}

export function newGenerationId(): SetGenerationId {
  return { kind: "setGenerationId", generationId: randomUUID().replaceAll("-", "") };
}

/** The members of an answer by which a node learns where it is. */
export function identityOf(
  root: RootState,
): Pick<api.OpenSessionAnswer, "generationId" | "lineage"> {
  const [{ lineage }, generationId] = [root, generationIdOf(root)];
  return { ...(lineage && { lineage }), ...(generationId && { generationId }) };
}

/**
 * Refuses the session of a node that knows this generation from another restore, and stops the
 * shard's grants as a reported epoch would. To be asked after a root read.
 */
export async function refuseOtherRestore(
  groups: Serving,
  { generations = [], group, owner: { nodeId } }: api.OpenSessionRequest,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const { generation } = groups.rootState;
  const isOther = (): boolean =>
    knowsOtherRestore(generations, { generation, ...identityOf(groups.rootState) });
  if (lacksGenerationId(groups.rootState)) {
    const set = await askRoot(groups, { command: newGenerationId() }, context);
    if (!set.ok) return set.error;
  } else if (!isOther()) return undefined;
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined || !isOther()) return unread;
  // No epoch has the index 0, so this one stands for the node's last generation as a whole.
  const last = Math.max(...generations.map((one) => one.generation));
  const foreignEpoch = (last * REVISION_INDEX_LIMIT) as Epoch;
  const shard = groups.shards.get(group);
  if (shard !== undefined && !gateOf(shard.state).foreignEpochs.has(nodeId)) {
    const report = { nodeId, dataUuid: "", marks: [], foreignEpoch, isLast: false };
    const command = { kind: "reportEpochs", ...report } as const;
    const noted = await ask(groups, group, "done", { command }, context);
    if (!noted.ok) return noted.error;
  }
  const message = generationUsedText(`storage node ${nodeId}`, foreignEpoch);
  return refusal("UNTRUSTED", message, { field: "generations", retryAfterMs: RETRY_MS });
}
