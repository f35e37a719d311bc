/**
 * The latest epoch that a node has learnt in each keyspace and shard. Whatever a cluster loses by
 * going back in time, it loses the latest things too, so these few epochs stand for all the others.
 */

import type { KeyEpoch, SeenEpochs } from "../../../common/wire/api.ts";
import { KEY_EPOCHS_MAX } from "../../../common/wire/limits.ts";

/** Returns `seen` itself if nothing changes. What another cluster has said is dropped. */
export function withEpochs(
  seen: SeenEpochs | undefined,
  { clusterId, lineage }: Omit<SeenEpochs, "epochs">,
  learnt: readonly KeyEpoch[],
): SeenEpochs | undefined {
  const isSame = seen?.clusterId === clusterId && seen.lineage === lineage;
  const latest = new Map((isSame ? seen.epochs : []).map((one) => [nameOf(one), one]));
  let hasChanged = false;
  for (const one of learnt) {
    if (one.epoch <= (latest.get(nameOf(one))?.epoch ?? 0)) continue;
    latest.delete(nameOf(one));
    latest.set(nameOf(one), one);
    hasChanged = true;
  }
  if (!hasChanged) return seen;
  return { clusterId, lineage, epochs: [...latest.values()].slice(-KEY_EPOCHS_MAX) };
}

function nameOf({ group, keyspace }: KeyEpoch): string {
  return `${group} ${keyspace}`;
}
