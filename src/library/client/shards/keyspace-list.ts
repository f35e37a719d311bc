/**
 * Reads all pages of the cluster's keyspace list.
 * The read is linearizable, so it includes every keyspace created before the call.
 */

import type { CallOptions } from "../calls/call.ts";
import type { Client } from "../client.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";

interface ListOptions extends CallOptions {
  /** Only this asks the shards, and a dead one leaves its keyspaces uncounted (law 41). */
  readonly withCounts?: boolean;
  /** The others are not needed, though the answer may have them. */
  readonly names?: readonly string[] | undefined;
}

export async function keyspacesByName(
  client: Client,
  { names, withCounts = false, ...options }: ListOptions = {},
): Promise<ReadonlyMap<string, KeyspaceRecord>> {
  const records = new Map<string, KeyspaceRecord>();
  const detail = withCounts ? { allowPartial: true } : { skipCounts: true };
  const wanted = names && { names };
  let pageToken = "";
  do {
    const page = await client.keyspaces.listKeyspaces({ pageToken, ...detail, ...wanted }, options);
    for (const record of page.keyspaces) records.set(record.name, record);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return records;
}
