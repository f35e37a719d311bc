/** A virtual cluster whose servers each start with the `maxClusterVersion` that a test gives. */

import type { ServerId } from "../../../src/common/base/brands.ts";
import { createServerCore } from "../../../src/directory/server/process/server-core.ts";
import type { VirtualClusterOptions } from "../../kit/virtual/cluster.ts";

export function holding(
  holdOf: (id: ServerId) => number | undefined,
): NonNullable<VirtualClusterOptions["coreOf"]> {
  return (id) => (options) => {
    const maxClusterVersion = holdOf(id);
    const config = { ...options.config, ...(maxClusterVersion && { maxClusterVersion }) };
    return createServerCore({ ...options, config });
  };
}
