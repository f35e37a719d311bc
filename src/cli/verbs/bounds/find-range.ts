// The range that a command line means: by its id, or by a key in it. Operators know keys, scripts
// know ids.
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { Descriptor, KeyspaceRecord } from "../../../common/wire/api.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { parseKey, parseRangeId } from "../directory/options.ts";
import { type KeyOptions, unambiguousPosition } from "../directory/positions.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";

export interface FoundRange {
  readonly descriptor: Descriptor;
  readonly keyspace: KeyspaceRecord;
}

/** With a keyspace the text is a key in it, without one a range id. */
export async function findRange(
  client: Client,
  text: string,
  options: KeyOptions,
  call: CallOptions,
): Promise<FoundRange> {
  if (options.keyspace === undefined) {
    const { range } = await client.directory.getRange({ rangeId: parseRangeId(text) }, call);
    const keyspace = await findKeyspace(client, range.descriptor.keyspace, call);
    return { descriptor: range.descriptor, keyspace };
  }
  const keyspace = await findKeyspace(client, options.keyspace, call);
  const given = await resolveTidbForm(parseKey(text), keyspace, client, call);
  const key = unambiguousPosition(given, keyspace, options, "RANGE|KEY");
  const { route } = await client.directory.lookup(
    { keyspace: keyspace.name, key, isPosition: true },
    call,
  );
  return { descriptor: route.descriptor, keyspace };
}
