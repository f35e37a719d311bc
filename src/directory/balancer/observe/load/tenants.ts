/**
 * Load by tenant, estimated from sampled keys. A tenant is the part of a key before the first
 * separator byte; keys without one belong to no tenant.
 */

import { type Bytes, bytesToHex } from "../../../../common/base/bytes.ts";
import type { KeySample } from "./key-samples.ts";

export interface TenantLoad {
  readonly prefix: Bytes;
  readonly requestsPerSecond: number;
}

export function tenantLoads(
  ranges: readonly { readonly requests: number; readonly samples: readonly KeySample[] }[],
  separator: number,
): TenantLoad[] {
  const tenants = new Map<string, TenantLoad>();
  for (const { requests, samples } of ranges) {
    const total = samples.reduce((sum, { weight }) => sum + weight, 0);
    for (const { key, weight } of samples) {
      const end = key.indexOf(separator);
      if (end < 0) continue;
      const prefix = key.subarray(0, end);
      const hex = bytesToHex(prefix);
      const before = tenants.get(hex)?.requestsPerSecond ?? 0;
      tenants.set(hex, { prefix, requestsPerSecond: before + (requests * weight) / total });
    }
  }
  return [...tenants.values()];
}
