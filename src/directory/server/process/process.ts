/**
 * One server, put together: the only place where adapters are made and joined. Storage first, so
 * that nothing listens before the log is verified; then the peer port, the groups, the public port
 * and the admin port. Stopping goes the other way, but for the admin port, which tells of it.
 *
 * A server whose store cannot be trusted starts as well, to say so, and takes no part (law 30).
 */

import { isReady } from "../../admin/checks.ts";
import { type AdminServer, startAdminServer } from "../../admin/server.ts";
import { defined, type InvariantError } from "../../../common/base/assert.ts";
import type { ServerId } from "../../../common/base/brands.ts";
import type { ServerRecord } from "../../machine/root/types.ts";
import { createPeerNetwork, type PeerNetwork } from "../../net/peer-network.ts";
import type { Lineage } from "../../net/connect/handshake.ts";
import type { Standing } from "../../net/connect/standing.ts";
import type { Clock, Logger, LogStore, SnapshotStore } from "../../replica/ports.ts";
import { startTicker } from "../../replica/ticker.ts";
import { writeDisowned } from "../../storage/data-dir.ts";
import { isDistrust, StorageError } from "../../../common/disk/errors.ts";
import { NodeFileStore } from "../../../common/disk/node-files.ts";
import { DiskGauge, measureDataDir } from "../../storage/disk-gauge.ts";
import { publicServices } from "../../../common/wire/methods.ts";
import { NOT_LEADER } from "../peers/dispatcher.ts";
import { type AdminFacts, readVerdict } from "./admin-port.ts";
import { httpGuard } from "../transport/auth/http-guard.ts";
import { Security } from "../transport/auth/security.ts";
import { backupPorts, backupSchedule } from "./backup-parts.ts";
import { QuarantinedPeers } from "../../net/connect/quarantined-peers.ts";
import { UsageGauge } from "./usage/usage-gauge.ts";
import type { BackupSchedule } from "../features/backups/schedule.ts";
import { ClusterServers } from "../groups/cluster-servers.ts";
import { type ServerConfig, splitAddress } from "../config/schema.ts";
import { limitHttpConnections } from "../transport/connection-limit.ts";
import { openDataStore, type OpenedDataStore, withStoredId } from "./data-store.ts";
import { addressesOf, followServers, recallServers } from "./followed-servers.ts";
import { type GrpcServer, startGrpcServer } from "../transport/grpc/grpc-server.ts";
import { jsonApi } from "../transport/http/json-api.ts";
import { admissionOf, Participation } from "./participation.ts";
import { PeerAcknowledgements } from "./peer-acknowledgements.ts";
import type { RunningServer } from "./running-server.ts";
import { clusterFactsOf, createServerCore } from "./server-core.ts";
import { HealthService } from "../features/cluster/health.ts";
import { Drain } from "../features/watch/news.ts";
import {
  NO_SNAPSHOTS,
  type Serving,
  servingGroups,
  servingNothing,
  standingOf,
} from "./serving.ts";
import { ServerListFile } from "./server-list-file.ts";
import { watchWrongStarts } from "./wrong-starts.ts";
import { systemClock, systemTimers, within } from "../transport/system.ts";
import { productVersion } from "../config/version.ts";
import { DurationHistogram } from "../../admin/duration-histogram.ts";
import type { HistogramSnapshot } from "../../admin/port.ts";
import { readLineage, writeLineage } from "../../backup/data-dir.ts";
import { generationOfLineage, lineageIn, peerClusterId } from "../../backup/lineage.ts";

/**
 * What moving leadership to others may take; it takes some round trips and writes. This and the two
 * graces stay below what a process gets for its stop (cli/process/serve-process.ts).
 */
const HAND_OVER_MS = 200;
/** What calls under way get when the server stops. */
const STOP_GRACE_MS = 1_500;
/** What a snapshot that is being written or received gets; what is left of it does no harm. */
const FILES_GRACE_MS = 1_000;

