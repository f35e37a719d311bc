/** What operators do and see. */

import type { RealCluster } from "../../kit/processes/cluster.ts";

export interface ChangeJson {
  readonly groups: readonly {
    readonly group: number;
    readonly voterServerIds: readonly number[];
    readonly learnerServerIds: readonly number[];
  }[];
}

/** `cadastre cluster ...`; throws what it says when it fails. */
export async function change(
  cluster: RealCluster,
  ...args: readonly string[]
): Promise<ChangeJson> {
  return JSON.parse(await cluster.verbs.must("cluster", ...args, "-o", "json")) as ChangeJson;
}

/** Of each group. */
export function voters({ groups }: ChangeJson): unknown {
  return groups.map(({ voterServerIds }) => voterServerIds);
}

export function learners({ groups }: ChangeJson): unknown {
  return groups.map(({ learnerServerIds }) => learnerServerIds);
}

/** Why a server is not ready, in its own words; empty while it is, or does not answer. */
export async function notReadyText(cluster: RealCluster, id: number): Promise<string> {
  const response = await cluster.get(id, "/readyz");
  return response?.ok === false ? await response.text() : "";
}
