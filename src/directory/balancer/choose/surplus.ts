/**
 * Chooses the copies to remove after a keyspace's number of replicas was lowered. A keyspace is
 * searched a stretch at a time, and no more once it has none left and its copies stay as they are.
 */

import type { Revision } from "../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { machinesOf } from "../../machine/root/registry/machines.ts";
import { keyspaceProfile, replicaCount, type RootState } from "../../machine/root/state.ts";
import { isLost, isStalled } from "../../machine/shard/moves/in-sync.ts";
import { type DropCopies, isAtRest } from "../../machine/shard/moves/surplus.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { isSound, reaches, ruleAgainst } from "../view/rules/eligibility.ts";
import { mateCount } from "../view/rules/machines.ts";
import type { ClusterView } from "../view/cluster.ts";
import { TUNING } from "../tuning.ts";
import type { ViewSource } from "../view/read-cluster.ts";

const COPIES_PER_ENTRY = 250;
/**
 * A new owner may yet find that another copy is ahead of its own, and waits up to 30 s for the
 * answers (law 38). Its range keeps every copy until then.
 */
const OWNED_MS_MIN = 35_000;

interface Search {
  cursor: Bytes;
  /** The keyspace's counts when this pass began. undefined: the pass has met a surplus. */
  counts: string | undefined;
  isOver: boolean;
}

export class SurplusCopies {
  readonly #searches = new WeakMap<Keyspace, Search>();
  #resized: { root: RootState; revision: Revision; ids: readonly number[] } | undefined;

  /** The keyspaces whose number of replicas an update has changed. An idle round reads none. */
  resizedIds(root: RootState): readonly number[] {
    if (this.#resized?.root !== root || this.#resized.revision !== root.revision) {
      const resized = root.keyspaces.toValues().filter((one) => one.replicasRevision !== undefined);
      this.#resized = { root, revision: root.revision, ids: resized.map((one) => one.keyspaceId) };
    }
    return this.#resized.ids;
  }

  /** Each command removes at most one copy of a range. */
  next(source: ViewSource, cluster: ClusterView): DropCopies[] {
    return this.resizedIds(source.root).flatMap((keyspaceId) => {
      const keyspace = source.shard.keyspaces.get(keyspaceId);
      const copies = keyspace?.isClosed === false ? this.#search(source, cluster, keyspace) : [];
      return copies.length === 0 ? [] : [{ kind: "dropCopies", copies } as const];
    });
  }

  #search(source: ViewSource, cluster: ClusterView, keyspace: Keyspace): DropCopies["copies"] {
    const { ranges, terms } = keyspace;
    const wanted = replicaCount(source.root, terms.keyspaceId);
    const listed = [...(source.shard.moves.copies.get(terms.keyspaceId) ?? [])];
    const byNode = new Map(listed.map(([nodeId, { size }]) => [nodeId, size]));
    const counts = [wanted, ranges.size, ...byNode.values()].join();
    let search = this.#searches.get(keyspace);
    if (search?.isOver === true && search.counts === counts) return [];
    if (search?.isOver !== false) search = { cursor: EMPTY_BYTES, counts, isOver: false };
    this.#searches.set(keyspace, search);
    const copies: DropCopies["copies"][number][] = [];
    let looks = 0;
    for (const slot of ranges.valuesFrom(search.cursor)) {
      if (looks++ === TUNING.looksMax || copies.length === COPIES_PER_ENTRY) {
        search.cursor = slot.record.startKey;
        return copies;
      }
      if (slot.status.replicas.length <= wanted) continue;
      search.counts = undefined;
      const nodeId = leastUseful(source, cluster, { record: slot.record, keyspace, byNode });
      if (nodeId === undefined) continue;
      byNode.set(nodeId, (byNode.get(nodeId) ?? 0) - 1);
      const { descriptorRevision, epoch, rangeId } = slot.record;
      const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
      copies.push({ rangeId, ...expected, nodeId });
    }
    search.isOver = true;
    return copies;
  }
}

interface Choice {
  readonly record: RangeRecord;
  readonly keyspace: Keyspace;
  /** How many of the keyspace's copies each node has. */
  readonly byNode: ReadonlyMap<string, number>;
}

/** undefined: the range keeps its copies for now. */
function leastUseful(
  { logTimeMs, nowMs, observations, root, shard }: ViewSource,
  { nodes }: ClusterView,
  { byNode, keyspace: { terms }, record }: Choice,
): string | undefined {
  const owner = nodes.get(record.owner?.nodeId ?? "");
  if (owner === undefined || !isSound(owner) || !isAtRest(shard, record)) return undefined;
  // The owner keeps its copy, which must not become the sole one on a store that is not accepted.
  if (owner.hasNewStore === true && record.replicas.length === 2) return undefined;
  if (observations.ageMs(record.epoch as number as Revision, nowMs) < OWNED_MS_MIN)
    return undefined;
  const rules = { name: terms.name, policy: keyspaceProfile(root, terms.keyspaceId).policy };
  const zoneOf = (nodeId: string): string => shard.moves.movers.get(nodeId)?.zone ?? "";
  const ids = record.replicas.map(({ nodeId }) => nodeId);
  const flaws: readonly ((nodeId: string) => boolean)[] = [
    (id) => isLost(shard, record, id) || isStalled(shard, record, id, logTimeMs),
    (id) => {
      const node = nodes.get(id);
      return node === undefined || !isSound(node) || !reaches(owner, node);
    },
    (id) => {
      const node = nodes.get(id);
      return node !== undefined && ruleAgainst(node, rules) !== undefined;
    },
    (id) => zoneOf(id) !== "" && ids.some((other) => other !== id && zoneOf(other) === zoneOf(id)),
  ];
  const worst = flaws.reduce(
    (left, hasFlaw) => (left.some(hasFlaw) ? left.filter(hasFlaw) : left),
    ids.filter((id) => id !== owner.nodeId),
  );
  const placement = { machines: machinesOf(root) };
  const matesOf = (nodeId: string): number => mateCount(placement, { copyIds: ids }, nodeId);
  const countOf = (nodeId: string): number => byNode.get(nodeId) ?? 0;
  return worst.toSorted((a, b) => matesOf(b) - matesOf(a) || countOf(b) - countOf(a))[0];
}
