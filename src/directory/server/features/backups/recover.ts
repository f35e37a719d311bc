/**
 * Recovery from a lost quorum, run by one of the survivors. It takes each group from the survivor
 * with the best log, as a backup of that group. It then restores those into its own data directory,
 * as a cluster of one server in a new generation. All other server ids are removed for good.
 * Other groups may still have a quorum, so the survivors are fenced first (decision 0059).
 */

import type { FenceRecord, NewStore } from "../../../backup/data-dir.ts";
import { BackupError, NoSurvivingCopy } from "../../../backup/errors.ts";
import { beginGeneration, longestLeaseMs } from "../../../backup/generation.ts";
import { lineageOf } from "../../../backup/lineage.ts";
import { type LoadedBackup, loadBackup, survivingImageOf } from "../../../backup/load.ts";
import { planRecovery, recoveryGeneration, type Survivor } from "../../../backup/recovery-plan.ts";
import type { FenceState, PlannedGroups, SurvivingReplica } from "../../../backup/recovery-plan.ts";
import { defined } from "../../../../common/base/assert.ts";
import { type GroupId, REVISION_INDEX_LIMIT } from "../../../../common/base/brands.ts";
import type { ServerId } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  bool,
  brandedUint,
  byteString,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { serverOf } from "../../../replica/host.ts";
import type { Logger } from "../../../replica/ports.ts";
import { StorageError } from "../../../../common/disk/errors.ts";
import type { ClusterStatus, GetStatusRequest, Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type {
  GroupSource,
  RecoverRequest,
  RecoveryPlan,
} from "../../../../common/wire/rpcs/cluster/backups.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import type { ClusterServers } from "../../groups/cluster-servers.ts";
import type { CursorPage, CursorPosition, Cursors } from "../../peers/cursors.ts";
import { callPeer } from "../../peers/failover.ts";
import {
  type Answered,
  binaryCodecs,
  type PeerMethod,
  peerMethod,
  PLAIN_QUESTION,
} from "../../peers/methods.ts";
import { accessesOf, accessOf } from "../cluster/operated-group.ts";
import { firstPage } from "./readers.ts";
import type { RecoveryFence } from "./recovery-fence.ts";
import { type BackupSource, openSurvivingGroup } from "./take.ts";

interface SurvivorReport {
  /** It is still reading a snapshot, so its state and its log do not meet yet. */
  readonly isLoading: boolean;
  readonly replicas: readonly SurvivingReplica[];
}

interface Survey extends PlannedGroups {
  readonly generation: number;
  readonly survivors: readonly Survivor[];
}

/** An empty id begins the backup of the group. */
type PageQuestion = Required<CursorPosition> & { readonly group: GroupId };

const serverIds = list(brandedUint<ServerId>());

type Asked = { readonly backups: { readonly recovery: Recovery } };

const REPORT_CALL = { timeoutMs: 2_000 };
const PAGE_CALL = { timeoutMs: 10_000 };
const REPORT = peerMethod({
  name: "SurvivorReport",
  whileFenced: true,
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct({}),
    struct<SurvivorReport>({
      isLoading: bool,
      replicas: list(
        struct<SurvivingReplica>({
          group: brandedUint<GroupId>(),
          lastTerm: uint,
          lastIndex: uint,
          voters: serverIds,
          outgoing: serverIds,
        }),
      ),
    }),
  ),
  serve: ({ backups }: Asked) => ok(backups.recovery.report()),
});
const PAGE = peerMethod({
  name: "SurvivingGroup",
  whileFenced: true,
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct<PageQuestion>({ group: brandedUint<GroupId>(), id: text, number: uint }),
    struct({ id: text, bytes: byteString, isLast: bool }),
  ),
  serve: ({ backups }: Asked, question) => backups.recovery.page(question),
});
const fenceRecord = struct<FenceRecord>({ serverId: brandedUint<ServerId>(), generation: uint });
const FENCE_CALL = {
  framing: "held",
  target: "server",
  retry: "never",
  whileFenced: true,
} as const;
const READ_FENCE = peerMethod({
  name: "ReadRecoveryFence",
  ...FENCE_CALL,
  codecs: binaryCodecs(
    struct({}),
    struct<FenceState>({ canBeFenced: bool, fence: optional(fenceRecord) }),
  ),
  serve: ({ backups }: Asked) => ok(backups.recovery.fenceState),
});
const RAISE_FENCE = peerMethod({
  name: "RaiseRecoveryFence",
  ...FENCE_CALL,
  codecs: binaryCodecs(fenceRecord, bool),
  serve: ({ backups }: Asked, record) => backups.recovery.raiseFence(record),
});

