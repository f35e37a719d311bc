/**
 * Recovery from a lost quorum, run by one of the survivors. It takes each group from the survivor
 * with the best log, as a backup of that group. It then restores those into its own data directory,
 * as a cluster of one server in a new generation. All other server ids are removed for good.
 */

import type { NewStore } from "../../../backup/data-dir.ts";
import { BackupError } from "../../../backup/errors.ts";
import { beginGeneration, nextGeneration } from "../../../backup/generation.ts";
import { lineageOf } from "../../../backup/lineage.ts";
import { type LoadedBackup, loadBackup, survivingImageOf } from "../../../backup/load.ts";
import { planRecovery, type Survivor } from "../../../backup/recovery-plan.ts";
import type { SurvivingReplica } from "../../../backup/recovery-plan.ts";
import { defined } from "../../../base/assert.ts";
import { generationOf, type GroupId, REVISION_INDEX_LIMIT } from "../../../base/brands.ts";
import type { ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import { bool, brandedUint, byteString, list, struct, text, uint } from "../../../base/codec.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { serverOf } from "../../../replica/host.ts";
import type { Logger } from "../../../replica/ports.ts";
import { StorageError } from "../../../storage/errors.ts";
import type { Refusal } from "../../../wire/api.ts";
import { refusal } from "../../../wire/refusal.ts";
import type { GroupSource, RecoverRequest, RecoveryPlan } from "../../../wire/rpcs/backups.ts";
import type { ClusterServers } from "../../groups/cluster-servers.ts";
import type { CursorPage, CursorPosition, Cursors } from "../../peers/cursors.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod, PLAIN_QUESTION } from "../../peers/methods.ts";
import { accessesOf } from "../cluster/operated-group.ts";
import { firstPage } from "./readers.ts";
import { type BackupSource, openSurvivingGroup } from "./take.ts";

interface SurvivorReport {
  /** It is still reading a snapshot, so its state and its log do not meet yet. */
  readonly isLoading: boolean;
  readonly replicas: readonly SurvivingReplica[];
}

/** An empty id begins the backup of the group. */
type PageQuestion = Required<CursorPosition> & { readonly group: GroupId };

const serverIds = list(brandedUint<ServerId>());

type Asked = { readonly backups: { readonly recovery: Recovery } };

const REPORT_CALL = { timeoutMs: 2_000 };
const PAGE_CALL = { timeoutMs: 10_000 };
const REPORT = peerMethod({
  name: "SurvivorReport",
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
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct<PageQuestion>({ group: brandedUint<GroupId>(), id: text, number: uint }),
    struct({ id: text, bytes: byteString, isLast: bool }),
  ),
  serve: ({ backups }: Asked, question) => backups.recovery.page(question),
});

export interface RecoveryOptions extends BackupSource {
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
      const plan = await this.#plan(request);
      if (request.apply) await this.#apply(plan, request);
      isApplied = request.apply;
      return ok(plan);
    } catch (error) {
      if (error instanceof StorageError) return failed(refusal("DENIED", error.message));
      if (!(error instanceof BackupError)) throw error;
      return failed(refusal("DENIED", `${error.message}; ${error.remedy}`));
    } finally {
      if (request.apply) this.#isApplying = isApplied;
    }
  }

  async #plan(request: RecoverRequest): Promise<RecoveryPlan> {
    const { groups, servers } = this.#options;
    const { others } = servers;
    const reports = await Promise.all(
      others.map((server) =>
        callPeer(groups, { server, method: REPORT, request: {} }, REPORT_CALL),
      ),
    );
    const survivors: Survivor[] = [];
    for (const [at, report] of [ok(this.report()), ...reports].entries()) {
      const serverId = others[at - 1] ?? groups.self;
      if (report.ok && report.value.isLoading) {
        throw new BackupError(`server ${serverId} is still loading its state`, "try again");
      }
      if (report.ok) survivors.push({ serverId, replicas: report.value.replicas });
    }
    const sources = planRecovery(groups.rootState, survivors);
    await this.#checkStopped();
    const survivorIds = survivors.map(({ serverId }) => serverId);
    return {
      generation: nextGeneration(generationOf(groups.rootState.revision), request.generation),
      survivorIds,
      lostIds: others.filter((id) => !survivorIds.includes(id)),
      sources,
    };
  }

  /** A server of an older release gives no report, but it may still be part of a quorum. */
  async #checkStopped(): Promise<void> {
    const accesses = accessesOf(this.#options.groups);
    if (accesses.some(({ leaderServerId }) => leaderServerId === undefined)) return;
    const reads = await Promise.all(
      accesses.map((access) => access.read({ kind: "linearizable" }, REPORT_CALL.timeoutMs)),
    );
    if (reads.some(({ kind }) => kind !== "ready")) return;
    throw new BackupError("every group has a quorum", "there is nothing to recover");
  }

  async #apply(plan: RecoveryPlan, request: RecoverRequest): Promise<void> {
    const { groups, logger, replaceStore, servers } = this.#options;
    const machines: LoadedBackup["machines"][number][] = [];
    for (const source of plan.sources) {
      const [machine] = (await loadBackup(this.#pages(source))).machines;
      if (machine === undefined || machine.revision % REVISION_INDEX_LIMIT < source.lastIndex) {
        throw new BackupError(`the log of server ${source.serverId} has changed`, "try again");
      }
      machines.push(machine);
    }
    const image = survivingImageOf(machines);
    const own = defined(servers.ownConfigured, "a configuration lists its own server");
    const lostKeyspaces = beginGeneration(image, {
      ...request,
      generation: plan.generation,
      clusterId: groups.clusterId,
      servers: [own],
      removed: [...servers.all, ...servers.removed],
    });
    // A large state takes a while to load, and the lost servers may have come back since.
    await this.#plan(request);
    const { clusterId, self: serverId } = groups;
    await replaceStore({
      image,
      clusterId,
      serverId,
      voters: [serverId],
      lineage: lineageOf(image),
    });
    const fields = { generation: plan.generation, lostKeyspaces: lostKeyspaces.join() };
    logger.warn("clusterRecovered", { ...fields, lost: plan.lostIds.join() });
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
