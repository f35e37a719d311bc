/**
 * Reads all pages of the cluster's keyspace list.
 * The read is linearizable, so it includes every keyspace created before the call.
 */

import type { CallOptions } from "../call.ts";
import type { Client } from "../client.ts";
import type { KeyspaceRecord } from "../../wire/api.ts";

export async function keyspacesByName(
  client: Client,
  options: CallOptions = {},
): Promise<ReadonlyMap<string, KeyspaceRecord>> {
  const records = new Map<string, KeyspaceRecord>();
  let pageToken = "";
  do {
    const page = await client.keyspaces.listKeyspaces({ pageToken }, options);
    for (const record of page.keyspaces) records.set(record.name, record);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return records;
}
