/**
 * The room that storage nodes have for new copies (law 52). It is soft state, which the shard's
 * leader learns from their check-ins. The receiver of a copy decides for itself, so a figure that
 * is missing or old costs only a move that is refused before its first page.
 */

import type { Incarnation } from "../../../common/base/brands.ts";
import { thinOut } from "../../../common/base/collections/thin-out.ts";
import type { NodeRoom } from "../../../common/base/room.ts";

/** A node checks in every second, so an older report was sent to this server as a past leader. */
const REPORT_LIFE_MS = 15_000;

interface Process {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

interface Report {
  readonly incarnation: Incarnation;
  readonly room: NodeRoom;
  readonly atMs: number;
}

export class Rooms {
  readonly #reports = new Map<string, Report>();

  note({ incarnation, nodeId }: Process, room: NodeRoom | undefined, nowMs: number): void {
    if (room === undefined) return void this.#reports.delete(nodeId);
    if (!this.#reports.has(nodeId)) thinOut(this.#reports, (_, old) => !isRecent(old, nowMs));
    this.#reports.set(nodeId, { incarnation, room, atMs: nowMs });
  }

  of({ incarnation, nodeId }: Process, nowMs: number): NodeRoom | undefined {
    const report = this.#reports.get(nodeId);
    return report?.incarnation === incarnation && isRecent(report, nowMs) ? report.room : undefined;
  }
}

function isRecent({ atMs }: Report, nowMs: number): boolean {
  return nowMs - atMs < REPORT_LIFE_MS;
}
