/**
 * Encoding a snapshot in short slices, while the server goes on working.
 */

import type { Bytes } from "../../../../common/base/bytes.ts";
import type { SnapshotCut } from "../../../machine/group.ts";
import { Pace } from "../../../replica/snapshots/pace.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";

/** Short beside a heartbeat. With a rest as long as the work, half of the thread is left. */
const SLICING = { sliceMs: 3, restShare: 1 } as const;

/** Pulls from `pieces` a few milliseconds at a time. Ends early when `signal` is aborted. */
export async function* inSlices(
  pieces: Iterator<Bytes>,
  { clock, timers }: Pick<ClusterGroups, "clock" | "timers">,
  signal: AbortSignal,
): AsyncGenerator<Bytes, void> {
  const pace = new Pace({ ...SLICING, clock, timers, signal });
  while (!signal.aborted) {
    const next = pieces.next();
    if (next.done === true) return;
    yield next.value;
    if (pace.isSliceOver) await pace.rest();
  }
}

export function* piecesOf(cut: SnapshotCut): Generator<Bytes> {
  for (let piece = cut.next(); piece !== undefined; piece = cut.next()) yield piece;
}
