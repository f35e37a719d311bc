/**
 * Whether this server takes part in its groups (law 30, decision 0012). It does not
 *
 *   - before every other server of its first configuration has durably remembered its store: an
 *     empty store in the place of a lost one could otherwise join those who never met the first.
 *     One that joins later is heeded only by those whose root names it with this store: so one of
 *     them is enough;
 *   - once its store cannot be trusted to hold what was promised from it: found so at the start, or
 *     told so by a server that saw the promise. That is for good, and other processes in the same
 *     data directory are bound by it, too.
 */

import { defined } from "../../../common/base/assert.ts";
import type { ServerId } from "../../../common/base/brands.ts";
import type { ToldRefusal } from "../../net/connect/standing.ts";
import { serverOf } from "../../replica/host.ts";
import type { Logger } from "../../replica/ports.ts";
import type { StorageError } from "../../../common/disk/errors.ts";
import type { OpenedLogStore } from "../../storage/log/log-store.ts";
import type { Abstention } from "../../../common/wire/api.ts";
import type { ClusterServers } from "../groups/cluster-servers.ts";

export interface ParticipationOptions {
  readonly others: readonly ServerId[];
  /** It joins a cluster that exists: others heed it only once the root records its store. */
  readonly isJoining: boolean;
  /** Whether all others had remembered this store when it was opened. */
  readonly isAdmitted: boolean;
  /** Makes that durable. */
  readonly admit: () => Promise<void>;
  readonly logger: Logger;
  /** The store cannot be trusted any more: stop everything that relies on it. */
  readonly onDistrust: (error: StorageError) => void;
  /** It is no part of the cluster any more: end what is under way, and dial nobody. */
  readonly onRemoved: () => void;
}

/** Who has to remember a store before its server takes part. */
export function admissionOf(
  { replicas, isJoined }: Pick<OpenedLogStore, "replicas" | "isJoined">,
  servers: Pick<ClusterServers, "self" | "others">,
): Pick<ParticipationOptions, "others" | "isJoining"> {
  const { configuration } = defined(replicas[0], "a store has a group");
  const others = isJoined ? servers.others : configuration.voters.map(serverOf);
  return { others: others.filter((id) => id !== servers.self), isJoining: isJoined };
}

export const REMOVED: Abstention = {
  reason: "removed",
  details:
    "this server was removed from the cluster; stop it, and give the machine a new id and an " +
    "empty data directory to add it again",
};

const DISPLACED: Abstention = {
  reason: "notAdmitted",
  details:
    "a running cluster knows this server with another data directory; mount that volume, or, " +
    "if it is lost, start a server with a new id and run `cadastre cluster replace`",
};

const WAITS_TO_BE_ADDED: Abstention = {
  reason: "notAdded",
  details:
    "this server is new and has not been added yet; run `cadastre cluster add` with its address",
};

/** The refusals of a running peer that is not founding a cluster with this server. */
const OF_ANOTHER_CLUSTER: ReadonlySet<string> = new Set([
  "clusterMismatch",
  "notAdded",
  "unknownPeer",
]);

const JOIN_INSTEAD =
  "to join it, set cluster.join and cluster.id; for a new cluster, give all the same name, id " +
  "and list; for a restore, restore every server from the same file with the same options";

export class Participation {
  readonly #options: ParticipationOptions;
  readonly #missing: Set<ServerId>;
  readonly #rejecting = new Set<ServerId>();
  #isAdmitted: boolean;
  #isRemoved = false;
  #isDisplaced = false;
  #distrust: StorageError | undefined;

  constructor(options: ParticipationOptions) {
    this.#options = options;
    this.#missing = new Set(options.isAdmitted ? [] : options.others);
    this.#isAdmitted = options.isAdmitted;
    if (!options.isAdmitted && this.#missing.size === 0) this.#admit();
  }

  /** Of a server whose store was found wanting when it was opened. */
  static none(error: StorageError, logger: Logger): Participation {
    const participation = new Participation({
      others: [],
      isJoining: false,
      isAdmitted: true,
      admit: () => Promise.resolve(),
      logger,
      onDistrust: () => {},
      onRemoved: () => {},
    });
    participation.distrustStore(error);
    return participation;
  }

  /** Why the store cannot be trusted; undefined: it can. */
  get distrust(): string | undefined {
    return this.#distrust?.message;
  }

  get isAdmitted(): boolean {
    return this.#isAdmitted;
  }

  /** It will never take part again, as long as this process lives. */
  get hasEnded(): boolean {
    return this.#distrust !== undefined || this.#isRemoved;
  }

  /** What operators and clients are told; undefined: this server takes part. */
  get abstention(): Abstention | undefined {
    if (this.#distrust !== undefined) {
      return { reason: this.#distrust.code, details: this.#distrust.message };
    }
    if (this.#isRemoved) return REMOVED;
    if (this.#isAdmitted) return undefined;
    if (this.#options.isJoining) return WAITS_TO_BE_ADDED;
    if (this.#isDisplaced) return DISPLACED;
    if (this.#rejecting.size > 0) {
      const by = `server ${Math.min(...this.#rejecting)}`;
      const details = `this server is new, and ${by} belongs to another cluster; ${JOIN_INSTEAD}`;
      return { reason: "notAdmitted", details };
    }
    const names = [...this.#missing].map((id) => `server ${id}`).join(" and ");
    const details =
      "this server is new and joins once every other server has connected to it; " +
      `${names === "" ? "that is being recorded" : `start ${names}`}`;
    return { reason: "notAdmitted", details };
  }

  /** The others say that this server is no part of the cluster any more. */
  removed(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    this.#options.logger.warn("removed");
    this.#options.onRemoved();
  }

  onDisplaced(): void {
    if (this.#isAdmitted || this.#isDisplaced) return;
    this.#isDisplaced = true;
    this.#options.logger.warn("dataDirectoryMissing", { problem: DISPLACED.details });
  }

  onRefusal(peer: ServerId, { reason }: ToldRefusal): void {
    if (this.#options.isJoining || !this.#missing.has(peer) || this.#rejecting.has(peer)) return;
    if (this.#isDisplaced || !OF_ANOTHER_CLUSTER.has(reason)) return;
    this.#rejecting.add(peer);
    this.#options.logger.warn("peerHasAnotherCluster", { peer, remedy: JOIN_INSTEAD });
  }

  /** A peer has durably remembered this server's store. */
  onRemembered(peer: ServerId): void {
    this.#rejecting.delete(peer);
    if (this.#options.isJoining && !this.#isAdmitted && this.#missing.size > 0) {
      this.#missing.clear();
      this.#admit();
    } else if (this.#missing.delete(peer) && this.#missing.size === 0) this.#admit();
  }

  /** What is stored here cannot be trusted. The first reason stands. */
  distrustStore(error: StorageError): void {
    if (this.#distrust !== undefined) return;
    this.#distrust = error;
    this.#options.logger.error("quarantined", { reason: error.code, problem: error.message });
    this.#options.onDistrust(error);
  }

  #admit(): void {
    void this.#options.admit().then(() => {
      this.#isAdmitted = true;
      this.#options.logger.info("admitted", { by: this.#options.others });
    });
  }
}
