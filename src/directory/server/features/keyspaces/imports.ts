/**
 * Replacing a keyspace's whole map: by a list of split keys, or by an import in parts.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { ShardResult } from "../../../machine/shard/answers.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { hasReplicas } from "../../../../common/wire/rpcs/imports.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { findPart } from "../../calls/find-keyspace.ts";
import { type ShardAnswered, ask } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { mayPartKey, refuseLongBoundary } from "./key-state.ts";

export const defineRanges: Handler<"defineRanges"> = async (groups, request, context) => {
  const { keyspace, requestId, splitKeys } = request;
  const call = { keyspace, requestId, kind: "rangesDefined" } as const;
  const answered = await askKeyspace(groups, call, context, (keyspaceId) => ({
    kind: "defineRanges",
    keyspaceId,
    splitKeys,
  }));
  if (!answered.ok) return answered;
  const { header, replayed, result } = answered.value;
  return ok({ header, rangeCount: result.rangeCount, replayed });
};

export const stageImport: Handler<"stageImport"> = async (groups, request, context) => {
  const { keyspace, importId, part, rows } = request;
  const call = { keyspace, kind: "importStaged" } as const;
  const answered = await askKeyspace(groups, call, context, (keyspaceId) => ({
    kind: "stageImport",
    importId,
    keyspaceId,
    part,
    rows,
    replicas: hasReplicas(rows) ? rows.map((row) => row.intendedReplicas ?? []) : undefined,
  }));
  if (!answered.ok) return answered;
  const { stagedRows, expiresInMs } = answered.value.result;
  return ok({ header: answered.value.header, stagedRows, expiresInMs });
};

export const commitImport: Handler<"commitImport"> = async (groups, request, context) => {
  const { keyspace, importId, rowCount } = request;
  const call = { keyspace, kind: "importCommitted" } as const;
  const answered = await askKeyspace(groups, call, context, (keyspaceId) => ({
    kind: "commitImport",
    importId,
    keyspaceId,
    rowCount,
  }));
  if (!answered.ok) return answered;
  const { rangeCount, grantedCount } = answered.value.result;
  return ok({ header: answered.value.header, rangeCount, grantedCount });
};

export const abortImport: Handler<"abortImport"> = async (groups, request, context) => {
  const { keyspace, importId } = request;
  const call = { keyspace, kind: "done" } as const;
  const answered = await askKeyspace(groups, call, context, (keyspaceId) => ({
    kind: "abortImport",
    importId,
    keyspaceId,
  }));
  return answered.ok ? ok({ header: answered.value.header }) : answered;
};

/** Asks the shard of a keyspace, which the command names by its id. */
async function askKeyspace<K extends ShardResult["kind"]>(
  groups: Serving,
  call: { readonly keyspace: string; readonly kind: K; readonly requestId?: api.RequestId },
  context: CallContext,
  commandFor: (keyspaceId: number) => ShardCommand,
): Promise<Result<ShardAnswered<K>, api.Refusal>> {
  const place = await findPart(groups, call, context);
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const command = commandFor(keyspaceId);
  const hasState = groups.rootState.keyspaces.get(keyspaceId)?.hasState === true;
  const unfit = hasState ? refuseForState(call.keyspace, command) : undefined;
  if (unfit !== undefined) return failed(unfit);
  const { kind, requestId } = call;
  const request = requestId === undefined ? { command } : { requestId, command };
  return ask(groups, shard.access.group, kind, request, context);
}

/** An imported map names owners of data that another system has stored, which is no state. */
function refuseForState(keyspace: string, command: ShardCommand): api.Refusal | undefined {
  if (command.kind === "defineRanges" && command.splitKeys.some(mayPartKey))
    return refuseLongBoundary("split_keys");
  if (command.kind !== "stageImport") return undefined;
  const message = `keyspace ${keyspace} has state, so it takes no imported map; use another one`;
  return refusal("INVALID", message, { metadata: { keyspace }, field: "keyspace" });
}

export const SHARD_ERRORS: Phrases<
  "invalidSplitKeys" | "alreadyGranted" | "importIncomplete" | "importOutOfOrder" | "importInvalid"
> = {
  invalidSplitKeys: {
    reason: "INVALID",
    text: () => "split keys must ascend, without repeats and without the empty key",
    field: "split_keys",
    position: "inField",
  },
  alreadyGranted: {
    reason: "ALREADY_GRANTED",
    text: () =>
      "ranges of this keyspace have been granted before, so its map can no longer be replaced",
  },
  importIncomplete: {
    reason: "IMPORT_INCOMPLETE",
    text: (id) => `import ${id} is not staged as the commit says; stage it again`,
  },
  importOutOfOrder: {
    reason: "IMPORT_INCOMPLETE",
    text: (id) => `parts of import ${id} must be staged in order; continue after the last one`,
    field: "part",
    position: "unrelated",
  },
  importInvalid: {
    reason: "INVALID",
    text: (id) =>
      `import ${id}: rows must ascend from the empty key, within the bounds of staged imports`,
    field: "rows",
    position: "inField",
  },
};
