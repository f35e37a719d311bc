/**
 * A cluster for one scenario with real nodes. The short form's shared cluster does not do, because
 * automatic placement would grant ranges to the simulated nodes of other scenarios.
 */

import type { Setting } from "../bench.ts";
import { Cleanups } from "../../kit/processes/cleanups.ts";
import { OurCluster } from "../clusters/our-cluster.ts";

export function onOwnCluster<T>(
  measure: (setting: Setting, cluster: OurCluster) => Promise<T>,
): (setting: Setting) => Promise<T> {
  return (setting) =>
    withOwnCleanups(setting, async (own) =>
      measure(own, await OurCluster.start(own.cleanups, own.profiles.nodeOptions)),
    );
}

/** Whatever `measure` starts ends when it returns, so that it does not slow the next scenario. */
export async function withOwnCleanups<T>(
  setting: Setting,
  measure: (setting: Setting) => Promise<T>,
): Promise<T> {
  const cleanups = new Cleanups();
  const end = setting.cleanups.add(() => cleanups.run());
  try {
    return await measure({ ...setting, cleanups });
  } finally {
    await end();
  }
}
