/**
 * Keeps this server out of a cluster that is below the served version and cannot rise (decision
 * 0144). There it would take the place of a server that still serves. It exits instead, before it
 * has written or voted, so the release that it replaced still starts on its data.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import { SERVED_VERSION } from "../../../common/base/cluster-version.ts";
import type { Envelope } from "../../raft/messages.ts";
import { askVersion } from "../calls/versions.ts";
import { PEER_STATUS } from "../features/cluster/status.ts";
import { type ClusterGroups, isServed } from "../groups/cluster-groups.ts";
import { callPeer } from "../peers/failover.ts";

const STATUS_CALL = { timeoutMs: 1_000 };
/** Raft sends again what is dropped beyond this. */
const WAITING_MAX = 100;

export class OldClusterError extends Error {
  readonly remedy: string =
    `first let the cluster reach version ${SERVED_VERSION} under release 0.6.0, without ` +
    "maxClusterVersion; or stop all servers, and start them with this release without that setting";

  constructor(obstacle: string) {
    super(`this release needs cluster version ${SERVED_VERSION}, and ${obstacle}`);
  }
}

export interface OldClusterPorts {
  readonly groups: ClusterGroups;
  readonly others: () => readonly ServerId[];
  readonly deliver: (from: ServerId, envelope: Envelope) => void;
  readonly fail: (error: OldClusterError) => void;
}

export class OldClusterGuard {
  readonly #ports: OldClusterPorts;
  /** The messages of each peer that is being asked for its release, or "cleared". */
  readonly #peers = new Map<ServerId, Envelope[] | "cleared">();

  constructor(ports: OldClusterPorts) {
    this.#ports = ports;
  }

  /** False while this server's own hold may be in the way. It fails once its log has shown that. */
  mayTakePart(): boolean {
    const { fail, groups } = this.#ports;
    const hold = groups.versionHolds.get(groups.self) ?? SERVED_VERSION;
    if (hold >= SERVED_VERSION || isServed(groups)) return true;
    const { appliedIndex, isRestored, replayedIndex } = groups.root.replica;
    if (isRestored && appliedIndex >= replayedIndex)
      fail(new OldClusterError(`maxClusterVersion holds this server at ${hold}`));
    return false;
  }

  /** Passes a message of Raft on, unless its sender has yet to be judged. */
  onEnvelope(from: ServerId, envelope: Envelope): void {
    if (!this.mayTakePart()) return;
    const waiting = this.#peers.get(from);
    if (waiting === "cleared" || isServed(this.#ports.groups)) this.#ports.deliver(from, envelope);
    else if (waiting === undefined) void this.#judge(from, [envelope]);
    else if (waiting.length < WAITING_MAX) waiting.push(envelope);
  }

  /** The peer may come back with another release. */
  onPeerUnreachable(peer: ServerId): void {
    this.#peers.delete(peer);
  }

  async #judge(peer: ServerId, waiting: Envelope[]): Promise<void> {
    const { deliver, fail, groups } = this.#ports;
    this.#peers.set(peer, waiting);
    const isFit = await this.#isFit(peer);
    if (this.#peers.get(peer) !== waiting) return;
    if (isFit === undefined) {
      this.#peers.delete(peer);
    } else if (isFit || isServed(groups)) {
      this.#peers.set(peer, "cleared");
      for (const envelope of waiting) deliver(peer, envelope);
    } else {
      fail(new OldClusterError(`server ${peer} runs an older release in a cluster below it`));
    }
  }

  /** Whether the peer runs this release, or the cluster has the version. undefined: no answer. */
  async #isFit(peer: ServerId): Promise<boolean | undefined> {
    const { groups, others } = this.#ports;
    const accepted = await askVersion(groups, peer);
    if (accepted === undefined) return undefined;
    if (accepted > SERVED_VERSION) return true;
    // The version may have risen while this server was down, and the peer may lag as well.
    const ids = others().filter((server) => server === peer || groups.isReachable(server));
    const answers = await Promise.all(
      ids.map((server) =>
        callPeer(groups, { server, method: PEER_STATUS, request: {} }, STATUS_CALL),
      ),
    );
    if (answers.some((one) => one.ok && (one.value.clusterVersion ?? 0) >= SERVED_VERSION))
      return true;
    const status = answers[ids.indexOf(peer)];
    if (status?.ok) return (status.value.supportedVersion ?? 0) > SERVED_VERSION;
    // The first releases give their peers no status.
    return accepted < SERVED_VERSION ? false : undefined;
  }
}
