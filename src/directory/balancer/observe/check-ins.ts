/**
 * Soft state that the shard's leader learns from check-ins, such as the room that storage nodes
 * have for new copies (law 52). The receiver of a copy decides for itself, so a figure that is
 * missing or old costs only a move that is refused before its first page.
 */

import type { Incarnation } from "../../../common/base/brands.ts";
import { thinOut } from "../../../common/base/collections/thin-out.ts";

/** A node checks in every second, so an older report was sent to this server as a past leader. */
const REPORT_LIFE_MS = 15_000;

interface Process {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

interface Report<Value> {
  readonly incarnation: Incarnation;
  readonly value: Value;
  readonly atMs: number;
}

export class CheckInReports<Value> {
  readonly #reports = new Map<string, Report<Value>>();

  note({ incarnation, nodeId }: Process, value: Value | undefined, nowMs: number): void {
    if (value === undefined) return void this.#reports.delete(nodeId);
    if (!this.#reports.has(nodeId)) thinOut(this.#reports, (_, old) => !isRecent(old, nowMs));
    this.#reports.set(nodeId, { incarnation, value, atMs: nowMs });
  }

  of({ incarnation, nodeId }: Process, nowMs: number): Value | undefined {
    const report = this.#reports.get(nodeId);
    return report?.incarnation === incarnation && isRecent(report, nowMs)
      ? report.value
      : undefined;
  }
}

function isRecent({ atMs }: Report<unknown>, nowMs: number): boolean {
  return nowMs - atMs < REPORT_LIFE_MS;
}
