/**
 * Notices a store that has been emptied or swapped, as when its volume is not mounted. Without a
 * holding, data from before the node had a mover looks like no data. So the store and the node's
 * data directory share a serial, and a store that does not have the current one gets a new one.
 */

import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { decode, encode, struct, uint } from "../../../common/base/codec.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import { largest } from "../../../common/base/collections/extremes.ts";
import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import type { RangeMover } from "../range-mover.ts";
import { entryOf } from "./reading.ts";

const NAMESPACE = "#serial";

interface Stamp {
  readonly serial: number;
  /** Up to this epoch, the node may have used another store. 0: it never has. */
  readonly emptiedEpoch: number;
}

const STAMP = struct<Stamp>({ serial: uint, emptiedEpoch: uint });

/** The node's own data directory. */
export interface StoreWitness {
  readonly storeSerial?: number | undefined;
  noteStore?(serial: number): Promise<void>;
}

/** `isSwapped`: the node's last process had another store. */
export async function identifyStore(
  store: RangeMover,
  epochs: EpochMemory,
  witness: StoreWitness,
): Promise<{ readonly emptiedEpoch: number; readonly isSwapped: boolean }> {
  const { storeSerial: expected = 0 } = witness;
  const { value } = await entryOf(store, NAMESPACE, EMPTY_BYTES);
  const read = value && decode(STAMP, new Uint8Array(value));
  let stamp = read?.ok === true ? read.value : undefined;
  let isSwapped = false;
  if (stamp === undefined || stamp.serial < expected) {
    const marks = [...(epochs.marks?.() ?? [])];
    // Damage can take the stamp too, and the store itself then refuses what it has lost.
    const isDamaged = marks.some(({ keyspace, span }) =>
      store.damage?.in({ namespace: keyspace, span }),
    );
    const used = epochs.marks
      ? largest([0, ...marks.map(({ epoch }) => epoch)])
      : Number.MAX_SAFE_INTEGER;
    isSwapped = expected > 0 && used > 0 && (stamp !== undefined || !isDamaged);
    stamp = { serial: expected + 1, emptiedEpoch: isSwapped ? used : 0 };
    // The store goes first, so a crash can only leave it ahead.
    const entries = [{ key: EMPTY_BYTES, value: encode(STAMP, stamp) }];
    await store.apply([{ namespace: NAMESPACE, entries }]);
  }
  if (stamp.serial !== expected) await witness.noteStore?.(stamp.serial);
  return { emptiedEpoch: stamp.emptiedEpoch, isSwapped };
}

export function swappedWarning(nodeId: string): Error {
  return new Error(
    "the node's store is empty, or is not the one that it last used, so it serves no range whose " +
      "data is missing there; if the store's volume is not mounted, mount it and restart the " +
      `node before you run \`${commandLine("node re-onboard", [nodeId])}\``,
  );
}