export interface RecoveryOptions extends BackupSource {
  readonly fence: RecoveryFence;
  /** It is passed in because its handler depends on the whole server, this class included. */
  readonly peerStatus: PeerMethod<GetStatusRequest, ClusterStatus>;
  readonly servers: ClusterServers;
  readonly readers: Cursors;
  readonly logger: Logger;
  /** Commits the store to disk. The server starts again from it a moment later. */
  readonly replaceStore: (store: NewStore) => Promise<void>;
}

export class Recovery {
  readonly #options: RecoveryOptions;
  #isApplying = false;

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  async recover(request: RecoverRequest): Promise<Result<RecoveryPlan, Refusal>> {
    if (this.#isApplying) {
      return failed(refusal("DENIED", "this server is already applying a recovery; wait for it"));
    }
    if (request.apply) this.#isApplying = true;
    let isApplied = false;
    try {
      const survey = await (request.apply ? this.#apply(request) : this.#survey(request));
      isApplied = request.apply;
      return ok(this.#planOf(survey));
    } catch (error) {
      if (error instanceof StorageError) return failed(refusal("DENIED", error.message));
      if (!(error instanceof BackupError)) throw error;
      const metadata = error instanceof NoSurvivingCopy ? { group: String(error.group) } : {};
      return failed(refusal("DENIED", `${error.message}; ${error.remedy}`, { metadata }));
    } finally {
      if (request.apply) this.#isApplying = isApplied;
    }
  }

  #planOf({ generation, sources, survivors }: Survey): RecoveryPlan {
    const survivorIds = survivors.map(({ serverId }) => serverId);
    const lostIds = this.#options.servers.others.filter((id) => !survivorIds.includes(id));
    return { generation, survivorIds, lostIds, sources };
  }

  async #survey({ generation: wanted }: Pick<RecoverRequest, "generation">): Promise<Survey> {
    const { groups, servers } = this.#options;
    const { self } = groups;
    const found = await Promise.all([self, ...servers.others].map((id) => this.#survivor(id)));
    const survivors = found.filter((one) => one !== undefined);
    const generation = recoveryGeneration(groups.rootState, survivors, { self, wanted });
    const planned = planRecovery(groups.rootState, survivors);
    await Promise.all(planned.lostGroups.map((group) => this.#checkStopped(group, survivors)));
    return { ...planned, generation, survivors };
  }

  async #survivor(server: ServerId): Promise<Survivor | undefined> {
    const { groups } = this.#options;
    const [report, fence] =
      server === groups.self
        ? [ok(this.report()), ok(this.fenceState)]
        : await Promise.all([
            callPeer(groups, { server, method: REPORT, request: {} }, REPORT_CALL),
            callPeer(groups, { server, method: READ_FENCE, request: {} }, REPORT_CALL),
          ]);
    if (!report.ok) return undefined;
    if (report.value.isLoading) {
      throw new BackupError(`server ${server} is still loading its state`, "try again");
    }
    if (!fence.ok) throw new BackupError(`server ${server} stopped answering`, "try again");
    return { serverId: server, replicas: report.value.replicas, ...fence.value };
  }

  /**
   * A server that gives no report may still be part of a quorum: it may be cut off from this
   * server only. So every surviving holder tries a linearizable read.
   */
  async #checkStopped(group: GroupId, survivors: readonly Survivor[]): Promise<void> {
    const { groups, peerStatus } = this.#options;
    const canRead = async ({ fence, replicas, serverId: server }: Survivor): Promise<boolean> => {
      if (fence || !replicas.some((one) => one.group === group && one.lastIndex > 0)) return false;
      if (server !== groups.self) {
        const call = { server, group, method: peerStatus, request: { linearizableGroup: group } };
        return (await callPeer(groups, call, REPORT_CALL)).ok;
      }
      const access = accessOf(groups, group);
      return access?.leaderServerId !== undefined && !(await readBarrier(access, REPORT_CALL));
    };
    if (!(await Promise.all(survivors.map(canRead))).includes(true)) return;
    throw new BackupError(
      `group ${group} has a quorum, with servers that do not answer this one`,
      "reconnect them",
    );
  }

  async #apply(request: RecoverRequest): Promise<Survey> {
    const { logger, replaceStore } = this.#options;
    // A fence is never lifted, so a trial comes first: what cannot be recovered must keep running.
    await this.#build(await this.#survey(request), request);
    // A large state takes a while to load, and the lost servers may have come back since.
    const fenced = await this.#survey(request);
    await this.#fenceAll(fenced);
    // Only now are the logs final. Groups with a quorum have acknowledged changes until the fence.
    const survey = await this.#confirm(fenced);
    const { lostKeyspaces, store } = await this.#build(survey, request);
    await this.#confirm(fenced);
    await replaceStore(store);
    const { generation, lostIds } = this.#planOf(survey);
    logger.warn("clusterRecovered", { generation, lostKeyspaces, lost: lostIds.join() });
    return survey;
  }

  /** Every recovery goes by ascending id, so of two at once, one fails at the first server. */
  async #fenceAll({ generation, survivors }: Survey): Promise<void> {
    const { groups } = this.#options;
    const request = { serverId: groups.self, generation };
    const ids = survivors.map(({ serverId }) => serverId);
    for (const server of ids.toSorted((a, b) => a - b)) {
      const raised = await (server === groups.self
        ? this.raiseFence(request)
        : callPeer(groups, { server, method: RAISE_FENCE, request }, PAGE_CALL));
      if (raised.ok && raised.value) continue;
      throw raised.ok
        ? new BackupError(`server ${server} is part of another recovery`, "try again if that fails")
        : new BackupError(
            `server ${server} could not be fenced`,
            "repair or stop it, and try again",
          );
    }
  }

