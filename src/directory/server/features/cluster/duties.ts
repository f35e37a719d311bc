/**
 * The duties that keep the root's record of the cluster, and each server's view of it, current.
 */

import type { ServerId } from "../../../../common/base/brands.ts";
import { SERVED_VERSION, FIRST_VERSION } from "../../../../common/base/cluster-version.ts";
import { raiseTo } from "../../../machine/root/servers.ts";
import type { ClusterRecord } from "../../../machine/root/types.ts";
import { differenceWords } from "../../../health/server-list.ts";
import { askVersion } from "../../calls/versions.ts";
import type { ClusterServers } from "../../groups/cluster-servers.ts";
import {
  type Duty,
  everyServer,
  rootLeader,
  submitStep,
  type Work,
} from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";
import { type Access, accessesOf } from "./operated-group.ts";
import { isServed } from "../../groups/cluster-groups.ts";

/** A server that is found has heard of the root within this time. */
const UNFOUND_MS = 3_000;
/** A call that takes longer shows a server that is cut off. The next one is due by then. */
const CALL_TIMEOUT_MS = 900;

/**
 * The first leader records the cluster's version and identity. Leaders then record the stores of
 * the founding servers, which a server that joins later must know (law 30).
 */
export function clusterFounder(
  groups: Serving,
  cluster: ClusterRecord,
  rememberedStoreOf?: (server: ServerId) => string | undefined,
): Duty {
  const raise = async (): Promise<unknown> => {
    const serverIds = cluster.servers.map(({ serverId }) => serverId);
    // A founder that has stopped meanwhile must not keep a new cluster from serving.
    const version = Math.max(SERVED_VERSION, await commonVersion(groups, serverIds));
    return submitStep(groups.root, raiseTo(version, []));
  };
  const next = (): Work => {
    const { root, rootState } = groups;
    if (rootState.cluster === undefined)
      return isServed(groups) ? submitStep(root, { kind: "initCluster", cluster }) : raise();
    for (const { serverId, isBorn, storeUuid: recorded, isRemoved } of rootState.servers.values()) {
      if (!isBorn || recorded !== "" || isRemoved) continue;
      const storeUuid = rememberedStoreOf?.(serverId);
      if (storeUuid !== undefined)
        return submitStep(root, { kind: "recordStore", serverId, storeUuid });
    }
    return undefined;
  };
  return { where: rootLeader(groups), followsRoot: true, next };
}

/**
 * Raises the cluster version when every server supports the next one (law 37). Answers are not kept
 * between attempts, because a server may have been rolled back since.
 */
export function versionRaiser(groups: Serving): Duty {
  const { logger, root, supportedVersion } = groups;
  const members = (): readonly ServerId[] =>
    groups.rootState.servers.toValues().flatMap((one) => (one.isRemoved ? [] : [one.serverId]));
  const next = async (): Promise<void> => {
    if (groups.rootState.version >= supportedVersion || !groups.rootState.cluster) return;
    const serverIds = members();
    const version = await commonVersion(groups, serverIds);
    if (version <= groups.rootState.version || !root.isLeader) return;
    // A server that was added meanwhile might not be able to read the entry.
    if (members().some((id) => !serverIds.includes(id))) return;
    const command = raiseTo(version, serverIds);
    await root.submitOnce({ requestId: undefined, command }, 1_000);
    if (groups.rootState.version === version) logger.info("clusterVersionRaised", { version });
  };
  return { where: rootLeader(groups), everyMs: 500, wakesOn: () => groups.rootState.cluster, next };
}

async function commonVersion(groups: Serving, serverIds: readonly ServerId[]): Promise<number> {
  const versions = await Promise.all(serverIds.map((id) => askVersion(groups, id)));
  return Math.min(...versions.map((one) => one ?? FIRST_VERSION));
}

/**
 * A server whose addresses have changed tells the root until the root agrees, since no other server
 * knows that it has moved. If no peer finds it, it learns nothing of the root. It then reports its
 * addresses too, through whichever server it can call.
 */
export function addressReporter({ facts, logger, root }: Serving, servers: ClusterServers): Duty {
  const next = async (): Promise<void> => {
    const { own, ownConfigured: server } = servers;
    if (server === undefined || own?.isRemoved === true) return;
    const fields = ["grpcAddress", "peerAddress", "httpAddress"] as const;
    if (fields.every((field) => own?.[field] === server[field])) return;
    if (own === undefined && facts.uptimeMs() < UNFOUND_MS) return;
    const command = { kind: "addServer", server, storeUuid: "" } as const;
    const outcome = await root.submit(
      { requestId: undefined, command },
      CALL_TIMEOUT_MS + root.slackMs,
    );
    if (outcome.kind === "failed" || outcome.answer.result.kind !== "done") return;
    const { serverId: _, ...addresses } = server;
    logger.info("ownAddressTold", addresses);
  };
  return { where: everyServer, everyMs: 1_000, wakesOn: () => servers.own === undefined, next };
}

/** Logs each difference between `cluster.servers` and the membership when it appears. */
export function listChecker({ facts, logger, root }: Serving): Duty {
  let logged: readonly string[] = [];
  const next = (): Work => {
    if (root.replica.currentAtMs === undefined) return undefined;
    const found = facts.listDifferences().map(differenceWords);
    for (const { cause, remedy } of found) {
      if (logged.includes(cause)) continue;
      logger.warn("serverListDiffers", { problem: `cluster.servers ${cause}`, remedy });
    }
    logged = found.map(({ cause }) => cause);
    return undefined;
  };
  return { where: everyServer, everyMs: 1_000, next };
}

/** Confirms a read of every group, also when nobody reads. Readiness and staleness rely on it. */
export function readProbe(groups: Serving): Duty<Access> {
  return {
    where: () => accessesOf(groups),
    everyMs: 1_000,
    next: (access) => access.read({ kind: "linearizable" }, CALL_TIMEOUT_MS + access.slackMs),
  };
}

/** Polls overlap, so that a frozen server does not delay the news from the others. */
export function holderPoll({ holders }: Serving): Duty {
  const where = (): readonly unknown[] => (holders.remote.length > 0 ? everyServer() : []);
  return { where, everyMs: 500, next: () => void holders.poll() };
}
