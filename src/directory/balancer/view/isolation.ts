/**
 * Chooses the members on which suspect ranges are kept apart (law 44). A host gets no other ranges,
 * and gives up those that it has. The choice has no memory: it prefers the emptiest member, and a
 * member that is being emptied stays the emptiest.
 */

import { fitnessOf } from "./rules/ready-nodes.ts";
import { obstacleOf } from "./rules/eligibility.ts";
import type { ClusterView, Host, Isolation, KeyspaceView, NodeView } from "./cluster.ts";
import { type Suspects, BLAME_TUNING as TUNING } from "../observe/blame/suspects.ts";

/** One in so many members may be emptied for suspects, because the others take its load. */
const MEMBERS_PER_HOST = 3;

interface Member {
  readonly nodes: NodeView[];
  /** Its ranges that are not suspects, once the hand-overs that are under way have ended. */
  otherCount: number;
}

export function planIsolation(cluster: ClusterView, all: readonly Suspects[]): Isolation {
  const keyspaces = cluster.keyspaces.filter(({ hasLocalData }) => !hasLocalData);
  const members = membersOf(cluster, keyspaces, all);
  const chosen = new Map<Suspects, Member>();
  const taken = new Set<Member>();
  const due = all.filter(({ holders, parkedMs }) => parkedMs === 0 || holders.size > 0);
  // Suspects that have an owner go first, so that no others are sent to their host.
  for (const suspects of due.toSorted((a, b) => Math.sign(b.holders.size - a.holders.size))) {
    const own = keyspaces.filter(({ name }) => suspects.unowned.has(name));
    const able = own.length === 0 ? [] : ableMembers(members, own);
    const host = chooseHost(suspects, able, taken) ?? sharedHost(suspects, able, taken);
    if (host === undefined) continue;
    chosen.set(suspects, host);
    taken.add(host);
  }
  const hostOf = ({ nodes }: Member): Host => ({ nodes, isEmpty: !hasOthers(keyspaces, nodes) });
  return {
    nodeIds: new Set([...taken].flatMap(({ nodes }) => nodes.map(({ nodeId }) => nodeId))),
    hosts: new Map([...chosen].map(([suspects, member]) => [suspects, hostOf(member)])),
  };
}

function membersOf(
  { nodes }: ClusterView,
  keyspaces: readonly KeyspaceView[],
  all: readonly Suspects[],
): readonly Member[] {
  const [byName, byNode] = [new Map<string, Member>(), new Map<string, Member>()];
  for (const node of nodes.values()) {
    if (node.health !== "up") continue;
    const name = node.member === undefined ? node.nodeId : `/${node.member}`;
    const member = byName.get(name) ?? { nodes: [], otherCount: 0 };
    member.nodes.push(node);
    byName.set(name, member);
    byNode.set(node.nodeId, member);
  }
  const add = (counts: ReadonlyMap<string, number>, sign: number): void => {
    for (const [nodeId, count] of counts) {
      const member = byNode.get(nodeId);
      if (member !== undefined) member.otherCount = Math.max(0, member.otherCount + sign * count);
    }
  };
  for (const { counts } of keyspaces) add(counts, 1);
  for (const { holders } of all) add(holders, -1);
  return [...byName.values()];
}

/** A sick member would crash with any range, so it is used only if all are sick. */
function ableMembers(members: readonly Member[], keyspaces: readonly KeyspaceView[]): Member[] {
  const having = (isFit: (keyspace: KeyspaceView, node: NodeView) => boolean): Member[] =>
    members.filter(({ nodes }) =>
      keyspaces.every((keyspace) =>
        nodes.some((node) => obstacleOf(node, keyspace) === undefined && isFit(keyspace, node)),
      ),
    );
  const sound = having((keyspace, node) => fitnessOf(keyspace, node).state !== "sick");
  return sound.length > 0 ? sound : having(() => true);
}

function chooseHost(
  suspects: Suspects,
  able: readonly Member[],
  taken: ReadonlySet<Member>,
): Member | undefined {
  const { crashCount, hasWitness, holders, isAlone, victimIds } = suspects;
  const holds = ({ nodes }: Member): boolean => nodes.some(({ nodeId }) => holders.has(nodeId));
  const present = able.find((member) => taken.has(member) && holds(member));
  const free = able.filter((member) => !taken.has(member));
  // The last member is left to the other ranges.
  if (present !== undefined || free.length < 2) return present;
  const mayEmpty =
    crashCount >= TUNING.crashCount &&
    able.length - free.length < Math.max(1, Math.floor(able.length / MEMBERS_PER_HOST));
  // Ranges are not taken from the last established member, to be given to ones that may crash.
  const isLastEstablished = free.filter(isEstablished).length === 1;
  const candidates = (holders.size > 0 ? free.filter(holds) : free).filter(
    (one) => one.otherCount === 0 || (mayEmpty && !(isLastEstablished && isEstablished(one))),
  );
  // Only an established member can be a witness. One that has crashed before spares the others.
  const rank = (member: Member): number => {
    if (hasWitness && !isAlone) return 0;
    const isVictim = isAlone && member.nodes.some(({ nodeId }) => victimIds.includes(nodeId));
    return isEstablished(member) ? 1 + Number(isVictim) : 0;
  };
  return candidates.toSorted((a, b) => rank(b) - rank(a) || a.otherCount - b.otherCount)[0];
}

/**
 * Suspects that can wait no longer join others, so that the next crash spares the sound ranges.
 * That crash says less, so a host that has only just restarted is not shared.
 */
function sharedHost(
  { crashCount, half, holders, patienceMs }: Suspects,
  able: readonly Member[],
  taken: ReadonlySet<Member>,
): Member | undefined {
  if (patienceMs > 0 || holders.size > 0) return undefined;
  const isFit = ({ nodes, otherCount }: Member): boolean =>
    crashCount < TUNING.crashCount
      ? otherCount === 0
      : nodes.some(({ upMs }) => upMs >= TUNING.patienceMs * (1 + half));
  return able.find((member) => taken.has(member) && isFit(member));
}

function isEstablished({ nodes }: Member): boolean {
  return nodes.some((node) => node.isEstablished === true);
}

function hasOthers(keyspaces: readonly KeyspaceView[], nodes: readonly NodeView[]): boolean {
  for (const keyspace of keyspaces) {
    for (const { nodeId } of nodes) {
      for (const range of keyspace.rangesOf(nodeId)) if (range.suspects === undefined) return true;
    }
  }
  return false;
}
