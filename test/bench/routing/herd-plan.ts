/** What the stampede and its processes of clients say to each other. */

export const KEYSPACE = "bench-stampede";

export interface HerdPlan {
  readonly endpoints: readonly string[];
  /** Where caches get their routes: from a watch, or on demand from a router or the servers. */
  readonly feed: "watch" | "router" | "direct";
  /** Client n reads `rangesEach` ranges from the n-th on. */
  readonly first: number;
  readonly clients: number;
  readonly ranges: number;
  readonly rangesEach: number;
  /** Between two reads of a client, on average. */
  readonly thinkMs: number;
}

/** Each is answered by a count. A start ends the clients of the one before. */
export type HerdOrder =
  | { readonly kind: "start"; readonly plan: HerdPlan }
  | { readonly kind: "count"; readonly nodeId: string };

export interface HerdCount {
  /** Keys, in all calls that were sent. */
  readonly lookups: number;
  /** Attempts that have failed, of reads that are done. */
  readonly refusals: number;
  /** Clients that the node has served for all their ranges. */
  readonly served: number;
}

/** The first of its range. */
export function hotKey(range: number): Uint8Array {
  return Buffer.from(`hot/${String(range).padStart(6, "0")}`);
}