  /** A server that came back is not fenced, and one that left may have had the best log. */
  async #confirm(fenced: Survey): Promise<Survey> {
    const survey = await this.#survey(fenced);
    const idsOf = (one: Survey): string => this.#planOf(one).survivorIds.join();
    if (idsOf(survey) === idsOf(fenced)) return survey;
    throw new BackupError("a server came or went during the recovery", "try again");
  }

  async #build(
    { generation, lostGroups, sources }: Survey,
    request: RecoverRequest,
  ): Promise<{ store: NewStore; lostKeyspaces: string }> {
    const { groups, servers } = this.#options;
    const { clusterId, self: serverId } = groups;
    const machines: LoadedBackup["machines"][number][] = [];
    for (const source of sources) {
      const [machine] = (await loadBackup(this.#pages(source))).machines;
      if (machine === undefined || machine.revision % REVISION_INDEX_LIMIT < source.lastIndex) {
        throw new BackupError(`the log of server ${source.serverId} has changed`, "try again");
      }
      machines.push(machine);
    }
    const image = survivingImageOf(machines);
    const live = image.shards.filter(({ group }) => !lostGroups.includes(group));
    const lostKeyspaces = beginGeneration(image, {
      ...request,
      generation,
      clusterId,
      runningLeasesMs: longestLeaseMs(live),
      servers: [defined(servers.ownConfigured, "a configuration lists its own server")],
      removed: [...servers.all, ...servers.removed],
    }).join();
    const store = { image, clusterId, serverId, voters: [serverId], lineage: lineageOf(image) };
    return { store, lostKeyspaces };
  }

  get fenceState(): FenceState {
    return { canBeFenced: true, fence: this.#options.fence.record };
  }

  /** A server that has fenced itself for its own recovery refuses others, so only one finishes. */
  async raiseFence(record: FenceRecord): Answered<boolean> {
    const { fence, groups, logger } = this.#options;
    const mayFinish = this.#isApplying && fence.record?.serverId === groups.self;
    if (mayFinish && record.serverId !== groups.self) return ok(false);
    try {
      if (!(await fence.raise(record))) return ok(false);
    } catch (error) {
      logger.warn("recoveryFenceNotWritten", { error });
      return failed(refusal("TRANSIENT", "the fence could not be written; see this server's log"));
    }
    logger.warn("recoveryFenced", { by: record.serverId, generation: record.generation });
    return ok(true);
  }

  async *#pages({ group, serverId }: GroupSource): AsyncGenerator<Bytes> {
    const { groups } = this.#options;
    for (let id = "", number = 0; ; number++) {
      const request = { group, id, number };
      const page = await (serverId === groups.self
        ? this.page(request)
        : callPeer(groups, { server: serverId, method: PAGE, request }, PAGE_CALL));
      if (!page.ok)
        throw new BackupError(`server ${serverId} did not send group ${group}`, "try again");
      yield page.value.bytes;
      if (page.value.isLast) return;
      ({ id } = page.value);
    }
  }

  page(question: PageQuestion): Answered<Required<CursorPage>> {
    const { readers } = this.#options;
    if (question.id !== "") return readers.read(question);
    return firstPage(readers, openSurvivingGroup(this.#options, question.group));
  }

  report(): SurvivorReport {
    const replicas = accessesOf(this.#options.groups).map(({ replica }) => replica);
    return {
      isLoading: replicas.some(({ appliedIndex, core }) => appliedIndex < core.base.index),
      replicas: replicas.map(({ core, group }) => {
        const { outgoing, voters } = core.configuration.configuration;
        const { lastIndex } = core;
        const lastTerm = core.termAt(lastIndex) ?? 0;
        return {
          group,
          lastTerm,
          lastIndex,
          voters: voters.map(serverOf),
          outgoing: outgoing.map(serverOf),
        };
      }),
    };
  }
}
