/**
 * The server's part in noticing lost state (law 49): it puts a node's epochs before the shard,
 * passes witnesses on to the other shards, and shows them to the operator.
 */

import { generationOf, type Revision } from "../../../../common/base/brands.ts";
import { list, struct } from "../../../../common/base/codec.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { ok } from "../../../../common/base/result.ts";
import { commandLine } from "../../../../common/base/text/command-line.ts";
import { isTrialCluster } from "../../../../common/base/trial-cluster.ts";
import { named } from "../../../../common/base/text/named.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { gateOf } from "../../../machine/shard/restore/gate.ts";
import { newWitnesses } from "../../../machine/shard/restore/lost-state.ts";
import {
  showsDeletion,
  witnessCodec,
  Witnesses,
  witnessesOf,
} from "../../../machine/shard/restore/witnesses.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { Finding } from "../../../health/problems.ts";
import { queryShards, tellEveryShard } from "../../calls/every-shard.ts";
import { ask } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { queryShard, shardQuery } from "../../calls/shard-queries.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import { type Duty, shardLeader, STEP_TIMEOUT_MS } from "../../groups/duty-runner.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { deletedKeyspaceFindings } from "./deleted-keyspaces.ts";

const PASS_ON_MS = 2_000;

const WITNESSES = shardQuery("Witnesses", struct({}), list(witnessCodec), ({ shard }) =>
  witnessesOf(shard).records.toValues(),
);

/**
 * Has the shard judge the epochs that a node has seen, before its session can bring it any range.
 * The node need not be registered, because the cluster may have lost that too.
 */
export async function hearEpochs(
  groups: Serving,
  { group, owner: { nodeId }, seen }: api.OpenSessionRequest,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  if (seen === undefined) return undefined;
  const unread = groups.rootState.lineage ? undefined : await readBarrier(groups.root, context);
  if (unread !== undefined) return unread;
  const { cluster, lineage } = groups.rootState;
  const isOurs = seen.lineage === lineage && seen.clusterId === cluster?.clusterId;
  const shard = groups.shards.get(group);
  if (!isOurs || isTrialCluster(seen.clusterId) || shard === undefined) return undefined;
  const allowed = context.caller?.identity.keyspaces;
  const epochs = seen.epochs.filter(({ keyspace }) => allowed?.includes(keyspace) ?? true);
  const command = { kind: "showEpochs", nodeId, epochs } as const;
  // An old state of the shard may still wait for a restore, and would find nothing.
  const lagging = shard.state.generation > 0 ? await readBarrier(shard.access, context) : undefined;
  if (lagging !== undefined) return lagging;
  if (newWitnesses(shard.state, command).length === 0) return undefined;
  const judged = await ask(groups, group, "done", { command }, context);
  return judged.ok ? undefined : judged.error;
}

/** A second witness stops the keyspaces of every shard, also of one that was down or is new. */
export function witnessRelay(groups: Serving): Duty<ShardGroup> {
  const led = shardLeader(groups);
  const step = { timeoutMs: STEP_TIMEOUT_MS };
  const passOn = async ({ state }: ShardGroup, group: ShardState["group"]): Promise<void> => {
    const known = await queryShard(groups, { group, query: WITNESSES, question: {} }, step);
    if (!known.ok) return;
    const theirs = new Witnesses();
    for (const witness of known.value) theirs.add(witness);
    const news = witnessesOf(state)
      .records.toValues()
      .filter((one) => theirs.isNews(one));
    if (news.length === 0) return;
    const command = { kind: "noteWitnesses", witnesses: news.slice(0, ITEMS_MAX) } as const;
    await ask(groups, group, "done", { command }, step);
  };
  return {
    where: () => led().filter(({ state }) => witnessesOf(state).nodeIds.length > 0),
    everyMs: PASS_ON_MS,
    wakesOn: ({ state }) => witnessesOf(state).nodeIds,
    next: (shard) => {
      const others = groups.rootState.cluster?.shardGroups.filter(
        (one) => one !== shard.state.group,
      );
      return Promise.all((others ?? []).map((group) => passOn(shard, group)));
    },
  };
}

