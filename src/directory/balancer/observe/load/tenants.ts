/**
 * Load by tenant, estimated from sampled keys. Keys without a tenant are left out.
 */

import { type Bytes, bytesToHex } from "../../../../common/base/bytes.ts";
import type { TenantSettings } from "../../../../common/base/keyspace-settings.ts";
import { tenantOf } from "../../../../common/keys/composite/tenants.ts";
import type { KeySample } from "./key-samples.ts";

export interface TenantLoad {
  readonly prefix: Bytes;
  readonly requestsPerSecond: number;
}

export function tenantLoads(
  ranges: readonly { readonly requests: number; readonly samples: readonly KeySample[] }[],
  settings: TenantSettings,
): TenantLoad[] {
  const tenants = new Map<string, TenantLoad>();
  for (const { requests, samples } of ranges) {
    const total = samples.reduce((sum, { weight }) => sum + weight, 0);
    for (const { key, weight } of samples) {
      const prefix = tenantOf(settings, key)?.prefix;
      if (prefix === undefined) continue;
      const hex = bytesToHex(prefix);
      const before = tenants.get(hex)?.requestsPerSecond ?? 0;
      tenants.set(hex, { prefix, requestsPerSecond: before + (requests * weight) / total });
    }
  }
  return [...tenants.values()];
}
