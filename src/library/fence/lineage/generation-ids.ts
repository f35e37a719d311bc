/**
 * The ids of the generations that a client has met (law 57). Two restores into one generation issue
 * the same epochs, so a fence token names its restore by that id.
 */

import { type Epoch, REVISION_INDEX_LIMIT } from "../../../common/base/brands.ts";
import type { Span } from "../../../common/base/span.ts";

export interface Issuer {
  readonly clusterId?: string | undefined;
}

interface Lease {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
}

const BY_CLIENT = new WeakMap<Issuer, Map<number, string>>();

export function noteGenerationId(client: Issuer, generation: number, id: string): void {
  const ids = BY_CLIENT.get(client) ?? new Map<number, string>();
  BY_CLIENT.set(client, ids.set(generation, id));
}

/** The fence token of a lease, with the cluster and the restore that have issued its epoch. */
export function tokenOf(
  client: Issuer,
  { epoch, keyspace, span }: Lease,
): Lease & Issuer & { readonly generationId?: string } {
  const token = { keyspace, span, epoch, clusterId: client.clusterId };
  if (epoch < REVISION_INDEX_LIMIT) return token;
  const generationId = BY_CLIENT.get(client)?.get(Math.floor(epoch / REVISION_INDEX_LIMIT));
  return generationId === undefined ? token : { ...token, generationId };
}
