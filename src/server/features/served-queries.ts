/**
 * What a server answers about its shards for the servers that do not hold them.
 */

import { failed } from "../../base/result.ts";
import { RESTORE_WAITS } from "./backups/waits.ts";
import { SHARD_MEMBERS } from "./cluster/members.ts";
import { getStatus } from "./cluster/status.ts";
import { isElsewhere } from "../groups/cluster-groups.ts";
import type { Serving } from "./serving.ts";
import { OLD_NODES } from "./keyspaces/min-in-sync.ts";
import { STOP_OBSTACLES } from "./moves/checks.ts";
import { findingsQuery } from "./problems/shard-findings.ts";
import { DRAIN_COUNTS, LAST_NODE } from "./nodes/lifecycle.ts";
import { NODE_SESSIONS, NODES_PRESENT } from "./nodes/node-sessions.ts";
import { NODE_BINDING } from "./nodes/rebinding.ts";
import { KEYSPACE_PARTS, KEYSPACE_USE, NUMBERED_PARTS } from "./keyspaces/keyspace-parts.ts";
import { refuseElsewhere } from "../calls/open-shard.ts";
import type { HolderMethods } from "../peers/holder-calls.ts";
import { serveQuery } from "../calls/shard-queries.ts";
import { METHODS } from "../../wire/methods.ts";
import { MARK_VERDICTS } from "./backups/foreign-epochs.ts";

export function serveQueries(groups: Serving, methods: HolderMethods): void {
  serveQuery(groups, methods, KEYSPACE_PARTS);
  serveQuery(groups, methods, NUMBERED_PARTS);
  serveQuery(groups, methods, KEYSPACE_USE);
  serveQuery(groups, methods, OLD_NODES);
  serveQuery(groups, methods, NODE_SESSIONS);
  serveQuery(groups, methods, NODES_PRESENT);
  serveQuery(groups, methods, NODE_BINDING);
  serveQuery(groups, methods, LAST_NODE);
  serveQuery(groups, methods, DRAIN_COUNTS);
  serveQuery(groups, methods, STOP_OBSTACLES);
  serveQuery(groups, methods, findingsQuery(groups));
  serveQuery(groups, methods, RESTORE_WAITS);
  serveQuery(groups, methods, SHARD_MEMBERS);
  serveQuery(groups, methods, MARK_VERDICTS);
  methods.serve(METHODS.cluster.getStatus, async (request, context, group) =>
    isElsewhere(groups, group)
      ? failed(refuseElsewhere(groups, group))
      : await getStatus(groups, request, context),
  );
}
