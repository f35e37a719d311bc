// Where a key of the command line lies in its keyspace: hashed if the keyspace hashes, unless
// `--token` says that it is a token already. A flag and no prefix, since any text may be a key.
import { Option } from "commander";
import { type Bytes, bytesToHex } from "../../../common/base/bytes.ts";
import { isHashed, positionOf } from "../../../common/keys/position.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { usageError } from "../../messages/failure.ts";
import type { EitherKind } from "../../render/keys.ts";
import { valueOfKind } from "./options.ts";

export interface KeyOptions {
  readonly keyspace?: string;
  readonly token?: boolean;
}

export interface PlacedKey {
  readonly position: Bytes;
  /** The key that was hashed; undefined when the position itself was given. */
  readonly hashedKey: Bytes | undefined;
}

export function tokenOption(): Option {
  return new Option(
    "--token",
    "in a hash keyspace: treat the input as tokens (or slots), not keys",
  );
}

/** `flag` names the argument in a refusal. */
export function placeKey(
  given: EitherKind<Bytes>,
  { name, kind, hashFunction }: KeyspaceRecord,
  { token = false }: KeyOptions,
  flag: string,
): PlacedKey {
  if (token && kind === "range") {
    throw usageError(`--token: ${name} is a range keyspace and has none`, "leave it out");
  }
  if (token || !isHashed(hashFunction)) {
    return { position: valueOfKind(given, kind, flag), hashedKey: undefined };
  }
  const hashedKey = valueOfKind(given, "range", flag);
  return { position: positionOf(hashFunction, hashedKey), hashedKey };
}

/** For verbs that change bounds. Those are shown as tokens, so a bare number may mean either. */
export function unambiguousPosition(
  given: EitherKind<Bytes>,
  keyspace: KeyspaceRecord,
  options: KeyOptions,
  flag: string,
): Bytes {
  const { position, hashedKey } = placeKey(given, keyspace, options, flag);
  if (hashedKey === undefined || !given.hash.ok) return position;
  throw usageError(
    `${flag}: in ${keyspace.name} a number may be a token or a key`,
    `add --token, or write the key as hex:${bytesToHex(hashedKey)}`,
  );
}
