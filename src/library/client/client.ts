/**
 * The client of the directory: its services as methods that answer or throw a CoordinationError,
 * with retries, request ids, the leader's address and the floors of law 19 taken care of.
 *
 * It knows no gRPC: channels, clock, timers and randomness come in, so that the simulator runs it
 * as it is. One client may be shared by a whole process.
 */

import { type GroupId, type Revision, ROOT_GROUP } from "../../common/base/brands.ts";
import { FIRST_FLEET_VERSION } from "../../common/base/cluster-version.ts";
import type * as api from "../../common/wire/api.ts";
import type { CallDependencies, CallOptions, CallSpec } from "./calls/call.ts";
import type { ClientOptions } from "./options/client-options.ts";
import { noSuchKeyspace } from "./errors.ts";
import { type MethodCore, readStatus, stubs } from "./methods.ts";
import {
  warnOfCallOptions,
  warnOfClientOptions,
  warnOfMapWatchOptions,
  warnOfScanInput,
  warnOfWatchInput,
  warnOfWatchOptions,
} from "./options/option-names.ts";
import { GrantBatches } from "./calls/grant-batches.ts";
import { Mutations } from "./calls/mutations.ts";
import { randomClientId, RequestIds } from "./calls/request-ids.ts";
import type {
  ClientCluster,
  ClientDirectory,
  ClientKeyspaces,
  ClientMoves,
  ClientOwnership,
  WatchInput,
} from "./requests.ts";
import { RouteCache } from "./routing/route-cache.ts";
import type { RouteCacheOptions } from "./routing/types.ts";
import { type ScanInput, scanRanges } from "./scan.ts";
import { SeenRevisions } from "./calls/seen-revisions.ts";
import { ServerSearch } from "./server-search.ts";
import { Servers } from "./servers.ts";
import { warnOfSpan } from "./options/unknown-fields.ts";
import { VersionGate } from "./calls/version-gate.ts";
import { type WatchContext, watchFrames, type WatchOptions } from "./watch/watch.ts";
import { CallWindow } from "./calls/window.ts";
import { readKeyspace } from "./shards/keyspace-list.ts";
import { ShardMapCache } from "./shards/map-cache.ts";
import { type WatchedShardMap, watchShardMap } from "./shards/map-watch.ts";
import { AnswerTimes } from "./calls/answer-times.ts";
import type { Headed } from "./calls/attempt.ts";
import { RunningCall } from "./calls/running-call.ts";
import type { ClusterStatus } from "../../common/wire/api.ts";
import type { Clock, Timers } from "./ports.ts";
import { limited } from "./wait.ts";

/** A deadline may be longer than a timer can hold. */
const WAIT_MS_MAX = 60_000;

const DEFAULT_DEADLINE_MS = 5_000;
const SERVERS = new WeakMap<Client, Servers>();
const FLEET_VERSIONS = new WeakMap<Client, number>();

/** Only of clients that have opened no watch and no route cache. */
const FORGETTERS = new WeakMap<Client, () => void>();

/**
 * Lets the client accept whichever cluster answers next. Returns false, and changes nothing, if a
 * watch or a route cache may hold what the present cluster has said.
 */
export function forgetCluster(client: Client): boolean {
  FORGETTERS.get(client)?.();
  return FORGETTERS.has(client);
}

/** The endpoints for a client that starts later than this one, when the servers may be others. */
export function currentEndpoints(client: Client): readonly string[] {
  return SERVERS.get(client)?.seeds ?? [];
}

/** As of the client's last list of keyspaces, which a route cache reads about once a minute. */
export function knownFleetVersion(client: Client): number {
  return FLEET_VERSIONS.get(client) ?? FIRST_FLEET_VERSION;
}

/** Another thread has renewed this node's leases, so this client's calls are a node's too. */
export function noteRenewedElsewhere(client: Client, leaseMs: number, tookMs: number): void {
  if (!client.closed.aborted) SERVERS.get(client)?.noteRenewed(leaseMs, tookMs);
}

