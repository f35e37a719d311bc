/**
 * The readiness reports that a shard's leader has received in its term.
 */

import type { ViewSource } from "../view.ts";
import type { Report } from "./types.ts";

export class Readiness {
  readonly reports: Map<string, Report & { readonly unreadyAtMs: number }> = new Map();

  take({ nowMs, shard }: ViewSource, report: Report): void {
    const { incarnation, nodeId } = report.owner;
    const last = this.reports.get(nodeId);
    if (shard.sessions.get(nodeId)?.incarnation !== incarnation) return;
    if (last?.owner.incarnation === incarnation && report.sequence <= last.sequence) return;
    this.reports.set(nodeId, {
      ...report,
      unreadyAtMs: last?.unready[0] ? last.unreadyAtMs : nowMs,
    });
  }
}
