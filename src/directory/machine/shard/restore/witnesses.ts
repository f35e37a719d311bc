/**
 * Witnesses of lost state (law 49). The epochs of a key only rise, so a node that has learnt a
 * higher one from this cluster than the map has proves that the servers have gone back in time.
 * The old map may name copies that are stale, so the shard stops granting, moving and deleting.
 *
 * Shards pass their witnesses on to each other. A record with a higher epoch replaces one with a
 * lower, and an overruled one replaces its twin, so the order of arrival does not matter.
 */

import { type Epoch, generationOf, type Revision } from "../../../../common/base/brands.ts";
import { bool, type Codec, struct, text } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table, type TableState } from "../../common/snapshot/table.ts";
import { epochCodec, type KeyspaceTerms } from "../types.ts";
import { DURABILITY_VERSION, LINEAGE_VERSION } from "../../common/versions.ts";

export interface Witness {
  readonly nodeId: string;
  readonly keyspace: string;
  /** The epoch that the node has stored for a key. */
  readonly epoch: Epoch;
  /** The map's epoch for that key when the node reported; 0: none, or no such keyspace. */
  readonly mapEpoch: Epoch;
  readonly isOverruled: boolean;
}

export const witnessCodec: Codec<Witness> = struct<Witness>({
  nodeId: text,
  keyspace: text,
  epoch: epochCodec,
  mapEpoch: epochCodec,
  isOverruled: bool,
});

/**
 * A node that shows, after a restore, that the map's keyspace of this name has been deleted. That
 * says nothing about other keyspaces. From cluster version 8 the record is marked by a `mapEpoch`
 * equal to its epoch, which no other witness has. Earlier servers count it like any other.
 */
export function deletionWitness(
  facts: Pick<Witness, "nodeId" | "keyspace" | "epoch">,
  version: number,
): Witness {
  const mapEpoch = (version >= DURABILITY_VERSION ? facts.epoch : facts.epoch - 1) as Epoch;
  return { ...facts, mapEpoch, isOverruled: false };
}

/** Whether {@link deletionWitness} has made the record. Other old epochs have no `mapEpoch`. */
export function showsDeletion({ epoch, mapEpoch }: Witness, generation: number): boolean {
  return mapEpoch > 0 && generationOf(epoch as number as Revision) < generation;
}

/** By then every keyspace with data has long stopped, so further witnesses would add only names. */
const WITNESSES_MAX = 10_000;

/** What the witnesses that are not overruled have stopped. */
interface Halt {
  /** By keyspace name: one of its witnesses. */
  readonly byKeyspace: ReadonlyMap<string, string>;
  readonly nodeIds: readonly string[];
  /** The first of two or more nodes that together stop every keyspace with data. */
  readonly againstAll: string | undefined;
}

export class Witnesses {
  readonly records: OrderedMap<string, Witness> = stringMap();
  /** Derived from the records when it is first needed. */
  #halt: Halt | undefined;

  /** The nodes that are not overruled, in ascending order. */
  get nodeIds(): readonly string[] {
    return this.#derived().nodeIds;
  }

  get stopsAllData(): boolean {
    return this.#derived().againstAll !== undefined;
  }

  standing(): Witness[] {
    return this.records.toValues().filter(({ isOverruled }) => !isOverruled);
  }

  isNews(witness: Witness): boolean {
    const known = this.records.get(keyOf(witness));
    if (known === undefined) return this.records.size < WITNESSES_MAX;
    if (known.epoch !== witness.epoch) return witness.epoch > known.epoch;
    return witness.isOverruled && !known.isOverruled;
  }

  add(witness: Witness): void {
    if (!this.isNews(witness)) return;
    this.records.set(keyOf(witness), witness);
    this.#halt = undefined;
  }

  /** For a new generation. An operator who has chosen the earlier keyspace is not asked again. */
  reset(): void {
    for (const one of this.records.toValues())
      if (!one.isOverruled || one.mapEpoch !== one.epoch) this.records.delete(keyOf(one));
    this.#halt = undefined;
  }

  /** A node that stops the keyspace; undefined: none does. */
  against({ dataKind, name }: Pick<KeyspaceTerms, "dataKind" | "name">): string | undefined {
    if (this.records.size === 0) return undefined;
    const { againstAll, byKeyspace } = this.#derived();
    return byKeyspace.get(name) ?? (dataKind === "none" ? undefined : againstAll);
  }

  #derived(): Halt {
    if (this.#halt !== undefined) return this.#halt;
    const standing = this.standing();
    const byKeyspace = new Map(standing.map(({ keyspace, nodeId }) => [keyspace, nodeId]));
    const nodeIds = [...new Set(standing.map(({ nodeId }) => nodeId))];
    const general = standing.filter(({ epoch, mapEpoch }) => mapEpoch !== epoch);
    const [first, second] = new Set(general.map(({ nodeId }) => nodeId));
    this.#halt = { byKeyspace, nodeIds, againstAll: second === undefined ? undefined : first };
    return this.#halt;
  }
}

export const witnessesOf: (state: TableState) => Witnesses = perState(() => new Witnesses());

/** Whether witnesses have stopped grants, moves and deletions in the keyspace with this id. */
export function isHalted(
  state: TableState & {
    readonly keyspaces: OrderedMap<number, { readonly terms: KeyspaceTerms }>;
  },
  keyspaceId: number,
): boolean {
  const witnesses = witnessesOf(state);
  if (witnesses.records.size === 0) return false;
  const terms = state.keyspaces.get(keyspaceId)?.terms;
  return terms !== undefined && witnesses.against(terms) !== undefined;
}

export const WITNESSES_TABLE: Table<TableState> = mapTable<TableState, string, Witness>({
  tag: 240,
  version: LINEAGE_VERSION,
  map: (state) => witnessesOf(state).records,
  key: keyOf,
  value: witnessCodec,
});

function keyOf({ keyspace, nodeId }: Witness): string {
  return `${nodeId} ${keyspace}`;
}
