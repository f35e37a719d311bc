/**
 * Key lookups in one keyspace's ranges, shared by servers and routers: hashes the keys on request,
 * rejects unmarked bytes and impossible positions, and builds the answer.
 */

import { defined } from "../../../../common/base/assert.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
import { MARKED_LOOKUPS_VERSION } from "../../../../common/base/cluster-version.ts";
import type { OrderedMap } from "../../../../common/base/collections/ordered-map.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { positionProblem } from "../../../../common/keys/position-check.ts";
import { positionOf } from "../../../../common/keys/position.ts";
import type * as api from "../../../../common/wire/api.ts";
import { ANSWER_BYTES_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { recordBytes } from "../../calls/records.ts";
import { type HeldSpan, refuseForeign } from "./held-span.ts";

/** Routes of one batch, about: long boundaries and addresses must not outgrow an answer. */
const ROUTES_BYTES_MAX: number = ANSWER_BYTES_MAX / 2;

interface Started {
  readonly startKey: Bytes;
}

/** One keyspace at one revision. */
export interface LookupSource<R extends Started> {
  readonly stamp: api.ReadAnswer;
  readonly hashFunction: api.HashFunction | undefined;
  readonly ranges: Pick<OrderedMap<Bytes, { readonly record: R }>, "floorPlace" | "valueAt">;
  readonly held: HeldSpan;
  readonly fleetVersion: number;
  readonly toRoute: (record: R) => api.Route;
}

/** The library of 0.7.0 marks no positions, and works until the fleet version has risen. */
export function meansPosition(
  { hashKey, hashKeys, isPosition }: Partial<api.LookupRequest & api.LookupBatchRequest>,
  fleetVersion: number,
): boolean {
  return isPosition ?? (!hashKey && !hashKeys && fleetVersion < MARKED_LOOKUPS_VERSION);
}

export function answerLookup<R extends Started>(
  source: LookupSource<R>,
  request: api.LookupRequest,
): Result<api.LookupAnswer, api.Refusal> {
  const { hashFunction, stamp } = source;
  const { hashKey = false, key, keyspace } = request;
  const unclear = refuseUnclear(source, request, [key], hashKey, "hash_key");
  if (unclear !== undefined) return failed(unclear);
  const position = hashKey ? positionOf(hashFunction, key) : key;
  const foreign = refuseForeign(source.held, [position]);
  if (foreign !== undefined) return failed(foreign);
  const problem = problemOf(source, position);
  if (problem !== undefined) {
    return failed(noPosition(source, { keyspace, field: "key", flag: "hash_key" }, problem));
  }
  const record = recordAt(source, source.ranges.floorPlace(position));
  return ok({ ...stamp, route: source.toRoute(record), position: hashKey ? position : undefined });
}

/** Lists the distinct routes in key order, unless they are too large for one answer. */
export function answerBatch<R extends Started>(
  source: LookupSource<R>,
  request: api.LookupBatchRequest,
): Result<api.LookupBatchAnswer, api.Refusal> {
  const { hashFunction, stamp } = source;
  const { hashKeys = false, keys, keyspace } = request;
  const unclear = refuseUnclear(source, request, keys, hashKeys, "hash_keys");
  if (unclear !== undefined) return failed(unclear);
  const positions = hashKeys ? keys.map((key) => positionOf(hashFunction, key)) : keys;
  const foreign = refuseForeign(source.held, positions);
  if (foreign !== undefined) return failed(foreign);
  for (let at = 0; at < positions.length; at++) {
    const problem = problemOf(source, positions[at] as Bytes);
    if (problem === undefined) continue;
    const field = `keys[${at}]`;
    return failed(noPosition(source, { keyspace, field, flag: "hash_keys" }, problem));
  }
  const { routes, routeOfKey } = routesOf(source, positions);
  const heavy = refuseHeavyRoutes(routes);
  if (heavy !== undefined) return failed(heavy);
  return ok({ ...stamp, routes, routeOfKey, positions: hashKeys ? positions : undefined });
}

/**
 * Packs each position's place in the map and its index into one number. Sorting those numbers
 * orders the ranges and groups their repeats, without comparing or hashing any key again.
 */
function routesOf<R extends Started>(
  source: LookupSource<R>,
  positions: readonly Bytes[],
): Pick<api.LookupBatchAnswer, "routes" | "routeOfKey"> {
  const count = positions.length;
  const packed = new Float64Array(count);
  for (let at = 0; at < count; at++) {
    packed[at] = source.ranges.floorPlace(positions[at] as Bytes) * count + at;
  }
  packed.sort();
  const routes: api.Route[] = [];
  const routeOfKey = positions.map(() => 0);
  let lastPlace: number | undefined;
  for (const one of packed) {
    const place = Math.floor(one / count);
    if (place !== lastPlace) routes.push(source.toRoute(recordAt(source, place)));
    lastPlace = place;
    routeOfKey[one - place * count] = routes.length - 1;
  }
  return { routes, routeOfKey };
}

function recordAt<R extends Started>(source: LookupSource<R>, place: number): R {
  return defined(source.ranges.valueAt(place), "ranges tile the keyspace").record;
}

/**
 * Why the bytes are no position. A range's start key is always accepted: clients refresh ranges by
 * it, and routers probe any keyspace with the empty key.
 */
function problemOf<R extends Started>(
  source: LookupSource<R>,
  position: Bytes,
): string | undefined {
  const problem = positionProblem(source.hashFunction, position);
  if (problem === undefined) return undefined;
  const { startKey } = recordAt(source, source.ranges.floorPlace(position));
  return compareBytes(startKey, position) === 0 ? undefined : problem;
}

function noPosition(
  { hashFunction }: Pick<LookupSource<Started>, "hashFunction">,
  { field, flag, keyspace }: Readonly<Record<"field" | "flag" | "keyspace", string>>,
  problem: string,
): api.Refusal {
  const remedy = hashFunction === "given" ? "" : `set ${flag} to have the server hash it, or `;
  const message = `${field}: in hash keyspace "${keyspace}" ${problem}; ${remedy}${SEND_POSITION}`;
  return refusal("INVALID", message, { metadata: { keyspace }, field });
}

/** undefined: the request says what its bytes are, or need not. `flag` names `mustHash`. */
function refuseUnclear(
  { fleetVersion, hashFunction }: Pick<LookupSource<Started>, "fleetVersion" | "hashFunction">,
  request: api.LookupRequest | api.LookupBatchRequest,
  keys: readonly Bytes[],
  mustHash: boolean,
  flag: string,
): api.Refusal | undefined {
  const isPosition = meansPosition(request, fleetVersion);
  if (isPosition && !mustHash) return undefined;
  const { keyspace } = request;
  const invalid = (problem: string): api.Refusal =>
    refusal("INVALID", `${flag}: ${problem}`, { metadata: { keyspace }, field: flag });
  if (isPosition) return invalid("it does not go with is_position; set only one of them");
  // The empty key stands for the start of any keyspace.
  const isClear =
    mustHash || hashFunction === undefined || keys.every(({ length }) => length === 0);
  if (hashFunction === "given" && (mustHash || !isClear))
    return invalid(`callers compute the tokens of "${keyspace}"; ${SEND_POSITION}`);
  if (isClear) return undefined;
  const spelling = flag.replace("_k", "K");
  return invalid(
    `in hash keyspace "${keyspace}", bytes may be a key or a position; set ${flag} or ` +
      `is_position (in the library and in JSON: ${spelling} or isPosition)`,
  );
}

const SEND_POSITION = "send the key's token + 2^63 as 8 bytes, big endian, with is_position";

export function refuseHeavyRoutes(routes: readonly api.Route[]): api.Refusal | undefined {
  const bytes = routes.reduce((sum, route) => sum + routeBytes(route), 0);
  if (bytes <= ROUTES_BYTES_MAX) return undefined;
  const message = `the routes of these keys have ${bytes} bytes; ask for fewer keys at once`;
  return refusal("INVALID", message, { metadata: { bytes: String(bytes) }, field: "keys" });
}

function routeBytes({ descriptor, addresses }: api.Route): number {
  return addresses.reduce((sum, address) => sum + address.length, recordBytes(descriptor.span));
}
