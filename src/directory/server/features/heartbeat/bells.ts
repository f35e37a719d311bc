/**
 * Tells Heartbeat streams when their nodes' ranges have changed. One loop follows each shard for
 * all the streams of this server, by a long poll if the shard is elsewhere. A bell is only a hint:
 * the node's next beat finds any change that no bell announced.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { list, optional, struct, text } from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ownersIn } from "../../../fanout/owner-index.ts";
import { revisionCodec } from "../../../machine/shard/types.ts";
import { openShard } from "../../calls/open-shard.ts";
import { type ClusterGroups, isElsewhere, pause } from "../../groups/cluster-groups.ts";
import { inTime } from "../../peers/countdown.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";

const POLL = { timeoutMs: 4_000 };
const RETRY_MS = 250;
/** The ids of this many nodes fit into one message between servers. */
const NAMED_NODES_MAX = 10_000;

interface ChangedOwners {
  readonly revision: Revision;
  /** undefined: any node's ranges may have changed. */
  readonly owners: readonly { readonly nodeId: string; readonly revision: Revision }[] | undefined;
}

const CHANGED_OWNERS = peerMethod<Revision, ChangedOwners>({
  name: "ChangedOwners",
  framing: "held",
  target: "holder",
  retry: "never",
  codecs: binaryCodecs(
    revisionCodec,
    struct<ChangedOwners>({
      revision: revisionCodec,
      owners: optional(list(struct({ nodeId: text, revision: revisionCodec }))),
    }),
  ),
  serve: changedOwners,
});

async function changedOwners(
  host: ClusterGroups,
  after: Revision,
  context: CallContext,
  group: GroupId,
): Answered<ChangedOwners> {
  const open = await openShard(host, group, context);
  if (!open.ok) return open;
  const shard = open.value;
  const { history } = shard;
  const concernsAll = (): boolean =>
    after < Math.max(history.floor, shard.state.handedOn.at(-1)?.revision ?? 0);
  if (!concernsAll() && history.looksAfter(after) === 0) {
    let stop: (() => void) | undefined;
    const news = new Promise<void>((resolve) => void (stop = shard.onNews(resolve)));
    await inTime(host.timers, context.timeoutMs / 2, news);
    stop?.();
  }
  const revision = Math.max(after, history.revision) as Revision;
  if (after === 0 || concernsAll()) return ok({ revision, owners: undefined });
  const changed = new Map<string, Revision>();
  for (const entry of history.after(after)) {
    for (const { changes } of entry.events)
      for (const nodeId of ownersIn(changes)) changed.set(nodeId, entry.revision);
  }
  const owners = Array.from(changed, ([nodeId, at]) => ({ nodeId, revision: at }));
  return ok({ revision, owners: owners.length > NAMED_NODES_MAX ? undefined : owners });
}

type Listener = (group: GroupId, revision: Revision) => void;

export class Bells {
  readonly #host: ClusterGroups;
  readonly #drain: AbortSignal;
  readonly #listeners = new Map<string, Set<Listener>>();
  readonly #followed = new Set<GroupId>();

  constructor(host: ClusterGroups, drain: AbortSignal) {
    this.#host = host;
    this.#drain = drain;
  }

  /** Returns a function that stops the listener. */
  listen(nodeId: string, listener: Listener): () => void {
    const listeners = this.#listeners.get(nodeId) ?? new Set();
    this.#listeners.set(nodeId, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(nodeId);
    };
  }

  /** Follows the shard for as long as any stream listens. */
  follow(group: GroupId): void {
    if (!this.#followed.has(group)) void this.#run(group);
  }

  async #run(group: GroupId): Promise<void> {
    const host = this.#host;
    this.#followed.add(group);
    let after = 0 as Revision;
    while (this.#listeners.size > 0 && !this.#drain.aborted) {
      const changed = await (isElsewhere(host, group)
        ? callPeer(host, { group, method: CHANGED_OWNERS, request: after }, POLL)
        : changedOwners(host, after, POLL, group));
      if (!changed.ok) {
        await pause(host, RETRY_MS);
        continue;
      }
      const { owners, revision } = changed.value;
      after = revision;
      const all = owners ?? Array.from(this.#listeners.keys(), (nodeId) => ({ nodeId, revision }));
      for (const one of all)
        for (const listener of this.#listeners.get(one.nodeId) ?? []) listener(group, one.revision);
    }
    this.#followed.delete(group);
  }
}
