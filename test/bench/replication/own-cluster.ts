/**
 * A cluster for one scenario with real nodes. The short form's shared cluster does not do, because
 * automatic placement would grant ranges to the simulated nodes of other scenarios.
 */

import type { Setting } from "../bench.ts";
import { Cleanups } from "../../kit/processes/cleanups.ts";
import { OurCluster } from "../clusters/our-cluster.ts";

/** Whatever `measure` starts ends when it returns, so that it does not slow the next scenario. */
export function onOwnCluster<T>(
  measure: (setting: Setting, cluster: OurCluster) => Promise<T>,
): (setting: Setting) => Promise<T> {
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
