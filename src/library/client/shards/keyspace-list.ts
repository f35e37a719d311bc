/**
 * Reads all pages of the cluster's keyspace list.
 * The read is linearizable, so it includes every keyspace created before the call.
 */

import type { CallOptions } from "../calls/call.ts";
import type { Client } from "../client.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";

/** Only `withCounts` asks the shards, and a dead one leaves its keyspaces uncounted (law 41). */
export async function keyspacesByName(
  client: Client,
  { withCounts = false, ...options }: CallOptions & { readonly withCounts?: boolean } = {},
): Promise<ReadonlyMap<string, KeyspaceRecord>> {
  const records = new Map<string, KeyspaceRecord>();
  const detail = withCounts ? { allowPartial: true } : { skipCounts: true };
  let pageToken = "";
  do {
    const page = await client.keyspaces.listKeyspaces({ pageToken, ...detail }, options);
    for (const record of page.keyspaces) records.set(record.name, record);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return records;
}
