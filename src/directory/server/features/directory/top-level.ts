/**
 * The root's map from a keyspace's spans to shards. It is a hint that can be behind a split.
 */

import type { KeyspaceRecord as RootKeyspace } from "../../../machine/root/types.ts";
import type { CallContext, DirectoryService } from "../../../../common/wire/api-services.ts";
import type { KeyspaceRecord } from "../../../../common/wire/api.ts";
import type { ShardChoice } from "../../../../common/wire/rpcs/reads.ts";
import type { CallHost } from "../../calls/call-host.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import { toSpanInShard } from "./held-span.ts";

/** Asked again after a wait, because it may then know more. */
export type TopLevel = () => Pick<KeyspaceRecord, "hashFunction" | "spans"> | undefined;

/** What this server's replica of the root says of a keyspace. */
export function topLevelOf(groups: ClusterGroups, name: string): TopLevel {
  return () => {
    const { keyspaceIds, keyspaces } = groups.rootState;
    const keyspace = keyspaces.get(keyspaceIds.get(name) ?? 0);
    return (
      keyspace && { hashFunction: keyspace.settings.hashFunction, spans: splitSpans(keyspace) }
    );
  };
}

/** undefined: it lies in one shard. */
export function splitSpans({ spans }: RootKeyspace): KeyspaceRecord["spans"] {
  return spans.length > 1 ? spans.map(toSpanInShard) : undefined;
}

/** Builds the handler of a read by key. Parts for other shards pass the pipeline, to be routed. */
export function spanning<
  Host extends CallHost,
  Request extends ShardChoice & { readonly keyspace: string },
  Answer,
>(
  name: keyof DirectoryService,
  across: (top: TopLevel, request: Request, ask: (part: Request) => Answer) => Answer,
  inShard: (groups: Host, request: Request, context: CallContext) => Answer,
): typeof inShard {
  return (groups, request, context) =>
    across(topLevelOf(groups, request.keyspace), request, (part) =>
      part.group === request.group
        ? inShard(groups, part, context)
        : (groups.services().directory[name](part as never, context as never) as Answer),
    );
}
