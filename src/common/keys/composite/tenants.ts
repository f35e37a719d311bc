/**
 * Tenants of a range keyspace (decision 0122). A tenant's keys form one span, because they share a
 * prefix: the bytes up to a separator, or the first elements of a tuple.
 */

import { type Bytes, bytesEqual, concatBytes } from "../../base/bytes.ts";
import type { TenantSettings } from "../../base/keyspace-settings.ts";
import { compareEndKeys, type Span, spanContains } from "../../base/span.ts";
import { ESCAPE } from "./tuple.ts";
import { tuplePrefix } from "./tuple-reader.ts";

export interface Tenant extends Span {
  /** The key without the separator and what follows it, or the tuple's first elements. */
  readonly prefix: Bytes;
  readonly endKey: Bytes;
}

export function hasTenants({ tenantFields, tenantSeparator }: TenantSettings): boolean {
  return Boolean(tenantFields) || Boolean(tenantSeparator);
}

/** undefined: the keyspace has no tenants, or the key lacks the separator or the elements. */
export function tenantOf(settings: TenantSettings, key: Bytes): Tenant | undefined {
  const { tenantFields, tenantSeparator } = settings;
  if (tenantFields) {
    const prefix = tuplePrefix(key, tenantFields);
    if (prefix === undefined || key[prefix.length] === ESCAPE) return undefined;
    return { prefix, startKey: prefix, endKey: concatBytes(prefix, Uint8Array.of(ESCAPE)) };
  }
  if (!tenantSeparator) return undefined;
  const separator = tenantSeparator.charCodeAt(0);
  const at = key.indexOf(separator);
  if (at < 0) return undefined;
  const prefix = key.subarray(0, at);
  const endKey = concatBytes(prefix, Uint8Array.of(separator + 1));
  return { prefix, startKey: key.subarray(0, at + 1), endKey };
}

/** The tenant whose keys a split at this key would put into two ranges, if there is one. */
export function partedTenant(settings: TenantSettings, splitKey: Bytes): Tenant | undefined {
  const tenant = tenantOf(settings, splitKey);
  return tenant === undefined || bytesEqual(tenant.startKey, splitKey) ? undefined : tenant;
}

/** Whether every split of the span would fall inside one tenant. */
export function isWithinTenant(settings: TenantSettings, span: Span): boolean {
  const tenant = tenantOf(settings, span.startKey);
  return tenant !== undefined && compareEndKeys(span.endKey, tenant.endKey) <= 0;
}

/**
 * Moves ascending split keys of a span out of the tenants. Of the keys in one tenant, the first
 * half go to its start and the others to its end, so the result ascends too, with repeats. An edge
 * that is not inside the span gives way to the other edge, and a key that has neither is dropped.
 */
export function betweenTenants(
  settings: TenantSettings,
  span: Span,
  keys: readonly Bytes[],
): Bytes[] {
  const isInside = (key: Bytes): boolean =>
    spanContains(span, key) && !bytesEqual(key, span.startKey);
  return keys.flatMap((key) => {
    const tenant = partedTenant(settings, key);
    if (tenant === undefined) return [key];
    const own = keys.filter((other) => spanContains(tenant, other));
    const edges = [tenant.startKey, tenant.endKey].filter(isInside);
    return own.indexOf(key) < own.length / 2 ? edges.slice(0, 1) : edges.slice(-1);
  });
}
