// Servers come and go: the steps of add, promote, remove and replace, in the order in which each
// leaves a cluster that works. A server is known to the root before a group learns of it, and
// leaves every group before it leaves the root.
import { FIRST_SHARD, type GroupId, type ServerId } from "../../../common/base/brands.ts";
import type { Abstention, ClusterStatus, Membership } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { isSameCluster } from "../../../common/wire/rpcs/common.ts";
import type { JsonValue } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { groupText } from "../../../directory/health/cluster-health.ts";
import { type GroupView, isIn, membershipText } from "./cluster-view.ts";
import { noSuchGroup } from "./move-leader.ts";
import type { GroupWish, OperatedCluster } from "./operated-cluster.ts";

export interface GroupChange {
  readonly group: GroupId;
  readonly membership: Membership;
  /** It was so already. */
  readonly isUnchanged: boolean;
}

export interface ClusterChange {
  readonly verb: "added" | "promoted" | "removed" | "replaced";
  readonly serverId: ServerId;
  readonly dryRun: boolean;
  /** The change was one of this group alone. */
  readonly onlyGroup: GroupId | undefined;
  readonly groups: readonly GroupChange[];
}

export interface ChangeOptions {
  readonly dryRun: boolean;
  /** Only this one; undefined: every group, and the cluster itself. */
  readonly onlyGroup: GroupId | undefined;
  /** Told as each step is done, for people. */
  readonly onStep: (text: string) => void;
}

/** A new server, by the address for clients, becomes a learner, or a voter, of all groups. */
export async function addServer(
  cluster: OperatedCluster,
  address: string,
  { asVoter, ...options }: ChangeOptions & { readonly asVoter: boolean },
): Promise<ClusterChange> {
  const serverId = await introduce(cluster, address, options);
  let groups = await inEveryGroup(cluster, { add: [serverId] }, options);
  if (asVoter) groups = await takeOver(cluster, groups, { promote: [serverId] }, options);
  return changeOf("added", serverId, groups, options);
}

/** A learner becomes a voter of every group; refused while it lags. */
export async function promoteServer(
  cluster: OperatedCluster,
  serverId: ServerId,
  options: ChangeOptions,
): Promise<ClusterChange> {
  const { serverIds } = await cluster.look();
  if (!serverIds.includes(serverId)) throw stranger(serverId, serverIds);
  const groups = await inEveryGroup(cluster, { promote: [serverId] }, options);
  return changeOf("promoted", serverId, groups, options);
}

/** For good: leadership moves away first where it leads. */
export async function removeServer(
  cluster: OperatedCluster,
  serverId: ServerId,
  options: ChangeOptions,
): Promise<ClusterChange> {
  await checkLeaver(cluster, serverId, options);
  const wish = { remove: [serverId] };
  // All groups or none: what one of them refuses is not begun in another.
  let groups = await inEveryGroup(cluster, wish, { ...options, dryRun: true });
  if (!options.dryRun) groups = await inEveryGroup(cluster, wish, options);
  await dismiss(cluster, serverId, options);
  return changeOf("removed", serverId, groups, options);
}

/** The new one is brought up beside the old one, and takes its place in one step (law 30). */
export async function replaceServer(
  cluster: OperatedCluster,
  oldServerId: ServerId,
  address: string,
  options: ChangeOptions,
): Promise<ClusterChange> {
  await checkLeaver(cluster, oldServerId, options);
  const serverId = await introduce(cluster, address, options, oldServerId);
  let groups = await inEveryGroup(cluster, { add: [serverId] }, options);
  const wish = { promote: [serverId], remove: [oldServerId] };
  groups = await takeOver(cluster, groups, wish, options);
  await dismiss(cluster, oldServerId, options);
  return changeOf("replaced", oldServerId, groups, options);
}

function changeOf(
  verb: ClusterChange["verb"],
  serverId: ServerId,
  groups: readonly GroupChange[],
  { dryRun, onlyGroup }: ChangeOptions,
): ClusterChange {
  return { verb, serverId, dryRun, onlyGroup, groups };
}

export function changeText({ verb, serverId, dryRun, onlyGroup, groups }: ClusterChange): string {
  const where = onlyGroup === undefined ? "" : ` in group ${groupText(onlyGroup)} only`;
  const head = dryRun ? `would be ${verb}${where}:` : `is ${verb}${where}.`;
  return [`Server ${serverId} ${head}`, ...groups.map(groupLine)].join("\n");
}

export function changeJson({ verb, serverId, dryRun, groups }: ClusterChange): JsonValue {
  return {
    serverId,
    change: verb,
    dryRun,
    groups: groups.map(({ group, membership, isUnchanged }) => ({
      group,
      unchanged: isUnchanged,
      voterServerIds: [...membership.voterServerIds],
      learnerServerIds: [...membership.learnerServerIds],
      changeCount: String(membership.changeCount),
    })),
  };
}

function groupLine({ group, membership, isUnchanged }: GroupChange): string {
  return `  ${membershipText(group, membership)}${isUnchanged ? " (already done)" : ""}`;
}

