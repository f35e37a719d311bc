/**
 * Notices a store that has been emptied, as when its volume is not mounted. Without a holding, data
 * from before the node had a mover looks like no data. So the node's data directory remembers that
 * it has had a store, and a store that is blank all the same is marked for good.
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { decode, encode, uint } from "../../base/codec.ts";
import { commandLine } from "../../base/command-line.ts";
import { largest } from "../../base/extremes.ts";
import { WHOLE_SPAN } from "../../base/span.ts";
import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import type { Holdings } from "../holdings.ts";
import type { RangeMover } from "../range-mover.ts";
import { entryOf, isEmpty } from "./reading.ts";

const NAMESPACE = "#emptied";

/** The node's own data directory. */
export interface StoreWitness {
  readonly hasHadStore?: boolean | undefined;
  noteStore?(): Promise<void>;
}

/**
 * The store has lost whatever the node held under epochs up to the result. 0: it was never emptied.
 * Call this before anything else is written to it.
 */
export async function emptiedUpTo(
  store: RangeMover,
  holdings: Holdings,
  epochs: EpochMemory,
  { hasHadStore }: StoreWitness,
): Promise<number> {
  const { value } = await entryOf(store, NAMESPACE, EMPTY_BYTES);
  const read = value && decode(uint, new Uint8Array(value));
  if (read !== undefined) return read.ok ? read.value : Infinity;
  if (hasHadStore !== true || holdings.all().length > 0) return 0;
  if (!(await isEmpty(store, { namespace: "#positions", span: WHOLE_SPAN }))) return 0;
  const marks = epochs.marks && Array.from(epochs.marks(), ({ epoch }) => epoch);
  const epoch = marks ? largest([0, ...marks]) : Number.MAX_SAFE_INTEGER;
  const entries = [{ key: EMPTY_BYTES, value: encode(uint, epoch) }];
  await store.apply([{ namespace: NAMESPACE, entries }]);
  return epoch;
}

export function emptiedWarning(nodeId: string): Error {
  return new Error(
    "the node's store is empty, although it held ranges before, so those without another copy " +
      "are not served; if its volume is missing, stop the node, mount it and start the node " +
      `before you run \`${commandLine("node re-onboard", [nodeId])}\``,
  );
}
