/**
 * Integrity checks of one group. On a schedule the leader appends a mark to the log. Every replica
 * opens a copy-on-write snapshot when it applies the mark, hashes it in short slices, and asks the
 * voters for their digests of the same revision.
 *
 * Each replica judges only itself, and the leader has no special standing. It quarantines itself if
 * a majority of the voters agrees on another digest. Without such a majority nobody can tell which
 * copy is wrong, so the mismatch is only reported.
 */

import type { DigestCounts } from "../../../admin/port.ts";
import type { GroupId, Revision, ServerId } from "../../../../common/base/brands.ts";
import { brandedUint, struct, text } from "../../../../common/base/codec.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { Digest } from "../../../machine/common/digest.ts";
import type { SnapshotCut } from "../../../machine/group.ts";
import { serverOf } from "../../../replica/host.ts";
import type { Logger } from "../../../replica/ports.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  type ClusterGroups,
  pause,
  type RootAccess,
  type ShardAccess,
} from "../../groups/cluster-groups.ts";
import { type Schedule, STEP_TIMEOUT_MS, type Work } from "../../groups/duty-runner.ts";
import { callPeer } from "../../peers/failover.ts";
import { binaryCodecs, peerMethod, PLAIN_QUESTION } from "../../peers/methods.ts";
import { inSlices, piecesOf } from "./slices.ts";

const ASK_EVERY_MS = 500;
/** Other replicas may lag, or take longer over a large state. */
const ASK_FOR_MS = 120_000;
const DIGESTS_KEPT = 8;

const DIGEST_CALL = { timeoutMs: 1_000 };
const DIGEST = peerMethod({
  name: "Digest",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct({ group: brandedUint<GroupId>(), revision: brandedUint<Revision>() }),
    text,
  ),
  serve: (
    server: { backups: { checks: ReadonlyMap<GroupId, IntegrityCheck> } },
    { group, revision },
  ) => server.backups.checks.get(group)?.digestAt(revision) ?? NO_DIGEST,
});
const NO_DIGEST = failed(refusal("NOT_FOUND", "this server has no digest of that revision"));

export interface IntegrityOptions {
  readonly groups: ClusterGroups;
  /** 0: this server appends no marks. It still checks those of others. */
  readonly checkEveryMs: number;
  readonly logger: Logger;
  /** Aborted when the server stops. */
  readonly drain: AbortSignal;
  /** This server's state differs from the majority's: it must take no part any more. */
  readonly onDiverged: (what: string) => void;
}

export class IntegrityCheck {
  readonly counts: DigestCounts = { match: 0, mismatch: 0, inconclusive: 0 };
  readonly #access: RootAccess | ShardAccess;
  readonly #options: IntegrityOptions;
  readonly #digests = new Map<Revision, string>();
  #run: AbortController | undefined;
  #markedAtMs: number;

  constructor(access: RootAccess | ShardAccess, options: IntegrityOptions) {
    this.#access = access;
    this.#options = options;
    this.#markedAtMs = options.groups.clock.nowMs();
  }

  stop(): void {
    this.#run?.abort();
  }

  digestAt(revision: Revision): Result<string, Refusal> {
    const digest = this.#digests.get(revision);
    return digest === undefined ? NO_DIGEST : ok(digest);
  }

  /** The interval counts from the last mark in the log, whichever leader appended it. */
  mark(schedule: Schedule): Work {
    const { checkEveryMs: everyMs, groups } = this.#options;
    const isRecent = groups.clock.nowMs() - this.#markedAtMs < everyMs;
    if (everyMs === 0 || isRecent || this.#run !== undefined) return undefined;
    if (this.#voters().length < 2) return undefined;
    schedule.dueIn(everyMs);
    const request = { requestId: undefined, command: { kind: "markDigest" } } as const;
    return this.#access.submitOnce(request, STEP_TIMEOUT_MS);
  }

  /** The machine has just applied a mark, and nothing after it. */
  onMark(): void {
    const { machine, replayedIndex, appliedIndex } = this.#access.replica;
    // The others have long forgotten the marks that a restart replays.
    if (appliedIndex <= replayedIndex || this.#options.drain.aborted) return;
    this.#markedAtMs = this.#options.groups.clock.nowMs();
    this.#run?.abort();
    const run = (this.#run = new AbortController());
    void this.#check(machine.openCut(), run.signal).finally(() => {
      if (this.#run === run) this.#run = undefined;
    });
  }

  async #check(cut: SnapshotCut, signal: AbortSignal): Promise<void> {
    const { groups, logger, onDiverged } = this.#options;
    const { revision } = cut;
    const digest = new Digest();
    for await (const piece of inSlices(piecesOf(cut), groups, signal)) digest.update(piece);
    cut.close();
    if (signal.aborted) return;
    const own = digest.hex();
    this.#digests.set(revision, own);
    for (const old of [...this.#digests.keys()].slice(0, -DIGESTS_KEPT)) this.#digests.delete(old);
    const voters = this.#voters();
    const told = await this.#gather(voters, revision, signal);
    const agreed = majorityOf(told, voters);
    if ([...told.values()].every((one) => one === own)) {
      this.counts[agreed === undefined ? "inconclusive" : "match"]++;
      return;
    }
    this.counts.mismatch++;
    const { group } = this.#access;
    const digests = [...told].map(([server, one]) => `${server}=${one}`).join();
    logger.error("digestMismatch", { group, revision, digests });
    if (agreed === undefined || agreed === own) return;
    onDiverged(
      `the state of group ${group} at revision ${revision} has digest ${own} here, and ` +
        `${agreed} on a majority of the servers`,
    );
  }

  /** Asks until a majority agrees, all have answered, or the time is over. */
  async #gather(
    voters: readonly ServerId[],
    revision: Revision,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<ServerId, string>> {
    const { groups } = this.#options;
    const { clock, self } = groups;
    const request = { group: this.#access.group, revision };
    const endMs = clock.nowMs() + ASK_FOR_MS;
    const told = new Map<ServerId, string>();
    const ask = async (server: ServerId): Promise<void> => {
      const digest =
        server === self
          ? this.digestAt(revision)
          : await callPeer(groups, { server, method: DIGEST, request }, DIGEST_CALL);
      if (digest.ok) told.set(server, digest.value);
    };
    for (;;) {
      await Promise.all(voters.filter((server) => !told.has(server)).map(ask));
      const isSettled = told.size === voters.length || majorityOf(told, voters) !== undefined;
      if (isSettled || signal.aborted || clock.nowMs() >= endMs) return told;
      await pause(groups, ASK_EVERY_MS);
    }
  }

  #voters(): readonly ServerId[] {
    return this.#access.replica.core.configuration.configuration.voters.map(serverOf);
  }
}

function majorityOf(
  told: ReadonlyMap<ServerId, string>,
  voters: readonly ServerId[],
): string | undefined {
  const digests = [...told.values()];
  return digests.find((one) => 2 * digests.filter((other) => other === one).length > voters.length);
}
