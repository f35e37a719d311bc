/**
 * The linearizable read that the calls about moves begin with.
 */

import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { defined } from "../../../../common/base/assert.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { liveMover, usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { openShard } from "../../calls/open-shard.ts";

/** The shard's state is current, and the root's may be older. Both hold until the next await. */
export async function readShard(
  groups: Serving,
  group: GroupId,
  context: CallContext,
): Answered<ViewSource> {
  const found = await openShard(groups, group, context);
  if (!found.ok) return found;
  const { access } = found.value;
  const unread = await readBarrier(access, context);
  if (unread !== undefined) return failed(unread);
  return ok(sourceOf(groups, group));
}

export function sourceOf(groups: Serving, group: GroupId): ViewSource {
  return defined(groups.views.get(group), "every shard has a view")();
}

/** undefined: the node is down, or has no mover that speaks the library's protocol. */
export function addressOf(shard: ShardState, nodeId: string): api.MoverAddress | undefined {
  const mover = usesOwnTool(shard, nodeId) ? undefined : liveMover(shard, nodeId);
  return mover && { nodeId, address: mover.address };
}
