// Lets key arguments use TiDB's display form (t_52_r_7) in a keyspace that was imported from TiDB,
// and likewise CockroachDB's (/"oslo"/7). In every other keyspace the same text stays a text key.
import type { Bytes } from "../../../common/base/bytes.ts";
import { ok } from "../../../common/base/result.ts";
import { isValidSpan, type Span } from "../../../common/base/span.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { cockroachKey, isCockroachKey } from "../../../common/keys/cockroach.ts";
import { isTidbKey, tidbKey } from "../../../common/keys/tidb.ts";
import type { KeyspaceRecord, ReadOptions } from "../../../common/wire/api.ts";
import type { EitherKind } from "../../render/keys.ts";

/** A key or span argument. `tidb` is its meaning in a display form, if it has one. */
export interface KeyArgument<T> extends EitherKind<T> {
  readonly tidb?: { readonly value: T; readonly key: Bytes };
}

const displayedKey = (text: string): Bytes | undefined => tidbKey(text) ?? cockroachKey(text);

export function withTidbKey(given: EitherKind<Bytes>, text: string): KeyArgument<Bytes> {
  const key = displayedKey(text);
  return key === undefined ? given : { ...given, tidb: { value: key, key } };
}

/** Each side of `A..B` must be open or in display form. */
export function withTidbSpan(given: EitherKind<Span>, text: string): KeyArgument<Span> {
  const [, start, end] =
    /^(?:-inf|(t_[\w-]+|\/.+?))?\.\.(?:\+inf|(t_[\w-]+|\/.+))?$/.exec(text) ?? [];
  const startKey = start === undefined ? new Uint8Array(0) : displayedKey(start);
  const endKey = displayedKey(end ?? "");
  const key = end === undefined ? displayedKey(start ?? "") : endKey;
  if (startKey === undefined || key === undefined) return given;
  const value = { startKey, endKey };
  return isValidSpan(value) ? { ...given, tidb: { value, key } } : given;
}

/**
 * The argument as this keyspace understands it. A form's keys are adjacent in key order, so if the
 * keyspace has any such boundary, the range that holds the raw key starts or ends with one.
 */
export async function resolveTidbForm<T>(
  given: KeyArgument<T>,
  { name, kind }: Pick<KeyspaceRecord, "name" | "kind">,
  client: Client,
  call: CallOptions,
  read: ReadOptions = { kind: "linearizable" },
): Promise<EitherKind<T>> {
  if (given.tidb === undefined || kind !== "range") return given;
  const { route } = await client.directory.lookup(
    { keyspace: name, key: given.tidb.key, read },
    call,
  );
  const { startKey, endKey } = route.descriptor.span;
  const hasForm = isCockroachKey(given.tidb.key) ? isCockroachKey : isTidbKey;
  const isImported = hasForm(startKey) || (endKey !== undefined && hasForm(endKey));
  return isImported ? { range: ok(given.tidb.value), hash: given.hash } : given;
}