/** Opens everything, or nothing: what was opened is closed again when a later part fails. */
export function startServer(config: ServerConfig, logger: Logger): Promise<RunningServer> {
  return restartingServer(async (restart) => {
    const server = new ServerProcess(config, logger, restart);
    try {
      await server.start();
    } catch (error) {
      await server.stop();
      throw error;
    }
    return server;
  });
}

class ServerProcess implements RunningServer {
  readonly failed: Promise<Error>;
  #config: ServerConfig;
  readonly #logger: Logger;
  readonly #restart: () => void;
  readonly #drain = new AbortController();
  readonly #reachable = new Set<ServerId>();
  readonly #quarantined = new QuarantinedPeers(systemClock);
  readonly #usage = new UsageGauge(() => this.#grpc?.connections(), systemClock);
  readonly #closers: (() => Promise<void> | void)[] = [];
  readonly #facts: AdminFacts = { fatalError: undefined };
  readonly #servers: ClusterServers;
  readonly #serverList: ServerListFile;
  #fail: (error: Error) => void = () => {};
  #stopping: Promise<void> | undefined;
  #security: Security | undefined;
  #serving: Serving | undefined;
  #peers: PeerNetwork | undefined;
  #schedule: BackupSchedule | undefined;
  #grpc: GrpcServer | undefined;
  #admin: AdminServer | undefined;

