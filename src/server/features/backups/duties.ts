/**
 * What one server does for the safety of the cluster's state: it sends backups, takes part in
 * recoveries, and checks the integrity of its groups.
 */

import { randomUUID } from "node:crypto";
import type { SafetyMetrics } from "../../../admin/port.ts";
import type { GroupId } from "../../../base/brands.ts";
import type { Result } from "../../../base/result.ts";
import type { BackupPage, ReadBackupRequest, Refusal } from "../../../wire/api.ts";
import type { Duty } from "../../groups/duty-runner.ts";
import { type Access, accessesOf } from "../cluster/operated-group.ts";
import { DIGEST_CALL, IntegrityCheck, type IntegrityOptions } from "./integrity.ts";
import { type PeerHandler, peerHandler } from "../../peers/peer-calls.ts";
import { BackupReaders } from "./readers.ts";
import { Recovery, type RecoveryOptions } from "./recover.ts";
import { openBackup } from "./take.ts";
import { waitsOf } from "./waits.ts";

export interface BackupDutiesOptions extends Omit<RecoveryOptions, "readers">, IntegrityOptions {
  readonly views: Parameters<typeof waitsOf>[0];
}

/** What the process around the groups does for these duties. */
export type BackupPorts = Pick<BackupDutiesOptions, "wallNowMs" | "replaceStore" | "onDiverged">;

export class BackupDuties {
  readonly recovery: Recovery;
  readonly #options: BackupDutiesOptions;
  readonly #readers: BackupReaders;
  readonly #rootCheck: IntegrityCheck;
  readonly #shardChecks: ReadonlyMap<GroupId, IntegrityCheck>;
  readonly #peerHandlers: readonly PeerHandler[];

  constructor(options: BackupDutiesOptions) {
    const { drain, groups } = options;
    this.#options = options;
    this.#rootCheck = new IntegrityCheck(groups.root, options);
    this.#shardChecks = groups.perShard(
      ({ access }) => new IntegrityCheck(access, options),
      (check) => check.stop(),
    );
    this.#readers = new BackupReaders(groups.timers, randomUUID);
    this.recovery = new Recovery({ ...options, readers: this.#readers });
    this.#peerHandlers = [
      ...this.recovery.peerHandlers,
      peerHandler(DIGEST_CALL, ({ group, revision }) =>
        this.#checks.get(group)?.digestAt(revision),
      ),
    ];
    const stop = (): void => {
      this.#readers.close();
      for (const check of this.#checks.values()) check.stop();
    };
    drain.addEventListener("abort", stop, { once: true });
  }

  get #checks(): ReadonlyMap<GroupId, IntegrityCheck> {
    return new Map([[this.#options.groups.root.group, this.#rootCheck], ...this.#shardChecks]);
  }

  async read(request: ReadBackupRequest, timeoutMs: number): Promise<Result<BackupPage, Refusal>> {
    if (request.backupId !== "") return this.#readers.read(request.backupId, request.page);
    // The first page takes a moment too.
    const opened = await openBackup(this.#options, 0.9 * timeoutMs);
    return opened.ok ? this.#readers.begin(opened.value) : opened;
  }

  readonly answerPeer: PeerHandler = (call) => {
    if (call.method === undefined) return undefined;
    return this.#peerHandlers.map((handle) => handle(call)).find((answer) => answer !== undefined);
  };

  onDigestMark(group: GroupId): void {
    this.#checks.get(group)?.onMark();
  }

  readonly marker: Duty<Access> = {
    where: () => accessesOf(this.#options.groups).filter((one) => one.replica.core.isLeaderReady),
    next: ({ group }, schedule) => (this.#shardChecks.get(group) ?? this.#rootCheck).mark(schedule),
  };

  metrics(): Omit<SafetyMetrics, "backups"> {
    return {
      digests: [...this.#checks].map(([group, { counts }]) => ({ group, counts: { ...counts } })),
      restoreBlocks: waitsOf(this.#options.views).map(({ awaited, foreign, group, waitMs }) => ({
        group,
        blocks: {
          oldLeases: waitMs > 0,
          epochReports: awaited.length > 0,
          generation: foreign !== undefined,
        },
      })),
    };
  }
}
