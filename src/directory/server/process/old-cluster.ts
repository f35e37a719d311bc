/**
 * Keeps this server out of a cluster that is below the served version and cannot rise (decision
 * 0144). There it would take the place of a server that still serves. It exits instead, and the
 * release that it replaced still starts on its data.
 */

import { ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import { SERVED_VERSION } from "../../../common/base/cluster-version.ts";
import type { ClusterStatus } from "../../../common/wire/api.ts";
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
    `first let the cluster reach version ${SERVED_VERSION} under release 0.7.0, without ` +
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

/** "undecided": nobody holds the version back, and only a leader's commit can show it. */
type Judgement = "fit" | "unfit" | "undecided" | "unknown";

export class OldClusterGuard {
  readonly #ports: OldClusterPorts;
  /** The messages of each peer that is being asked for its release, or "cleared". */
  readonly #peers = new Map<ServerId, Envelope[] | "cleared">();
  #hasLoggedRaise: boolean | undefined;

  constructor(ports: OldClusterPorts) {
    this.#ports = ports;
  }

  /** False while this server's own hold may be in the way, which its snapshot will show. */
  mayTakePart(): boolean {
    const { fail, groups } = this.#ports;
    const hold = groups.versionHolds.get(groups.self) ?? SERVED_VERSION;
    if (hold >= SERVED_VERSION || this.#hasVersion()) return true;
    if (groups.root.replica.isRestored)
      fail(new OldClusterError(`maxClusterVersion holds this server at ${hold}`));
    return false;
  }

  /** Passes a message of Raft on, unless its sender has yet to be judged. */
  onEnvelope(from: ServerId, envelope: Envelope): void {
    if (!this.mayTakePart()) return;
    const waiting = this.#peers.get(from);
    if (waiting === "cleared" || this.#hasVersion()) this.#ports.deliver(from, envelope);
    else if (waiting === undefined) void this.#hold(from, [envelope]);
    else if (waiting.length < WAITING_MAX) waiting.push(envelope);
  }

  /** The peer may come back with another release. */
  onPeerUnreachable(peer: ServerId): void {
    this.#peers.delete(peer);
  }

  /** After a crash, a server applies the end of its log only when a leader has committed again. */
  #hasVersion(): boolean {
    const { groups } = this.#ports;
    return isServed(groups) || (this.#hasLoggedRaise ??= hasLoggedRaise(groups));
  }

  async #hold(peer: ServerId, waiting: Envelope[]): Promise<void> {
    const { deliver, fail } = this.#ports;
    this.#peers.set(peer, waiting);
    const judged = await this.#judge(peer);
    if (this.#peers.get(peer) !== waiting) return;
    const judgement = this.#hasVersion() ? "fit" : judged;
    if (judgement === "unfit")
      return fail(
        new OldClusterError(`server ${peer} runs an older release in a cluster below it`),
      );
    if (judgement === "fit") this.#peers.set(peer, "cleared");
    else this.#peers.delete(peer);
    if (judgement !== "unknown") for (const envelope of waiting) deliver(peer, envelope);
  }

  /** A peer is fit if it runs this release, or if the cluster has the version. */
  async #judge(peer: ServerId): Promise<Judgement> {
    const { groups, others } = this.#ports;
    const accepted = await askVersion(groups, peer);
    if (accepted === undefined) return "unknown";
    if (accepted > SERVED_VERSION) return "fit";
    // The version may have risen while this server was down, and the peer may lag as well.
    const ids = others().filter((server) => server === peer || groups.isReachable(server));
    const answers = await Promise.all(
      ids.map((server) =>
        callPeer(groups, { server, method: PEER_STATUS, request: {} }, STATUS_CALL),
      ),
    );
    const statuses = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
    if (statuses.some(({ clusterVersion = 0 }) => clusterVersion >= SERVED_VERSION)) return "fit";
    if (accepted < SERVED_VERSION || statuses.some(keepsVersionDown)) return "unfit";
    const own = statuses.find(({ header }) => header.serverId === peer);
    if (own === undefined) return "unknown";
    if ((own.supportedVersion ?? 0) > SERVED_VERSION) return "fit";
    const roots = statuses.flatMap((one) => one.groups.filter(({ group }) => group === ROOT_GROUP));
    const isCurrent = roots.some(
      (one) => one.role === "leader" && one.appliedIndex === one.lastIndex,
    );
    return isCurrent ? "unfit" : "undecided";
  }
}

function keepsVersionDown({ supportedVersion = 0, versionHolds = [] }: ClusterStatus): boolean {
  const holds = versionHolds.map(({ maxClusterVersion }) => maxClusterVersion);
  return Math.min(supportedVersion, ...holds) < SERVED_VERSION;
}

/** Such an entry is appended only after every server has accepted the version. */
function hasLoggedRaise({ root: { replica } }: ClusterGroups): boolean {
  for (let index = replica.core.lastIndex; index > replica.core.base.index; index--) {
    const entry = replica.core.entryAt(index);
    const request = entry?.kind === "command" && replica.machine.decodeRequest(entry.payload);
    const command = request && request.ok ? request.value.command : undefined;
    if (command?.kind === "raiseVersion" && command.version >= SERVED_VERSION) return true;
  }
  return false;
}
