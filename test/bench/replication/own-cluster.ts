/**
 * A cluster for one replication scenario. The short form's shared cluster does not do, because
 * automatic placement would grant ranges to the simulated nodes of other scenarios.
 */

import type { Finding, Setting } from "../bench.ts";
import { Cleanups } from "../../kit/processes/cleanups.ts";
import { OurCluster } from "../clusters/our-cluster.ts";

/** Whatever `measure` starts ends when it returns, so that it does not slow the next scenario. */
export function onOwnCluster(
  measure: (setting: Setting, cluster: OurCluster) => Promise<readonly Finding[]>,
): (setting: Setting) => Promise<readonly Finding[]> {
  return async (setting) => {
    const cleanups = new Cleanups();
    const end = setting.cleanups.add(() => cleanups.run());
    try {
      const cluster = await OurCluster.start(cleanups, setting.profiles.nodeOptions);
      return await measure({ ...setting, cleanups }, cluster);
    } finally {
      await end();
    }
  };
}
