/**
 * Keyspaces.WatchShardMap. The map is small and changes rarely, so each change sends all of it.
 * There is no history and no resume token, and a slow reader skips to the latest map.
 */

import { ROOT_GROUP } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal, ShardMap, ShardMapFrame } from "../../../../common/wire/api.ts";
import type { KeyspacesService } from "../../../../common/wire/api-services.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { type ClusterGroups, headerOf } from "../../groups/cluster-groups.ts";
import { costOfRecords } from "../../groups/read-slices.ts";
import { awaitTurn } from "../../calls/reading.ts";
import { cutOff, draining } from "./endings.ts";
import { closingNews, News } from "./news.ts";
import { PROGRESS_MS, type WatchOptions } from "./stream.ts";

type Limits = Pick<WatchOptions<never>, "cutOffMs" | "drain" | "startTimeoutMs">;

export function shardMapService(
  groups: ClusterGroups,
  limits: Limits,
): KeyspacesService["watchShardMap"] {
  let last: ShardMapFrame | undefined;
  /** Streams that are sent the same object share its encoding (law 22). */
  const mapFrame = (): ShardMapFrame => {
    // The frame may be kept for long, and patience lasts only seconds.
    const header = { ...headerOf(groups, ROOT_GROUP), patienceMs: undefined };
    if (last?.header.revision !== header.revision) last = { header, map: groups.shardMap.current };
    return last;
  };

  async function* frames(
    news: News,
  ): AsyncGenerator<Result<ShardMapFrame, Refusal>, undefined, undefined> {
    let ending = await start(groups, limits.startTimeoutMs);
    let sent: ShardMap | undefined;
    news.listen(groups.shardMap);
    try {
      while (!news.isClosed && (ending ??= endingOf(groups, limits)) === undefined) {
        const isNew = sent !== groups.shardMap.current;
        sent = groups.shardMap.current;
        yield ok(isNew ? mapFrame() : { header: headerOf(groups, ROOT_GROUP), map: undefined });
        const isOver = news.isClosed || limits.drain.hasBegun;
        if (!isOver && sent === groups.shardMap.current) await news.wait(PROGRESS_MS);
      }
    } finally {
      news.close();
    }
    if (ending !== undefined) yield failed(ending);
  }

  return (_request, { signal }) => {
    const news = new News(groups.timers, limits.drain, signal);
    return closingNews(news, frames(news));
  };
}

async function start(groups: ClusterGroups, timeoutMs: number): Promise<Refusal | undefined> {
  const unread = await readBarrier(groups.root, { timeoutMs });
  if (unread !== undefined) return unread;
  return awaitTurn(groups, costOfRecords(groups.rootState.keyspaces.size), { timeoutMs });
}

function endingOf({ clock, root }: ClusterGroups, limits: Limits): Refusal | undefined {
  if (limits.drain.hasBegun) return draining();
  const ageMs = clock.nowMs() - (root.replica.currentAtMs ?? -Infinity);
  return ageMs > limits.cutOffMs() ? cutOff(ROOT_GROUP) : undefined;
}