/**
 * A client of one cluster. Its methods mirror the gRPC services. Each retries by the rules of
 * errors.proto until its deadline, and then throws a {@link CoordinationError}. The client rejects
 * a response that is older than one it has seen, or that comes from another cluster than the first.
 */
export class Client {
  readonly directory: ClientDirectory;
  readonly ownership: ClientOwnership;
  readonly keyspaces: ClientKeyspaces;
  readonly moves: ClientMoves;
  readonly cluster: ClientCluster;
  /** Where warnings of ignored options go; undefined: to `process.emitWarning`. */
  readonly warningLog: ClientOptions["warningLog"];
  readonly #options: ClientOptions;
  readonly #methods: MethodCore;
  readonly #readStatus: ReadStatus;
  readonly #servers: Servers;
  readonly #seen: SeenRevisions;
  readonly #ids: RequestIds;
  readonly #mutations: Mutations;
  readonly #gate: VersionGate;
  readonly #context: WatchContext;
  readonly #shardMap: ShardMapCache;
  readonly #window: CallWindow;
  readonly #closing = new AbortController();
  readonly #search: ServerSearch;

  constructor(options: ClientOptions) {
    this.warningLog = options.warningLog;
    warnOfClientOptions(options, this.warningLog);
    this.#options = options;
    this.#servers = new Servers({
      ...options,
      onLost: (isRemoved) => this.#search.askAll(isRemoved),
      onAnswer: (address, header) => this.#search.noteAnswer(address, header),
    });
    SERVERS.set(this, this.#servers);
    this.#seen = new SeenRevisions(options.clock);
    this.#ids = new RequestIds(options.clientId ?? randomClientId(options.prng));
    const { clock, timers, prng, defaultDeadlineMs = DEFAULT_DEADLINE_MS } = options;
    const { signal: closed } = this.#closing;
    this.#context = { servers: this.#servers, seen: this.#seen, clock, timers, prng, closed };
    this.#search = new ServerSearch(this.#context, (limits) => this.cluster.getStatus({}, limits));
    this.#shardMap = new ShardMapCache(this.#context);
    this.#window = new CallWindow({ clock, timers, defaultDeadlineMs });
    this.#mutations = new Mutations({
      clock,
      defaultDeadlineMs,
      ids: this.#ids,
      seen: this.#seen,
      readRevision: async (group, limits) =>
        this.#noteStatus(await this.#readStatus(group, limits), group),
    });
    this.#gate = new VersionGate({
      clock,
      timers,
      closed,
      defaultDeadlineMs,
      readStatus: (limits) => this.#readStatus(ROOT_GROUP, limits),
      reachQuorum: (limits) =>
        this.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true }, limits),
    });
    FORGETTERS.set(this, () => this.#forget());
    this.#methods = this.#core();
    this.#readStatus = shareStatusReads(options, defaultDeadlineMs, (group, limits) =>
      readStatus(this.#methods, group, limits),
    );
    const { cluster, directory, keyspaces, moves, ownership } = stubs(this.#methods);
    this.directory = directory;
    this.ownership = ownership;
    this.moves = moves;
    this.keyspaces = this.#notingGroups(keyspaces);
    this.cluster = {
      ...cluster,
      getStatus: async (_request, limits = {}) => {
        warnOfCallOptions(limits, this.warningLog);
        const status = await readStatus(this.#methods, undefined, limits);
        this.#noteStatus(status);
        return status;
      },
    };
  }

  /** Aborted when this client is closed. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** The client id in every request id of this client. */
  get clientId(): string {
    return this.#ids.clientId;
  }

  /** The id of the cluster that answered first; undefined: none has answered yet. */
  get clusterId(): string | undefined {
    return this.#seen.clusterId;
  }

  /**
   * How long crowded servers have asked this client to wait before it adds a call because an answer
   * is late. It is 0 while none has. The hedges of the client's ordinary calls obey it.
   */
  get patienceMs(): number {
    return this.#servers.patience.ms;
  }

  /** The highest revision of a group that this client has seen; undefined: none yet. */
  seenRevision(group: GroupId): Revision | undefined {
    return this.#seen.revision(group);
  }

  /**
   * Creates a request id for one mutation of a group, so that the caller can retry the mutation
   * after a call's deadline. Reads the group's revision first unless a recent one is known.
   *
   * Use the id within ten minutes. After that the group rejects it with EXPIRED_ID, as it also does
   * once 1,000 later ids were created while no call with this one was in flight. Until a call with
   * the id succeeds or is rejected, or the id is abandoned, the group keeps the responses for all
   * later ids of this client.
   */
  async newRequestId(group: GroupId, options: CallOptions = {}): Promise<api.RequestId> {
    warnOfCallOptions(options, this.warningLog);
    return this.#mutations.newId(group, options);
  }

  /** Declares that the id will not be retried, so that the group can drop its response. */
  abandonRequestId(group: GroupId, id: api.RequestId): void {
    this.#ids.abandon(group, id);
  }

  /**
   * Watches ranges. Yields a snapshot (or continues after a resume token), and then every change in
   * order, without gaps or duplicates. Snapshots and revisions that the server sent in several
   * frames are reassembled, so every frame has a token and can be acted on.
   *
   * When a stream ends or goes silent, the watch resumes on another server from the last token. It
   * has no deadline, and ends without an error when the signal is aborted. Throws a
   * CoordinationError for errors that every server would return: COMPACTED (with
   * `failIfCompacted`), INVALID, DENIED, NOT_FOUND, CLUSTER_MISMATCH.
   */
  watch(request: WatchInput = {}, options: WatchOptions = {}): AsyncIterable<api.WatchFrame> {
    warnOfSpan(request.span, this.warningLog);
    warnOfWatchInput(request, this.warningLog);
    warnOfWatchOptions(options, this.warningLog);
    FORGETTERS.delete(this);
    return watchFrames(this.#context, request, options);
  }

  /**
   * Yields which shard has which keys and which servers have which shard, at once and after each
   * change. A map may repeat, and is never older than the last. Resumes and ends as {@link watch}
   * does; a router answers DENIED. Calls do not need this: the client keeps a copy of its own.
   */
  watchShardMap(options: Pick<WatchOptions, "signal"> = {}): AsyncIterable<WatchedShardMap> {
    warnOfMapWatchOptions(options, this.warningLog);
    FORGETTERS.delete(this);
    return watchShardMap(this.#context, options.signal);
  }

  /**
   * Yields every range of a span in key order, at one revision per shard. `options` are per page.
   * If the scan ends without an error, the ranges were checked to leave no gap. Throws COMPACTED if
   * the scan took so long that its revision is no longer kept; start it again.
   */
  scan(input: ScanInput, options: CallOptions = {}): AsyncIterable<api.RangeRecord> {
    warnOfScanInput(input, this.warningLog);
    return scanRanges(this, input, options);
  }

  /**
   * Opens a cache of a keyspace's routes. With a saved map it resolves at once, even if the cluster
   * is unavailable. Otherwise it reads the keyspace, which can throw like any call, and waits for
   * the watch's snapshot until the deadline, or until a part of a split keyspace turns out to be
   * unavailable. Keys that have not arrived by then are looked up on demand.
   */
  routes(options: RouteCacheOptions, limits: CallOptions = {}): Promise<RouteCache> {
    const { clock, timers, prng, defaultDeadlineMs = DEFAULT_DEADLINE_MS } = this.#options;
    const own = { client: this, clientId: randomClientId(prng), closed: this.#closing.signal };
    FORGETTERS.delete(this);
    return RouteCache.open({ ...own, clock, timers, prng, defaultDeadlineMs }, options, limits);
  }

  /** Ends all watches and calls in flight, and closes all channels. */
  close(): void {
    this.#closing.abort();
    this.#search.close();
    this.#window.close();
    this.#servers.close();
  }

  #forget(): void {
    this.#seen.forget();
    this.#shardMap.forget();
    this.#servers.members.forget();
  }

  #core(): MethodCore {
    const { clock, timers } = this.#options;
    const defaultDeadlineMs = this.#options.defaultDeadlineMs ?? DEFAULT_DEADLINE_MS;
    const caller = new Caller({ ...this.#context, defaultDeadlineMs });
    const call: MethodCore["call"] = async (spec, options) => {
      const answer = await caller.call(spec, options);
      this.#search.learnLeaderAddresses();
      return answer;
    };
    const mutations = this.#mutations;
    return {
      requireVersion: (need, options) => this.#gate.require(need, options),
      call,
      withRequestId: (first, options, run) => mutations.run(first, options, run),
      grantBatches: new GrantBatches({
        clock,
        timers,
        defaultDeadlineMs,
        call,
        mayBatch: (group) => mutations.knowsRevision(group),
        beginId: (group) => mutations.beginId(group),
        endId: (group, id) => this.#ids.end(group, id, true),
      }),
      groupOfKeyspace: (keyspace, options) => this.#groupOfKeyspace(keyspace, options),
      shardMap: this.#shardMap,
      window: this.#window,
      warningLog: this.warningLog,
    };
  }

  /** Remembers the group of every keyspace that an answer names. */
  #notingGroups(keyspaces: ClientKeyspaces): ClientKeyspaces {
    return {
      ...keyspaces,
      createKeyspace: async (input, options) => {
        const answer = await keyspaces.createKeyspace(input, options);
        this.#shardMap.noteKeyspaces(answer.header, [answer.keyspace]);
        return answer;
      },
      listKeyspaces: async (input, options) => {
        const answer = await keyspaces.listKeyspaces(input, options);
        FLEET_VERSIONS.set(this, answer.fleetVersion ?? FIRST_FLEET_VERSION);
        this.#shardMap.noteKeyspaces(answer.header, answer.keyspaces);
        return answer;
      },
    };
  }

  async #groupOfKeyspace(keyspace: string, options: CallOptions): Promise<GroupId> {
    if (this.#shardMap.groupOf(keyspace) === undefined) await readKeyspace(this, keyspace, options);
    const known = this.#shardMap.groupOf(keyspace);
    if (known !== undefined) return known;
    throw noSuchKeyspace(keyspace);
  }

  /** Only the revision of `caughtUpGroup` is recent: the server may be replaying the others. */
  #noteStatus(status: api.ClusterStatus, caughtUpGroup?: GroupId): void {
    // One that takes no part may have known the others long ago.
    const isCurrent = status.abstention === undefined;
    if (isCurrent) this.#gate.note(status);
    this.#servers.noteServers(status, { isCurrent });
    for (const { group, revision } of status.groups) {
      this.#seen.observe(group, revision, group === caughtUpGroup);
    }
  }
}

// Makes the calls of one client, which share what was measured of the servers' answers.

class Caller {
  readonly #with: CallDependencies;
  readonly #times: AnswerTimes;

  constructor(dependencies: CallDependencies) {
    this.#with = dependencies;
    this.#times = new AnswerTimes(dependencies.clock);
  }

  async call<Answer extends Headed>(spec: CallSpec<Answer>, options: CallOptions): Promise<Answer> {
    return new RunningCall(this.#with, this.#times, spec, options).run();
  }
}

// The status reads that come before a call, for a recent revision or the cluster's version. A burst
// of calls shares one, because a unary read for each would cost the servers more than the calls do.

type ReadStatus = (group: GroupId, options: CallOptions) => Promise<ClusterStatus>;

/** A caller keeps half of its time for a read of its own, so its error is never another's. */
function shareStatusReads(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  defaultDeadlineMs: number,
  read: ReadStatus,
): ReadStatus {
  const running = new Map<GroupId, Promise<ClusterStatus | undefined>>();
  return async (group, options) => {
    const shared = running.get(group);
    if (shared === undefined) {
      const own = read(group, options).finally(() => running.delete(group));
      const settled = own.catch(() => undefined);
      running.set(group, settled);
      return own;
    }
    const { deadlineMs = defaultDeadlineMs, signal } = options;
    const endMs = clock.nowMs() + deadlineMs;
    const joined = await limited(shared, timers, Math.min(deadlineMs / 2, WAIT_MS_MAX), signal);
    if (joined.kind === "answered" && joined.value !== undefined) return joined.value;
    return read(group, { ...options, deadlineMs: Math.max(0, endMs - clock.nowMs()) });
  };
}