/** The nodes that some shard has as witnesses, in ascending order. */
export async function witnessIds(
  groups: Serving,
  { withOverruled }: { readonly withOverruled: boolean },
  context: CallContext,
): Answered<readonly string[]> {
  const parts = await queryShards(groups, WITNESSES, {}, context);
  if (!parts.ok) return parts;
  const all = parts.value.flat().filter(({ isOverruled }) => withOverruled || !isOverruled);
  return ok([...new Set(all.map(({ nodeId }) => nodeId))].toSorted(compareStrings));
}

export async function overrule(
  groups: Serving,
  nodeIds: readonly string[],
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const known = await witnessIds(groups, { withOverruled: true }, context);
  if (!known.ok) return known.error;
  const unknown = nodeIds.find((nodeId) => !known.value.includes(nodeId));
  if (unknown !== undefined) {
    const message = `storage node ${unknown} is no witness of lost state; see \`cadastre status\``;
    return refusal("NOT_FOUND", message, { field: "overruled_node_ids" });
  }
  const untold = await tellEveryShard(groups, { kind: "overrule", nodeIds }, context);
  if (untold === undefined) groups.logger.warn("witnessesOverruled", { nodeIds });
  if (untold?.isPartial !== true) return untold?.error;
  return refusal("UNCERTAIN", "some shards have not answered; repeat the request");
}

export function witnessFindings(shard: ShardState): Finding[] {
  return [...lostStateFindings(shard), ...deletedKeyspaceFindings(shard)];
}

function lostStateFindings(shard: ShardState): Finding[] {
  const witnesses = witnessesOf(shard);
  const standing = witnesses.standing().filter((one) => !showsDeletion(one, shard.generation));
  const nodeIds = [...new Set(standing.map(({ nodeId }) => nodeId))];
  const [first] = standing;
  if (first === undefined) return [];
  const { epoch, keyspace, mapEpoch, nodeId } = first;
  const known = mapEpoch === 0 ? "none" : `only ${mapEpoch}`;
  const rest = nodeIds.filter((one) => one !== nodeId);
  const others = rest.length > 0 ? ` (further witnesses: ${named(rest)})` : "";
  const scope = witnesses.stopsAllData
    ? "every keyspace with data"
    : named([...new Set(standing.map((one) => one.keyspace))]);
  const overruling = commandLine("backup resume", [], { overrule: nodeId });
  const stopped = `${others}, so grants, moves and deletions have stopped in ${scope}`;
  const isOld = generationOf(epoch as number as Revision) < shard.generation;
  if (isOld && gateOf(shard).point?.fromRevision !== 0) {
    const cause = `node ${nodeId} came late with newer data of ${keyspace} than the restore chose`;
    const remedy =
      `save the writes that only ${nodeId} has with its store's own tools, and then run ` +
      `\`${overruling}\`, after which its copy may be replaced`;
    return [{ kind: "stateLost", subject: "servers", cause: cause + stopped, remedy }];
  }
  if (isOld) {
    const cause = `node ${nodeId} has newer data of ${keyspace} than the rebuild has chosen`;
    const rebuild = commandLine("cluster rebuild", [], { generation: `${shard.generation + 1}` });
    const remedy =
      `to serve that data, stop the nodes that the rebuild has used, and run \`${rebuild}\` for ` +
      `the others; to keep the chosen copies, run \`${overruling}\``;
    return [{ kind: "stateLost", subject: "servers", cause: cause + stopped, remedy }];
  }
  const cause =
    `node ${nodeId} has stored epoch ${epoch} for a key of ${keyspace}, where the map has ` +
    `${known}${stopped}`;
  const ownFault =
    rest.length > 0 ? "" : `; only if the node's own directory is at fault, run \`${overruling}\``;
  const remedy =
    "run `cadastre backup save FILE`, stop the servers, and restore that backup into empty " +
    `directories with --generation ${shard.generation + 1}, which finds the newest data on ` +
    `the nodes${ownFault}`;
  return [{ kind: "stateLost", subject: "servers", cause, remedy }];
}