/**
 * Whoever is to go is part of the cluster, or was: a command that was interrupted is run again.
 * Asked before anything is begun for it.
 */
async function checkLeaver(
  cluster: OperatedCluster,
  serverId: ServerId,
  { dryRun }: ChangeOptions,
): Promise<void> {
  const { serverIds } = await cluster.look();
  if (serverIds.includes(serverId)) return;
  if (dryRun) throw stranger(serverId, serverIds);
  await forget(cluster, serverId);
}

/** The root names the server with its store: from then on others heed it. */
async function introduce(
  cluster: OperatedCluster,
  address: string,
  { dryRun, onStep }: ChangeOptions,
  oldServerId?: ServerId,
): Promise<ServerId> {
  const status = await cluster.statusOf(address);
  const { serverId } = status.header;
  const ours = await cluster.look();
  const { reason } = status.abstention ?? {};
  // Another one was told of a first configuration: it would count a quorum by that.
  const isFounding = reason === "notAdmitted";
  // Its id may be that of one of ours, which would then be looked for over there.
  if (!isFounding && !isSameCluster(status.header, ours))
    throw ofAnotherCluster(address, status, ours.clusterId);
  if (serverId === oldServerId) throw replacesItself(serverId);
  if (isFounding && ours.serverIds.includes(serverId)) throw lostItsData(serverId);
  if (isFounding) throw notJoining(serverId, ours.clusterId);
  const isNew = reason === "notAdded";
  if (status.abstention !== undefined && !isNew) throw takesNoPart(serverId, status.abstention);
  const own = ownAddresses(status);
  if (oldServerId !== undefined) checkReplacement(ours.groups, oldServerId, serverId);
  if (dryRun) return serverId;
  const request = { serverId, ...own, storeUuid: isNew ? status.storeUuid : "" };
  await cluster.toRoot(({ services }, timeoutMs) =>
    services.cluster.putServer(request, { timeoutMs }),
  );
  onStep(`server ${serverId} is known to the cluster`);
  return serverId;
}

/**
 * A voter's address in place of the new server's would only remove the old server. With an even
 * number of voters that costs no fault tolerance, and completes an earlier `add --voter`.
 */
function checkReplacement(groups: readonly GroupView[], oldId: ServerId, newId: ServerId): void {
  const onlyShrinks = ({ isPlaced, membership: { voterServerIds: voters } }: GroupView): boolean =>
    isPlaced || (voters.includes(oldId) && voters.includes(newId) && voters.length % 2 === 1);
  if (!groups.every(onlyShrinks)) return;
  throw new CliError({
    message: `server ${newId} is a voter already, so it cannot take the place of server ${oldId}`,
    remedy: `give a new server's address, or shrink with \`cadastre cluster remove ${oldId}\``,
    exit: EXIT.conflict,
  });
}

function stranger(serverId: ServerId, known: readonly ServerId[]): CliError {
  return new CliError({
    message:
      `server ${serverId} is not a member of the cluster; ` +
      `the members are: ${known.join(", ")}`,
    remedy: "choose one of them, or add it first",
    exit: EXIT.notFound,
  });
}

function ofAnotherCluster(
  address: string,
  { abstention, header, clusterName }: ClusterStatus,
  clusterId: string,
): CliError {
  return new CliError({
    message:
      `the server at ${address} belongs to another cluster, ` +
      `${clusterName} (${header.clusterId})`,
    remedy:
      abstention?.reason === "notAdded"
        ? `restart it with cluster.id: "${clusterId}"`
        : `check the address, or start a server on a new directory with ${joinSettings(clusterId)}`,
    exit: EXIT.conflict,
  });
}

function replacesItself(serverId: ServerId): CliError {
  return new CliError({
    message: `server ${serverId} cannot replace itself`,
    remedy:
      "check the address; a new server needs the highest id so far and an empty data directory",
    exit: EXIT.usage,
  });
}

function takesNoPart(serverId: ServerId, { reason, details }: Abstention): CliError {
  return new CliError({
    message: `server ${serverId} cannot join (${reason}: ${details})`,
    remedy:
      "check the address, or add a new server with a higher id than any other and an empty " +
      "data directory",
    exit: EXIT.conflict,
  });
}

function lostItsData(serverId: ServerId): CliError {
  return new CliError({
    message: `server ${serverId} is a member already, with another data directory`,
    remedy: "mount its volume; a new server needs a higher id than any other, and cluster.join",
    exit: EXIT.conflict,
  });
}

function joinSettings(clusterId: string): string {
  return `cluster.join: true and cluster.id: "${clusterId}"`;
}

function notJoining(serverId: ServerId, clusterId: string): CliError {
  return new CliError({
    message: `server ${serverId} was not started with cluster.join`,
    remedy: `restart it with ${joinSettings(clusterId)}, and then add it`,
    exit: EXIT.conflict,
  });
}

function ownAddresses({ header, servers }: ClusterStatus) {
  const own = servers.find(({ serverId }) => serverId === header.serverId);
  if (own === undefined) {
    throw new CliError({
      message: `server ${header.serverId} does not advertise its addresses`,
      remedy: "list it in its own cluster.servers and start it again",
      exit: EXIT.conflict,
    });
  }
  const { grpcAddress, peerAddress, httpAddress } = own;
  return { grpcAddress, peerAddress, httpAddress };
}

