/**
 * What a range's lists of copies add to a page or a frame. With long node ids, that is several
 * times the rest of its record.
 */

export interface CopyLists {
  readonly replicas?: readonly { readonly nodeId: string }[];
  readonly intendedReplicas?: readonly string[] | undefined;
}

/** Beside its node id, about. */
const REPLICA_OVERHEAD_BYTES = 16;

export function copyBytes({ intendedReplicas, replicas }: CopyLists): number {
  let bytes = intendedReplicas?.join().length ?? 0;
  for (const { nodeId } of replicas ?? []) bytes += REPLICA_OVERHEAD_BYTES + nodeId.length;
  return bytes;
}
