/**
 * Key lookups in one keyspace's ranges, shared by servers and routers: hashes the keys on request,
 * rejects impossible positions, and builds the answer.
 */

import { defined } from "../../../../common/base/assert.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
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
  readonly toRoute: (record: R) => api.Route;
}

export function answerLookup<R extends Started>(
  source: LookupSource<R>,
  { hashKey = false, key, keyspace }: api.LookupRequest,
): Result<api.LookupAnswer, api.Refusal> {
  const { hashFunction, stamp } = source;
  if (hashKey && hashFunction === "given") return failed(cannotHash(keyspace, "hash_key"));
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
  { hashKeys = false, keys, keyspace }: api.LookupBatchRequest,
): Result<api.LookupBatchAnswer, api.Refusal> {
  const { hashFunction, stamp } = source;
  if (hashKeys && hashFunction === "given") return failed(cannotHash(keyspace, "hash_keys"));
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

function cannotHash(keyspace: string, field: string): api.Refusal {
  const message = `${field}: callers compute the tokens of "${keyspace}"; ${SEND_POSITION}`;
  return refusal("INVALID", message, { metadata: { keyspace }, field });
}

const SEND_POSITION = "send the key's token + 2^63 as 8 bytes, big endian";

export function refuseHeavyRoutes(routes: readonly api.Route[]): api.Refusal | undefined {
  const bytes = routes.reduce((sum, route) => sum + routeBytes(route), 0);
  if (bytes <= ROUTES_BYTES_MAX) return undefined;
  const message = `the routes of these keys have ${bytes} bytes; ask for fewer keys at once`;
  return refusal("INVALID", message, { metadata: { bytes: String(bytes) }, field: "keys" });
}

function routeBytes({ descriptor, addresses }: api.Route): number {
  return addresses.reduce((sum, address) => sum + address.length, recordBytes(descriptor.span));
}
