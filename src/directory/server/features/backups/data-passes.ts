/**
 * Passes for exports and imports of data (decision 0070). Only the servers can judge every kind of
 * credential, and a node must never see one that it could use itself. So an admin is given a secret
 * that is good for one keyspace at one node, and that node asks here what it allows.
 */

import { randomBytes } from "node:crypto";
import { failed, ok } from "../../../../common/base/result.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { addressOf, readShard } from "../moves/reading.ts";
import type { Handler } from "../serving.ts";

/** For so long a revoked admin can go on. */
const VALID_MS = 60_000;
const PASSES_MAX = 10_000;

export const issueDataPass: Handler<"issueDataPass"> = async (groups, request, context) => {
  const { group, keyspace, nodeId } = request;
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  if (usesOwnTool(read.value.shard, nodeId)) {
    const message =
      `storage node ${nodeId} is on Heartbeat, so Cadastre cannot read or write its data; ` +
      "export and import with its store's own tools";
    return failed(refusal("INVALID", message, { metadata: { node_id: nodeId } }));
  }
  const { keyspaceIds, keyspaces } = groups.rootState;
  if (keyspaces.get(keyspaceIds.get(keyspace) ?? 0)?.hasState && request.knowsState !== true) {
    const message =
      `keyspace ${keyspace} has state, which this program would not record in an export or ` +
      "check in an import; use the CLI of the cluster's release";
    return failed(refusal("INVALID", message, { metadata: { keyspace }, field: "knows_state" }));
  }
  const { clock, dataPasses } = groups;
  const nowMs = clock.nowMs();
  for (const [oldest, { untilMs }] of dataPasses) {
    if (untilMs > nowMs && dataPasses.size < PASSES_MAX) break;
    dataPasses.delete(oldest);
  }
  const pass = `${group}.${randomBytes(24).toString("hex")}`;
  dataPasses.set(pass, { ...request, untilMs: nowMs + VALID_MS });
  const address = addressOf(read.value.shard, nodeId)?.address ?? "";
  return ok({ header: headerOf(groups, group), pass, address, validMs: VALID_MS });
};

export const checkDataPass: Handler<"checkDataPass"> = async (groups, request, context) => {
  const { group, nodeId, pass } = request;
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const known = groups.dataPasses.get(pass);
  const validMs = Math.floor((known?.untilMs ?? 0) - groups.clock.nowMs());
  if (known?.nodeId !== nodeId || validMs <= 0) {
    const message = `the pass has expired, or is not for node ${nodeId}; ask for a new one`;
    return failed(refusal("NOT_FOUND", message, { metadata: { node_id: nodeId } }));
  }
  const { keyspace, mayImport } = known;
  return ok({ header: headerOf(groups, group), keyspace, mayImport, validMs });
};
