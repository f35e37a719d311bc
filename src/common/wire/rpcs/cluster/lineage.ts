/**
 * Whether a storage node's data belongs to this cluster (law 49, proto/cadastre/v1/lineage.proto).
 */

import type {
  AdoptNodeRequest,
  CheckLineageAnswer,
  CheckLineageRequest,
  Header,
  KnownGeneration,
} from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

export type { KnownGeneration } from "../../generated/messages.ts";

/**
 * Whether a node knows the cluster's generation from another restore (law 57). A generation never
 * loses its id, so a cluster without one is another restore too. Other lineages do not count.
 */
export function knowsOtherRestore(
  known: readonly KnownGeneration[],
  cluster: Omit<KnownGeneration, "generationId"> & { readonly generationId?: string | undefined },
): boolean {
  return known.some(({ generation, generationId, lineage = cluster.lineage }) => {
    const isRelated = lineage === (cluster.lineage ?? lineage);
    return isRelated && generation === cluster.generation && generationId !== cluster.generationId;
  });
}

export const checkLineage: Rpc<"ownership", CheckLineageRequest, CheckLineageAnswer> = unary(
  "ownership",
  "CheckLineage",
  {
    role: "node",
    scope: ({ nodeId }) => ({ node: nodeId, keyspaces: [] }),
    isRoutine: true,
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
  },
);

export const adoptNode: Rpc<"cluster", AdoptNodeRequest, { readonly header: Header }> = unary(
  "cluster",
  "AdoptNode",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
  },
);
