/**
 * What a client knows of one keyspace. For each key the newest descriptor holds that the directory
 * has told, in whatever order snapshots, changes and answers come: nothing is evicted, and nothing
 * gets older (law 23).
 *
 * What storage nodes have told lies apart, over it, and gives way to the directory.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import type { Descriptor } from "../../../../common/wire/api.ts";
import { isNewer } from "../../signals.ts";
import { type Block, hasValue, keyAt, rowCount, valueAt } from "./block.ts";
import {
  type CachedRoute,
  descriptorToValue,
  type Legend,
  nodesOfValue,
  revisionOfValue,
} from "./packed-route.ts";
import { SpanIndex, type Write } from "./span-index.ts";
import { type Target, Targets } from "./targets.ts";

export class RouteMap implements Legend {
  readonly keyspace: string;
  readonly targets: Targets = new Targets();
  names: Legend["names"];
  readonly #told: SpanIndex;
  readonly #hints = new SpanIndex();

  /** Whoever gives `leaves` makes the targets that they name, in their order. */
  constructor(keyspace: string, leaves?: readonly Block[]) {
    this.keyspace = keyspace;
    this.names = { keyspace, nodeIds: this.targets.nodeIds };
    this.#told = new SpanIndex(leaves);
  }

  /** Ranges that the directory has told of, and parts of such. */
  get size(): number {
    return this.#told.size;
  }

  find(position: Bytes): CachedRoute | undefined {
    return this.findHint(position) ?? this.#told.routeOf(position, this);
  }

  /** One from before a split spans keys of which the directory may have told something newer. */
  findHint(position: Bytes): CachedRoute | undefined {
    const hint = this.#hints.size === 0 ? undefined : this.#hints.routeOf(position, this);
    const told = hint && this.#told.routeOf(position, this);
    if (hint === undefined || told === undefined || hint.epoch > told.epoch) return hint;
    return isNewer(hint.descriptor, told.descriptor) ? hint : undefined;
  }

  /** Without hints, as they are now. */
  leaves(): readonly Block[] {
    return this.#told.leaves();
  }

  /** Of the ranges in those, in order. */
  *startKeys(): Generator<Bytes> {
    for (const leaf of this.leaves()) {
      for (let row = 0; row < rowCount(leaf); row++) {
        if (hasValue(leaf, row)) yield keyAt(leaf, row);
      }
    }
  }

  /** The directory's word as of a revision, or a linearizable answer, which any hint yields to. */
  learn(descriptors: readonly Descriptor[], asOf: Revision | "present"): void {
    this.#told.write(descriptors.map((descriptor) => this.#toWrite(descriptor)));
    if (this.#hints.size === 0) return;
    const replaces = (hint: Bytes): boolean => asOf === "present" || revisionOfValue(hint) <= asOf;
    this.#hints.write(descriptors.map(({ span }) => ({ span, value: EMPTY_BYTES, replaces })));
  }

  keepHint(descriptor: Descriptor): void {
    this.#hints.write([this.#toWrite(descriptor)]);
  }

  /** That one only: not its neighbours, and no other that has taken its place. */
  dropHint({ descriptorRevision, span }: Descriptor): void {
    if (this.#hints.size === 0) return;
    const replaces = (hint: Bytes): boolean => revisionOfValue(hint) === descriptorRevision;
    this.#hints.write([{ span, value: EMPTY_BYTES, replaces }]);
  }

  /**
   * Finds the nodes that no range names, and yields after each leaf. The map may change meanwhile
   * and afterwards: a node leaves `targets.unused` as soon as it is used.
   */
  *findUnused(): Generator<void> {
    const { all } = this.targets;
    const unused = (this.targets.unused = new Set(all.filter((one) => one !== undefined)));
    for (const leaf of [...this.leaves(), ...this.#hints.leaves()]) {
      for (let row = 0; row < rowCount(leaf); row++) {
        if (!hasValue(leaf, row)) continue;
        for (const number of nodesOfValue(valueAt(leaf, row)))
          unused.delete(all[number - 1] as Target);
      }
      yield;
    }
  }

  /** Drops those of the unused nodes that `isGone` accepts. */
  dropUnused(isGone: (target: Target) => boolean): void {
    const { keyspace, targets } = this;
    targets.drop([...(targets.unused ?? [])].filter(isGone));
    targets.unused = undefined;
    this.names = { keyspace, nodeIds: targets.nodeIds };
  }

  #toWrite(descriptor: Descriptor): Write {
    return {
      span: descriptor.span,
      value: descriptorToValue(descriptor, this.targets),
      replaces: (old) => revisionOfValue(old) <= descriptor.descriptorRevision,
    };
  }
}
