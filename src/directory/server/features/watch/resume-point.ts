/**
 * Where the watch of one shard begins: checks its resume token against the feed.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Watched } from "../../../fanout/filter.ts";
import { decodeToken } from "../../../fanout/tokens.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { badToken, beforeOrigin } from "./endings.ts";
import type { Feed } from "./feed.ts";

/**
 * Where the watch goes on; undefined: with a snapshot. A token of the future waits for the feed
 * to get there, up to the timeout (law 21).
 */
export async function resumePoint<R extends Watched>(
  feed: Feed<R>,
  fingerprint: number,
  request: api.WatchRequest,
  timeoutMs: number,
): Promise<Result<Revision | undefined, api.Refusal>> {
  const { failIfCompacted, resumeToken } = request;
  if (resumeToken === undefined) {
    // The snapshot must not be older than what the client was told before it asked.
    const refused = await feed.reach("present", timeoutMs);
    return refused === undefined ? ok(undefined) : failed(refused);
  }
  const token = decodeToken(resumeToken);
  if (!token.ok) return failed(badToken(token.error));
  const { clusterId, generation, positions } = token.value;
  const own = feed.header(feed.history.revision);
  if (clusterId !== own.clusterId) {
    const metadata = { cluster_id: own.clusterId, token_cluster_id: clusterId };
    const message =
      `the token is from cluster ${clusterId}, this is ${own.clusterId}; ` +
      "start again without one";
    return failed(refusal("CLUSTER_MISMATCH", message, { metadata, field: "resume_token" }));
  }
  const position = positions[0];
  if (generation !== own.generation && own.revision === 0) {
    return failed(refusal("TRANSIENT", "this server has not loaded its state yet; try another"));
  }
  if (generation !== own.generation || position === undefined) {
    return failed(
      badToken("it is from another generation of the cluster, before or after a restore"),
    );
  }
  if (token.value.filterFingerprint !== fingerprint || positions.length !== 1) {
    return failed(badToken("it was issued for another filter"));
  }
  if (position.group !== feed.group) return failed(badToken("it is from another group"));
  if (position.revision < (feed.originRevision() ?? 0)) return failed(beforeOrigin(feed.group));
  // A marked snapshot, too, is refused by a client that has seen a later revision (law 19).
  const startsOver = position.revision < feed.history.floor && !failIfCompacted;
  const refused = await feed.reach(startsOver ? "present" : position.revision, timeoutMs);
  return refused === undefined ? ok(position.revision) : failed(refused);
}
