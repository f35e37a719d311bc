/**
 * The errors with which a watch stream ends, whether it covers one shard or several.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

export function badToken(problem: string): api.Refusal {
  const message = `resume_token: ${problem}; start again without one`;
  return refusal("INVALID", message, { field: "resume_token" });
}

export function oneShardOnly(): api.Refusal {
  const message = "the watched ranges lie in several metadata shards; set several_shards";
  return refusal("DENIED", message, { field: "several_shards" });
}

export function shardsChanged(): api.Refusal {
  const message = "the cluster has begun to use several shards; resume with the last token";
  return refusal("TRANSIENT", message, { retryAfterMs: 0 });
}

export function beforeOrigin(group: GroupId): api.Refusal {
  const message = `the token predates the split that made group ${group}; resume at its parent`;
  return refusal("WRONG_GROUP", message, { metadata: { group: String(group) } });
}

export function compacted(oldest: Revision): api.Refusal {
  const message = `the changes after the token are no longer kept; oldest kept revision: ${oldest}`;
  return refusal("COMPACTED", message, { metadata: { oldest: String(oldest) } });
}

/** Its position would not move, and look like a quiet one (law 21: none missed). */
export function cutOff(group: GroupId): api.Refusal {
  const message = `this server is cut off from group ${group}'s leader; resume at another`;
  const metadata = { group: String(group) };
  return refusal("TRANSIENT", message, { metadata, retryAfterMs: 0 });
}

export function tooManySnapshots(retryAfterMs: number): api.Refusal {
  const message = "too many large snapshots are being sent here; back off, or try another server";
  return refusal("OVERLOADED", message, { retryAfterMs });
}

export function draining(): api.Refusal {
  const message = "this server is stopping; resume at another with the last token";
  return refusal("TRANSIENT", message, { retryAfterMs: 0 });
}
