/**
 * Whether a storage node's data belongs to this cluster (law 49, proto/cadastre/v1/lineage.proto).
 */

import { type Epoch, GENERATION_LIMIT, type GroupId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import { KEY_EPOCHS_MAX } from "../../limits.ts";
import { type Codec, optional } from "../../protobuf/codec.ts";
import { list, message } from "../../protobuf/messages.ts";
import { bool, flag, uint32, uint64 } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { type Header, header, key, name } from "../common.ts";
import { uuid } from "../nodes.ts";
import { type StorePosition, storePosition } from "./stores.ts";

/** An epoch that a storage node has stored for a key. */
export interface KeyEpoch {
  readonly keyspace: string;
  /** In a hash keyspace, a position. */
  readonly key: Bytes;
  readonly epoch: Epoch;
  /** The shard from which the node learnt the epoch; 0: it does not know. */
  readonly group: GroupId;
}

export const keyEpochs: Codec<readonly KeyEpoch[]> = list(
  message({ keyspace: name, key, epoch: uint64(), group: uint32() }),
  { max: KEY_EPOCHS_MAX },
);

/** A generation in which a node has had a session. */
export interface KnownGeneration {
  readonly generation: number;
  readonly generationId: string;
  /** Of that cluster; undefined: it had none yet. */
  readonly lineage?: string | undefined;
}

/** A node remembers so many generations, the latest ones. */
export const GENERATIONS_KEPT = 16;

export const knownGenerations: Codec<readonly KnownGeneration[]> = list(
  message({
    generation: uint32({ max: GENERATION_LIMIT - 1 }),
    generationId: uuid,
    lineage: optional(uuid),
  }),
  { max: GENERATIONS_KEPT },
);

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

export interface CheckLineageRequest {
  readonly nodeId: string;
  readonly dataUuid: string;
  /** The lineage that the node has recorded for its local data. */
  readonly lineage?: string | undefined;
  /** The highest epochs of its local data. */
  readonly epochs: readonly KeyEpoch[];
  /** The highest generation of any epoch that it has stored. */
  readonly generation: number;
}

export interface CheckLineageAnswer {
  readonly header: Header;
  /** The cluster's lineage; undefined: it has none yet. */
  readonly lineage?: string | undefined;
  /** Of the header's generation; undefined: it has none, or none yet. */
  readonly generationId?: string | undefined;
  /** The node may join. */
  readonly isAdmitted: boolean;
  /** An operator has told the node to take the cluster's lineage. */
  readonly isAdopted?: boolean | undefined;
  /** The latest that was logged for this id and data directory. */
  readonly storePosition?: StorePosition | undefined;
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
    request: message({
      nodeId: name,
      dataUuid: uuid,
      lineage: optional(uuid),
      epochs: keyEpochs,
      generation: uint32({ max: GENERATION_LIMIT - 1 }),
    }),
    answer: message({
      header,
      lineage: optional(uuid),
      isAdmitted: bool,
      isAdopted: flag,
      generationId: optional(uuid),
      storePosition: optional(storePosition),
    }),
  },
);

export interface AdoptNodeRequest {
  readonly nodeId: string;
  /** Only checks that the node can be adopted. */
  readonly dryRun?: boolean | undefined;
}

export const adoptNode: Rpc<"cluster", AdoptNodeRequest, { readonly header: Header }> = unary(
  "cluster",
  "AdoptNode",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "byHandler",
    request: message({ nodeId: name, dryRun: flag }),
    answer: message({ header }),
  },
);
