/**
 * Reads the records of some keyspaces, or of all.
 * The read is linearizable, so it includes every keyspace created before the call.
 */

import type { CallOptions } from "../calls/call.ts";
import type { ClientKeyspaces } from "../requests.ts";
import type { Header, KeyspaceRecord } from "../../../common/wire/api.ts";
import { isName, ITEMS_MAX } from "../../../common/wire/limits.ts";

interface Lister {
  readonly keyspaces: Pick<ClientKeyspaces, "listKeyspaces">;
}

interface ReadOptions extends CallOptions {
  /** Only this asks the shards, and a dead one leaves its keyspaces uncounted (law 41). */
  readonly withCounts?: boolean;
}

interface ListOptions extends ReadOptions {
  /** The others are not needed, though the answer may have them. Without any, all are read. */
  readonly names?: readonly string[] | undefined;
}

export async function keyspacesByName(
  client: Lister,
  options: ListOptions = {},
): Promise<ReadonlyMap<string, KeyspaceRecord>> {
  return (await list(client, options)).records;
}

/** The record is undefined if there is no such keyspace. */
export async function readKeyspace(
  client: Lister,
  name: string,
  options: ReadOptions,
): Promise<{ readonly header: Header; readonly record: KeyspaceRecord | undefined }> {
  const { header, records } = await list(client, { ...options, names: [name] });
  return { header, record: records.get(name) };
}

async function list(
  { keyspaces }: Lister,
  { names = [], withCounts = false, ...options }: ListOptions,
): Promise<{ readonly header: Header; readonly records: Map<string, KeyspaceRecord> }> {
  const records = new Map<string, KeyspaceRecord>();
  const detail = withCounts ? { allowPartial: true } : { skipCounts: true };
  // A server would reject the request for a name that no keyspace can have.
  const legal = [...new Set(names)].filter(isName);
  const wanted = legal.length > 0 && legal.length <= ITEMS_MAX ? { names: legal } : {};
  for (let pageToken = ""; ;) {
    const page = await keyspaces.listKeyspaces({ pageToken, ...detail, ...wanted }, options);
    for (const record of page.keyspaces) records.set(record.name, record);
    pageToken = page.nextPageToken;
    if (pageToken === "") return { header: page.header, records };
  }
}
