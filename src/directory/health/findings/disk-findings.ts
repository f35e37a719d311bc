/**
 * Storage nodes whose disks are low (law 52).
 */

import { list, struct, text } from "../../../common/base/codec.ts";
import { type DiskSpace, diskSpaceText, isDiskLow } from "../../../common/base/room.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { Finding } from "../problems.ts";
import { shardQuery, type ShardQuery } from "../../server/calls/shard-queries.ts";

type LowDisk = Pick<Finding, "subject" | "cause">;

/** Servers of 0.7.0 ask for these apart from the other findings. */
export const LOW_DISKS: ShardQuery<object, readonly LowDisk[]> = shardQuery<
  object,
  readonly LowDisk[]
>(
  "LowDisks",
  struct({}),
  list(struct<LowDisk>({ subject: text, cause: text })),
  ({ nowMs, observations, shard }) => {
    const low = shard.sessions.toValues().flatMap((session) => {
      const room = observations.rooms.of(session, nowMs);
      return room && isDiskLow(room) ? [{ subject: session.nodeId, cause: causeOf(room) }] : [];
    });
    return low.slice(0, ITEMS_MAX);
  },
);

function causeOf(disk: DiskSpace): string {
  return `it has ${diskSpaceText(disk)}, so it takes no new copies`;
}
