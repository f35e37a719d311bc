/**
 * What one server does for the safety of the cluster's state: it sends backups, takes part in
 * recoveries, and checks the integrity of its groups.
 */

import type { SafetyMetrics } from "../../../admin/port.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import type { ReadBackupRequest } from "../../../../common/wire/api.ts";
import type { Duty } from "../../groups/duty-runner.ts";
import { type CursorPage, Cursors } from "../../peers/cursors.ts";
import type { Answered } from "../../peers/methods.ts";
import { type Access, accessesOf } from "../cluster/operated-group.ts";
import { IntegrityCheck, type IntegrityOptions } from "./integrity.ts";
import { BACKUP_IDLE_MS, BACKUP_READERS_MAX, backupRules, firstPage } from "./readers.ts";
import { Recovery, type RecoveryOptions } from "./recover.ts";
import type { FenceStore } from "./recovery-fence.ts";
import { CUT_RULES } from "./remote-cuts.ts";
import { openBackup } from "./take.ts";
import { waitsOf } from "./waits.ts";

export interface BackupDutiesOptions extends Omit<RecoveryOptions, "readers">, IntegrityOptions {
  readonly views: Parameters<typeof waitsOf>[0];
}

/** What the process around the groups does for these duties. */
export type BackupPorts = Pick<BackupDutiesOptions, "wallNowMs" | "replaceStore" | "onDiverged"> & {
  /** Without it, a recovery fence lasts only as long as the process. */
  readonly fenceStore?: FenceStore;
};

export class BackupDuties {
  readonly recovery: Recovery;
  /** Other servers read these snapshots of shards for their backups. */
  readonly cuts: Cursors;
  readonly #options: BackupDutiesOptions;
  readonly #readers: Cursors;
  readonly #rootCheck: IntegrityCheck;
  readonly #shardChecks: ReadonlyMap<GroupId, IntegrityCheck>;

  constructor(options: BackupDutiesOptions) {
    const { drain, groups } = options;
    this.#options = options;
    this.#rootCheck = new IntegrityCheck(groups.root, options);
    this.#shardChecks = groups.perShard(
      ({ access }) => new IntegrityCheck(access, options),
      (check) => check.stop(),
    );
    const rules = backupRules(BACKUP_READERS_MAX, BACKUP_IDLE_MS);
    this.#readers = new Cursors(groups.timers, drain, rules);
    this.cuts = new Cursors(groups.timers, drain, CUT_RULES);
    this.recovery = new Recovery({ ...options, readers: this.#readers });
    drain.addEventListener("abort", () => this.checks.forEach((check) => check.stop()));
  }

  get checks(): ReadonlyMap<GroupId, IntegrityCheck> {
    return new Map([[this.#options.groups.root.group, this.#rootCheck], ...this.#shardChecks]);
  }

  async read(
    { backupId: id, page }: ReadBackupRequest,
    timeoutMs: number,
  ): Answered<Required<CursorPage>> {
    if (id !== "") return this.#readers.read({ id, number: page });
    // The first page takes a moment too.
    const opened = await openBackup(this.#options, 0.9 * timeoutMs);
    return opened.ok ? firstPage(this.#readers, opened.value) : opened;
  }

  onDigestMark(group: GroupId): void {
    this.checks.get(group)?.onMark();
  }

  readonly marker: Duty<Access> = {
    where: () => accessesOf(this.#options.groups).filter((one) => one.replica.core.isLeaderReady),
    next: ({ group }, schedule) => (this.#shardChecks.get(group) ?? this.#rootCheck).mark(schedule),
  };

  metrics(): Omit<SafetyMetrics, "backups"> {
    return {
      digests: [...this.checks].map(([group, { counts }]) => ({ group, counts: { ...counts } })),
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