async function inEveryGroup(
  cluster: OperatedCluster,
  wish: GroupWish,
  { dryRun, onlyGroup, onStep }: ChangeOptions,
): Promise<readonly GroupChange[]> {
  const views = await cluster.groups();
  const chosen = views.filter(({ group }) => onlyGroup === undefined || group === onlyGroup);
  if (onlyGroup !== undefined && chosen.length === 0) throw noSuchGroup(onlyGroup, views);
  if (onlyGroup !== undefined && chosen[0]?.isPlaced) {
    const message = `shard ${onlyGroup} is placed on chosen servers`;
    throw new CliError({ message, remedy: "use `cadastre shard move`", exit: EXIT.conflict });
  }
  const changes: GroupChange[] = [];
  for await (const view of onlyGroup === undefined ? everyGroup(cluster) : chosen) {
    const { group, isPlaced, membership } = view;
    // A placed shard follows the root's voters by itself. Only a removal waits for that.
    if (isPlaced && wish.remove === undefined) continue;
    const answered = await (onlyGroup === undefined
      ? changeGroup(cluster, view, wish, dryRun)
      : cluster.change(group, wish, dryRun));
    const changed = answered ?? (dryRun ? undefined : await changedSince(cluster, view));
    changes.push({
      group,
      membership: changed ?? membership,
      isUnchanged: changed === undefined,
    });
    if (changed !== undefined && !dryRun) onStep(membershipText(group, changed));
  }
  return changes;
}

/** A placed shard changes its members by itself, and the answer to any change may be lost. */
async function changedSince(
  cluster: OperatedCluster,
  before: GroupView,
): Promise<Membership | undefined> {
  const now = (await cluster.groups()).find(({ group }) => group === before.group)?.membership;
  return now?.changeCount === before.membership.changeCount ? undefined : now;
}

/** Ascending, with the shards that splits create meanwhile. */
async function* everyGroup(cluster: OperatedCluster): AsyncIterable<GroupView> {
  let views = await cluster.groups();
  while (views.length > 0) {
    yield* views;
    const last = Math.max(...views.map(({ group }) => group));
    views = (await cluster.groups()).filter(({ group }) => group > last);
  }
}

/** A split's new shard starts without its parent's learners, so a promotion adds them first. */
async function changeGroup(
  cluster: OperatedCluster,
  view: GroupView,
  wish: GroupWish,
  dryRun: boolean,
): Promise<Membership | undefined> {
  const { group } = view;
  const { promote = [] } = wish;
  const add = group > FIRST_SHARD ? promote.filter((id) => !isIn(view, id)) : [];
  const added = add.length > 0 ? await cluster.change(group, { add }, dryRun) : undefined;
  if (added === undefined) return await cluster.change(group, wish, dryRun);
  if (dryRun) return foreseen(added, { ...wish, promote }).membership;
  return await cluster.change(group, { ...wish, isPatient: true }, false);
}

/** The last step of a newcomer, which is waited for. Nobody can try it before it learns. */
async function takeOver(
  cluster: OperatedCluster,
  learning: readonly GroupChange[],
  wish: Required<Pick<GroupWish, "promote">> & GroupWish,
  options: ChangeOptions,
): Promise<readonly GroupChange[]> {
  if (!options.dryRun) return await inEveryGroup(cluster, { ...wish, isPatient: true }, options);
  return learning.map((change) => ({ ...change, ...foreseen(change.membership, wish) }));
}

function foreseen(
  before: Membership,
  { promote, remove = [] }: Required<Pick<GroupWish, "promote">> & GroupWish,
): Partial<GroupChange> {
  const { voterServerIds: voters, learnerServerIds: learners, changeCount } = before;
  const staying = voters.filter((id) => !remove.includes(id));
  const coming = promote.filter((id) => !voters.includes(id));
  if (coming.length === 0 && staying.length === voters.length) return {};
  const membership = {
    voterServerIds: [...staying, ...coming].toSorted((a, b) => a - b),
    outgoingServerIds: [],
    learnerServerIds: learners.filter((id) => !promote.includes(id) && !remove.includes(id)),
    // Voters change in two steps.
    changeCount: changeCount + 2,
  };
  return { membership, isUnchanged: false };
}

async function dismiss(
  cluster: OperatedCluster,
  serverId: ServerId,
  { dryRun, onlyGroup, onStep }: ChangeOptions,
): Promise<void> {
  if (dryRun || onlyGroup !== undefined) return;
  const { serverIds } = await cluster.look();
  if (!serverIds.includes(serverId)) return;
  await forget(cluster, serverId);
  onStep(`server ${serverId} is no longer a member of the cluster`);
}

/** Changes nothing for one that has gone; refused for one that never was. */
async function forget(cluster: OperatedCluster, serverId: ServerId): Promise<void> {
  await cluster.toRoot(({ services }, timeoutMs) =>
    services.cluster.removeServer({ serverId }, { timeoutMs }),
  );
}