  constructor(config: ServerConfig, logger: Logger, restart: () => void) {
    this.#restart = restart;
    this.#config = config;
    this.#logger = logger;
    this.#servers = new ClusterServers(config);
    this.#serverList = new ServerListFile(new NodeFileStore(config.server.dataDir), logger);
    this.failed = new Promise((resolve) => {
      this.#fail = (error) => {
        this.#facts.fatalError ??= error.message;
        resolve(error);
      };
    });
  }

  get addresses(): RunningServer["addresses"] {
    const grpc = defined(this.#grpc, "the server was started").address;
    const peer = defined(this.#peers, "the server was started").address;
    const http = defined(this.#admin, "the server was started").address;
    return { grpc, peer, http };
  }

  async start(): Promise<void> {
    await this.#openSecurity();
    const store = await this.#openStore();
    this.#config = await withStoredId(this.#config, store);
    await recallServers(this.#servers, store, this.#serverList);
    this.#closers.push(() => this.#serverList.settled());
    this.#security?.checkMoveFrom(this.#servers.own?.peerAddress);
    const participation = this.#participationOf(store);
    const peers = await this.#startPeers(
      this.#quarantined.watch(await this.#standingOf(store, participation)),
      store instanceof StorageError ? NO_SNAPSHOTS : store.snapshots,
      await peerLineage(this.#config, participation, this.#logger),
    );
    const serving =
      store instanceof StorageError
        ? this.#serveNothing(participation)
        : this.#serveGroups(store, peers, participation);
    // Peers may have spoken before there was something to stop.
    if (participation.hasEnded) this.#stopTakingPart();
    const health = this.#healthOf(serving);
    this.#startTicking(serving, health);
    this.#grpc = await this.#startGrpc(serving, health);
    this.#admin = await this.#startAdmin(serving);
    this.#logger.info("serverStarted", this.addresses);
  }

  status(): ReturnType<RunningServer["status"]> {
    return defined(this.#serving, "the server was started").admin.status();
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#drain.abort();
    await this.#handOver();
    for (const close of this.#closers.toReversed()) {
      try {
        await close();
      } catch (error) {
        this.#logger.warn("closeFailed", { error });
      }
    }
  }

  /** Others lead before this server is gone: clients wait for no election. */
  async #handOver(): Promise<void> {
    await within(HAND_OVER_MS, this.#serving?.handOver() ?? Promise.resolve());
  }

  async #openSecurity(): Promise<void> {
    const { cluster, security: settings, server } = this.#config;
    if (settings === undefined) return;
    const listed = cluster.servers.find(({ id }) => id === server.id);
    const own = { role: "peer", name: String(server.id), listed } as const;
    const security = await Security.open(settings, own, this.#logger);
    this.#security = security;
    this.#closers.push(() => security.close());
  }

  /** The store, or why it cannot be trusted. */
  async #openStore(): Promise<OpenedDataStore | StorageError> {
    try {
      const onFatal = (error: StorageError): void => this.#fail(error);
      const opened = await openDataStore(this.#config, this.#logger, onFatal);
      this.#closers.push(() => opened.store.close());
      return opened;
    } catch (error) {
      if (error instanceof StorageError && isDistrust(error)) return error;
      throw error;
    }
  }

  #participationOf(store: OpenedDataStore | StorageError): Participation {
    const logger = this.#logger;
    if (store instanceof StorageError) return Participation.none(store, logger);
    return new Participation({
      ...admissionOf(store, this.#servers),
      isAdmitted: store.isAdmitted,
      admit: () => store.memory.admit(),
      logger,
      onDistrust: (error) => {
        this.#noteDisowned(error);
        this.#stopTakingPart();
      },
      onRemoved: () => this.#stopTakingPart(),
    });
  }

  async #standingOf(
    store: OpenedDataStore | StorageError,
    participation: Participation,
  ): Promise<Standing> {
    const standing = standingOf(store, participation, this.#servers);
    if (store instanceof StorageError) return standing;
    const acknowledgements = await PeerAcknowledgements.open({
      files: new NodeFileStore(this.#config.server.dataDir),
      storeUuid: standing.storeUuid,
      isRemoved: standing.isRemoved,
      timers: systemTimers,
      logger: this.#logger,
    });
    this.#closers.push(() => acknowledgements.close());
    return { ...standing, seenOf: (peer) => acknowledgements.of(peer) };
  }

  async #startPeers(
    standing: Standing,
    snapshots: Pick<SnapshotStore, "openFile">,
    lineage: Lineage,
  ): Promise<PeerNetwork> {
    const { cluster, server, listen, storage } = this.#config;
    const peers = await createPeerNetwork({
      self: server.id as ServerId,
      clusterId: cluster.id,
      lineage,
      standing: watchWrongStarts(standing, this.#config, systemClock, this.#fail),
      listen: listen.peer,
      trust: this.#security?.trust,
      peers: addressesOf(this.#servers.sought),
      listed: addressesOf(this.#servers.configured),
      events: {
        onEnvelope: (from, envelope) => this.#serving?.onEnvelope(from, envelope),
        onPeerReachable: (peer) => this.#reachable.add(peer),
        onPeerUnreachable: (peer) => {
          this.#reachable.delete(peer);
          this.#serving?.onPeerUnreachable(peer);
        },
      },
      onForward: (_from, call) => this.#serving?.onForward(call) ?? Promise.resolve(NOT_LEADER),
      snapshots,
      snapshotBytesPerSecond: storage.snapshotBytesPerSecond,
      logger: this.#logger,
      clock: systemClock,
      timers: systemTimers,
    });
    this.#closers.push(() => peers.close());
    this.#peers = peers;
    const setPeers = (list: readonly ServerRecord[]): void => peers.setPeers(addressesOf(list));
    const followed = { servers: this.#servers, file: this.#serverList, timers: systemTimers };
    this.#closers.push(followServers({ ...followed, setPeers }));
    return peers;
  }

  #serveGroups(opened: OpenedDataStore, peers: PeerNetwork, participation: Participation): Serving {
    const { transport, forwarder, snapshotSource } = peers;
    const { store, syncHistogram } = meteredStore(opened.store, systemClock);
    const gauge = new DiskGauge(() => measureDataDir(this.#config.server.dataDir), systemTimers);
    this.#closers.push(() => gauge.stop());
    const core = createServerCore({
      ...this.#common(participation, opened.identity.storeUuid),
      rememberedStoreOf: (server) => this.#rememberedStoreOf(opened, server),
      disk: () => gauge.space,
      loaded: opened.replicas,
      store,
      snapshotStore: opened.snapshots,
      snapshotSource,
      transport,
      forwarder,
      logger: this.#logger,
      seed: Math.floor(Math.random() * 2 ** 32),
      onHalt: (reason) => this.#fail(new Error(reason)),
      drain: this.#drain.signal,
      wallNowMs: Date.now,
      patienceMs: () => this.#grpc?.crowding.patienceMs,
      leaseDelayMs: () => this.#grpc?.slices.leaseDelayMs ?? 0,
      revocations: this.#security?.revocations,
      backupPorts: backupPorts(this.#config, participation, this.#restart, opened.fence),
    });
    this.#schedule = backupSchedule(this.#config, core, this.#logger);
    this.#closers.push(async () => {
      core.host.stop();
      const saving = this.#schedule?.stop();
      await within(
        FILES_GRACE_MS,
        core.host.settled().then(() => saving),
      );
    });
    return (this.#serving = servingGroups(core, {
      facts: this.#facts,
      drain: this.#drain.signal,
      clock: systemClock,
      others: () => this.#servers.others,
      fail: (error) => this.#fail(error),
      syncHistogram,
      refusedCalls: () => this.#grpc?.load().refusedCalls ?? 0,
      backups: () => this.#schedule?.metrics(),
      snapshotSends: () => {
        const { active, sentBytes, ...results } = peers.snapshotStats();
        return { active, sentBytes, results };
      },
    }));
  }

  /** What this server knows for good; of itself, too. */
  #rememberedStoreOf({ memory, identity }: OpenedDataStore, server: ServerId): string | undefined {
    if (server === this.#config.server.id) return identity.storeUuid;
    return memory.isRemembered(server) ? memory.storeOf(server) : undefined;
  }

  #serveNothing(participation: Participation): Serving {
    const { cluster, server } = this.#config;
    const facts = clusterFactsOf(this.#common(participation, ""));
    const options = { facts: this.#facts, drain: this.#drain.signal };
    return (this.#serving = servingNothing(cluster.id, server.id as ServerId, facts, options));
  }

  #common(participation: Participation, storeUuid: string) {
    return {
      config: this.#config,
      servers: this.#servers,
      storeUuid,
      clock: systemClock,
      timers: systemTimers,
      productVersion: productVersion(),
      tls: () => this.#security?.status(),
      usage: () => this.#usage.read(),
      backupFailure: () => this.#schedule?.failure(),
      nodeCertificates: () => this.#security?.trust.nodeCertificates(),
      quarantineOf: (peer: ServerId) => this.#quarantined.messageOf(peer),
      isReachable: (server: ServerId) => this.#reachable.has(server),
      abstention: () => participation.abstention,
    };
  }

  /** Others hold proof against this store, and may forget it: its directory keeps it in mind. */
  #noteDisowned(error: StorageError): void {
    const files = new NodeFileStore(this.#config.server.dataDir);
    writeDisowned(files, error.what).catch((failure: unknown) => {
      this.#logger.error("disownedNotNoted", { error: failure });
    });
  }

  #stopTakingPart(): void {
    this.#serving?.stop();
    this.#peers?.abstain();
  }

  /** By the checks and the facts of /readyz. */
  #healthOf({ admin }: Serving): HealthService {
    return new HealthService({
      services: publicServices(),
      isReady: () => isReady(admin.health()),
      drain: new Drain(this.#drain.signal),
    });
  }

  #startTicking(serving: Serving, health: HealthService): void {
    const timing = { tickMs: this.#config.raft.tickMs, clock: systemClock, timers: systemTimers };
    const onTick = (plannedMs: number): void => {
      serving.tick(plannedMs);
      this.#schedule?.tick();
      health.refresh();
    };
    this.#closers.push(startTicker({ ...timing, onTick, sleeper: serving.sleeper }).stop);
  }

  async #startGrpc(serving: Serving, health: HealthService): Promise<GrpcServer> {
    const grpc = await startGrpcServer({
      services: serving.services,
      heartbeat: serving.heartbeat,
      proposalDelayMs: serving.proposalDelayMs,
      health,
      listen: this.#config.listen.grpc,
      security: this.#security,
      limits: this.#config.limits ?? {},
      logger: this.#logger,
      onFatal: (error: InvariantError) => this.#fail(error),
    });
    this.#closers.push(() => grpc.close(STOP_GRACE_MS));
    return grpc;
  }

  async #startAdmin(serving: Serving): Promise<AdminServer> {
    const security = this.#security;
    const auth = security && { security, guard: httpGuard(security) };
    const reports = { logger: this.#logger, onFatal: (error: Error) => this.#fail(error) };
    const admin = await startAdminServer({
      listen: splitAddress(this.#config.listen.http),
      port: serving.admin,
      verdict: () => readVerdict(serving.services),
      guard: auth?.guard,
      ...this.#config.http,
      api: jsonApi({ services: serving.services, auth, ...reports }),
      onError: (error) => this.#logger.error("adminRequestFailed", { error }),
    });
    // Closed last: until the process ends whoever asks /readyz is told that it stops.
    this.#closers.unshift(limitHttpConnections(admin.address, this.#logger), () => admin.close());
    return admin;
  }
}

// A log store that counts how long its synced writes take, for the metrics. Passes everything else
// through unchanged.

interface MeteredStore {
  readonly store: LogStore;
  /** From submission to the disk, waiting for the write before included. */
  readonly syncHistogram: () => HistogramSnapshot;
}

function meteredStore(inner: LogStore, clock: Clock): MeteredStore {
  const histogram = new DurationHistogram();
  const store: LogStore = {
    submit: (step) => {
      const startedAtMs = clock.nowMs();
      inner.submit({
        ...step,
        onDurable: () => {
          histogram.observeMs(clock.nowMs() - startedAtMs);
          step.onDurable();
        },
      });
    },
    close: () => inner.close(),
  };
  return { store, syncHistogram: () => histogram.snapshot() };
}

// This server's lineage (backup/lineage.ts), as its peer port uses it. A restore writes it into the
// data directory, and a server that joins later learns it from the first server that calls.

async function peerLineage(
  { cluster: { id: clusterId }, server: { dataDir } }: ServerConfig,
  participation: Participation,
  logger: Logger,
): Promise<Lineage> {
  const isUnattached = (): boolean => participation.abstention?.reason === "notAdded";
  let own = await readLineage(dataDir);
  let isAdopting = false;
  return {
    clusterId: () => peerClusterId(clusterId, own),
    isEarlier: (peerId) => {
      const theirs = lineageIn(peerId, clusterId);
      return theirs !== undefined && generationOfLineage(theirs) < generationOfLineage(own);
    },
    // This call is still rejected. The next one finds the lineage on disk.
    onCalledBy: (peerId) => {
      const theirs = lineageIn(peerId, clusterId) ?? "";
      if (theirs === "" || own !== "" || isAdopting || !isUnattached()) return;
      isAdopting = true;
      void writeLineage(dataDir, theirs)
        .then(() => (own = theirs))
        .catch((error: unknown) => logger.error("generationNotWritten", { error }))
        .finally(() => (isAdopting = false));
    },
  };
}

// A server that can stop and start again inside its process. It does so after a recovery, so that
// it needs no supervisor to come back.

async function restartingServer(
  start: (restart: () => void) => Promise<RunningServer>,
): Promise<RunningServer> {
  let fail: (error: Error) => void = () => {};
  const failed = new Promise<Error>((resolve) => (fail = resolve));
  let restarting: Promise<void> = Promise.resolve();
  let isStopped = false;
  const begin = async (): Promise<RunningServer> => {
    const started = await start(() => {
      restarting = restarting.then(restart).catch(fail);
    });
    void started.failed.then(fail);
    return started;
  };
  const restart = async (): Promise<void> => {
    await server.stop();
    if (!isStopped) server = await begin();
  };
  let server = await begin();
  let stopping: Promise<void> | undefined;
  return {
    get addresses() {
      return server.addresses;
    },
    status: () => server.status(),
    stop: () => {
      isStopped = true;
      return (stopping ??= restarting.then(() => server.stop()));
    },
    failed,
  };
}
