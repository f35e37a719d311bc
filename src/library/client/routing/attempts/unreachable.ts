/**
 * Reports of owners that this cache cannot reach (law 39). They are best effort: no request waits
 * for one, and a cluster that is too old or unavailable just does not get it.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import type { ReportUnreachableRequest } from "../../../../common/wire/api.ts";
import type { Knowledge } from "../knowledge.ts";
import type { Silence, Target } from "../map/targets.ts";

const REPORT_EVERY_MS = 10_000;
const WHY_CHARS_MAX = 256;

export class UnreachableOwners {
  readonly #known: Knowledge;
  /** Any response of the node ends its silence, and with it these entries. */
  readonly #reportAtMs = new WeakMap<Silence, number>();

  constructor(known: Knowledge) {
    this.#known = known;
  }

  /** The first report waits for a lease, in which a node that has died loses its ranges anyway. */
  note(
    { nodeId, silence }: Target,
    failure: { group: GroupId; address: string; why: string },
  ): void {
    const { isChecked, terms, world } = this.#known;
    if (silence === undefined || !isChecked) return;
    const nowMs = world.clock.nowMs();
    const atMs =
      this.#reportAtMs.get(silence) ?? nowMs + Math.min(terms.leaseDurationMs, REPORT_EVERY_MS);
    this.#reportAtMs.set(silence, nowMs < atMs ? atMs : nowMs + REPORT_EVERY_MS);
    if (nowMs < atMs) return;
    const why = failure.why.replace(/[^ -~]+/g, " ").slice(0, WHY_CHARS_MAX);
    this.#report({ ...failure, nodeId, why }).catch(() => {});
  }

  /**
   * The directory does not answer either, so this client may be the one that is cut off. A report
   * would arrive on its return and blame a healthy node, so the wait for one begins again.
   */
  excuse({ silence }: Target): void {
    if (silence !== undefined) this.#reportAtMs.delete(silence);
  }

  /** A follower's answer names the leader, so the second call reaches it. */
  async #report(report: ReportUnreachableRequest): Promise<void> {
    const { client, closed: signal } = this.#known.world;
    const { isLeader } = await client.directory.reportUnreachable(report, { signal });
    if (!isLeader) await client.directory.reportUnreachable(report, { signal });
  }
}
