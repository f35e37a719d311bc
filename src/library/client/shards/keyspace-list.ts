/**
 * Reads the records of some keyspaces, or of all.
 * The read is linearizable, so it includes every keyspace created before the call.
 */

import type { CallOptions } from "../calls/call.ts";
import type { ClientKeyspaces } from "../requests.ts";
import type { Header, KeyspaceRecord, ListedKeyspace } from "../../../common/wire/api.ts";
import { isName, ITEMS_MAX } from "../../../common/wire/limits.ts";
import { isUsable, unusableText } from "../../../common/wire/rpcs/keyspaces.ts";
import { localError } from "../errors.ts";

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

/** It leaves out the keyspaces that only a later release can use. */
export async function keyspacesByName(
  client: Lister,
  options: ListOptions = {},
): Promise<ReadonlyMap<string, KeyspaceRecord>> {
  const { records } = await list(client, options);
  return new Map([...records.values()].filter(isUsable).map((record) => [record.name, record]));
}

/** The record is undefined if there is no such keyspace. INVALID: it needs a later release. */
export async function readKeyspace(
  client: Lister,
  name: string,
  options: ReadOptions,
): Promise<{ readonly header: Header; readonly record: KeyspaceRecord | undefined }> {
  const { header, records } = await list(client, { ...options, names: [name] });
  const record = records.get(name);
  return { header, record: record && usable(record) };
}

/** Throws INVALID for a keyspace that only a later release can use. */
export function usable(keyspace: ListedKeyspace): KeyspaceRecord {
  if (isUsable(keyspace)) return keyspace;
  throw localError("INVALID", unusableText(keyspace.name));
}

async function list(
  { keyspaces }: Lister,
  { names = [], withCounts = false, ...options }: ListOptions,
): Promise<{ readonly header: Header; readonly records: Map<string, ListedKeyspace> }> {
  const records = new Map<string, ListedKeyspace>();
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
