/**
 * A watch of the shard map that outlives its streams. It marks no server as failed: one that is cut
 * off from the root may still lead the shard that calls go to.
 */

import type { Header, Refusal, ShardMap } from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { localRefusal, notApplied } from "../errors.ts";
import { DELAYS, Retry } from "../retry.ts";
import { limited, linkAborts, returnable } from "../wait.ts";
import { nextServer, otherCluster, SILENCE_MS, type WatchContext } from "../watch/watch.ts";

/** The whole map, as of the root revision in its header. */
export interface WatchedShardMap extends ShardMap {
  readonly header: Header;
}

/** See {@link Client.watchShardMap}. */
export function watchShardMap(
  context: WatchContext,
  signal: AbortSignal | undefined,
): AsyncIterable<WatchedShardMap> {
  return returnable([context.closed, signal], (ended) => streams(context, ended));
}

async function* streams(
  context: WatchContext,
  signal: AbortSignal,
): AsyncGenerator<WatchedShardMap, void> {
  const [retry, tried] = [new Retry(DELAYS.directory, context, signal), new Set<string>()];
  while (!signal.aborted) {
    const address = nextServer(context.servers, tried, "spread");
    const startMs = context.clock.nowMs();
    const refusal = yield* oneStream(context, address, signal, () => retry.reset());
    const { reason, message } = refusal;
    if (["never", "refresh"].includes(reasonRow(reason).retry)) {
      const attempts = [{ address, reason, message, elapsedMs: context.clock.nowMs() - startMs }];
      throw notApplied(refusal, attempts);
    }
    await retry.wait(refusal.retryAfterMs);
  }
}

/** Returns why it ended. */
async function* oneStream(
  { seen, servers, timers }: WatchContext,
  address: string,
  signal: AbortSignal,
  onProgress: () => void,
): AsyncGenerator<WatchedShardMap, Refusal> {
  const linked = linkAborts(signal);
  const floors = seen.floors();
  const { keyspaces } = servers.channel(address).services;
  const stream = keyspaces.watchShardMap({}, { signal: linked.signal })[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await limited(stream.next(), timers, SILENCE_MS, signal);
      if (next.kind !== "answered" || next.value.done === true) break;
      const frame = next.value.value;
      if (!frame.ok) return frame.error;
      const { header, map } = frame.value;
      const verdict = seen.judge(header, floors, { presentState: true, isCurrent: false });
      if (verdict === "otherCluster") return otherCluster(address, header.clusterId);
      if (verdict === "stale") break;
      if (map === undefined) onProgress();
      else yield { ...map, header };
    }
    return localRefusal("TRANSIENT", `${address} is silent or behind`);
  } finally {
    linked.abort();
    linked.release();
    void stream.return?.();
  }
}
