/**
 * A duty of the root's leader: raises the cluster version when every server supports the next one
 * (law 37).
 */

import type { ServerId } from "../../../base/brands.ts";
import { FIRST_VERSION } from "../../../base/cluster-version.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { askVersion } from "../../calls/versions.ts";

const ASK_EVERY_MS = 500;
const STEP_TIMEOUT_MS = 1_000;

export class VersionRaiser {
  readonly #groups: ClusterGroups;
  readonly #logger: Logger;
  #dueAtMs = 0;

  constructor(groups: ClusterGroups, logger: Logger) {
    this.#groups = groups;
    this.#logger = logger;
  }

  tick(): void {
    const { clock, root, rootState, supportedVersion } = this.#groups;
    if (rootState.version >= supportedVersion || rootState.cluster === undefined) return;
    if (!root.replica.core.isLeaderReady || clock.nowMs() < this.#dueAtMs) return;
    this.#dueAtMs = Infinity;
    void this.#raise().finally(() => {
      this.#dueAtMs = clock.nowMs() + ASK_EVERY_MS;
    });
  }

  /** Answers are not kept between attempts: a server may have been rolled back since. */
  async #raise(): Promise<void> {
    const groups = this.#groups;
    const members = (): readonly ServerId[] =>
      groups.rootState.servers.toValues().flatMap((one) => (one.isRemoved ? [] : [one.serverId]));
    const serverIds = members();
    const versions = await Promise.all(serverIds.map((id) => askVersion(groups, id)));
    const version = Math.min(...versions.map((one) => one ?? FIRST_VERSION));
    if (version <= groups.rootState.version || !groups.root.isLeader) return;
    // A server that was added meanwhile might not be able to read the entry.
    if (members().some((id) => !serverIds.includes(id))) return;
    const command = { kind: "raiseVersion", version, serverIds } as const;
    await groups.root.submitOnce({ requestId: undefined, command }, STEP_TIMEOUT_MS);
    if (groups.rootState.version === version)
      this.#logger.info("clusterVersionRaised", { version });
  }
}
