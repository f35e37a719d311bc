/**
 * From a command to its group's answer, on whichever server: submitted, compared with what was
 * expected, and told only when this server knows every keyspace that it names.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { RootAnswer, RootRequest } from "../../machine/root/commands.ts";
import type { ShardResult } from "../../machine/shard/answers.ts";
import type { ShardCommand, ShardRequest } from "../../machine/shard/commands.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { provenCaller, recordedName } from "../../../common/tls/identity.ts";
import type * as api from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { headerOf, type ShardGroup, shardOf } from "../groups/cluster-groups.ts";
import type { CallHost } from "./call-host.ts";
import { shardHeader, toDescriptor } from "./records.ts";
import { refuseByRoot, refuseByShard, refuseSubmit } from "./refusals.ts";

/** A shard's answer of the kind that was expected. */
export type ShardAnswered<K extends ShardResult["kind"]> = {
  readonly shard: ShardGroup;
  readonly header: api.Header;
  readonly replayed: boolean;
  readonly result: Extract<ShardResult, { readonly kind: K }>;
};

/** Submits a command to a shard and expects one kind of result, or a refusal. */
export async function ask<K extends ShardResult["kind"]>(
  groups: CallHost,
  group: GroupId,
  kind: K,
  call: {
    readonly requestId?: api.RequestId | undefined;
    readonly command: ShardCommand;
    readonly reason?: string | undefined;
  },
  context: CallContext,
): Promise<Result<ShardAnswered<K>, api.Refusal>> {
  const found = shardOf(groups, group);
  if (!found.ok) return found;
  const shard = found.value;
  const { requestId, command, reason } = call;
  const identity = provenCaller(context.caller)?.identity;
  const actor = identity && `${identity.role}/${recordedName(identity)}`;
  const request: ShardRequest = { requestId, command, actor, reason };
  const outcome = await shard.access.submit(request, context.timeoutMs, context);
  if (outcome.kind === "failed") return failed(refuseSubmit(shard.access, outcome));
  const { replayed, revision, result } = outcome.answer;
  const isApplied = shard.state.revision >= revision;
  const behind = isApplied ? undefined : await catchUp(shard, rangesOf(result), revision, context);
  if (behind !== undefined) return failed(behind);
  if (result.kind === "refused") {
    const describe = (range: RangeRecord): api.Descriptor => toDescriptor(shard.state, range);
    return failed(refuseByShard(groups.errors, result, revision, describe));
  }
  if (!isKind(result, kind)) return failed(unexpected(result.kind));
  return ok({ shard, header: shardHeader(groups, shard, revision), replayed, result });
}

interface RootCall {
  readonly requestId?: api.RequestId | undefined;
  readonly command: RootRequest["command"];
}

/** Submits a command to the root. A rejection by the machine is an error. */
export async function askRoot(
  groups: CallHost,
  { command, requestId }: RootCall,
  context: CallContext,
): Promise<Result<RootAnswer & api.HeaderAnswer, api.Refusal>> {
  const outcome = await groups.root.submit({ requestId, command }, context.timeoutMs, context);
  if (outcome.kind === "failed") return failed(refuseSubmit(groups.root, outcome));
  const { result, revision } = outcome.answer;
  if (result.kind === "refused") return failed(refuseByRoot(groups.errors, result, revision));
  return ok({ ...outcome.answer, header: headerOf(groups, groups.root.group, revision) });
}

/** {@link askRoot} for a call whose answer is only a header. */
export async function changeRoot(
  groups: CallHost,
  call: RootCall,
  context: CallContext,
): Promise<Result<api.HeaderAnswer, api.Refusal>> {
  const answered = await askRoot(groups, call, context);
  return answered.ok ? ok({ header: answered.value.header }) : answered;
}

/**
 * An answer may name ranges of a keyspace that this server, unlike the leader, has not applied yet.
 * Answers the refusal if it does not get there in time.
 */
export async function catchUp(
  shard: ShardGroup,
  ranges: readonly RangeRecord[],
  revision: Revision,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const { access, state } = shard;
  if (ranges.every(({ keyspaceId }) => state.keyspaces.has(keyspaceId))) return undefined;
  const permission = await access.read({ kind: "atLeast", revision }, context.timeoutMs);
  if (permission.kind === "ready") return undefined;
  const message = `this server has not applied revision ${revision} yet; repeat the same request`;
  const metadata = { group: String(access.group), revision: String(revision) };
  return refusal("UNCERTAIN", message, { metadata, retryAfterMs: 100 });
}

function rangesOf(result: ShardResult): readonly RangeRecord[] {
  if (result.kind === "grantsDone") return result.outcomes.map(({ range }) => range);
  if (result.kind === "packDone") return result.answers.flatMap((one) => rangesOf(one.result));
  if (result.kind === "boundsAnswered") return result.ranges;
  if (result.kind !== "refused" && result.kind !== "successorWithdrawn") return [];
  return result.range === undefined ? [] : [result.range];
}

function isKind<K extends ShardResult["kind"]>(
  result: ShardResult,
  kind: K,
): result is Extract<ShardResult, { readonly kind: K }> {
  return result.kind === kind;
}

export function unexpected(kind: string): api.Refusal {
  const message = `the group answered with "${kind}", which does not fit the request`;
  return refusal("INTERNAL", message, { metadata: { kind } });
}
