/**
 * The lineage in a node's store (law 49). The data directory records it too, but a store may be
 * given a new directory, and must still be kept from another cluster then. Beside it lies a
 * counter, by which the directory notices a store that was put back to an older image.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { type Bytes, bytesToUtf8, utf8ToBytes } from "../../../common/base/bytes.ts";
import type { LineageStore } from "../../fence/lineage/own-data.ts";
import type { NodeData } from "../../fence/stores/node-data.ts";
import { Holdings } from "../holdings/holdings.ts";
import { isRangeMover, type RangeMover, type SelfReplicatingStore } from "../range-mover.ts";
import { foreignOwnerOf, IDENTITY_NAMESPACE } from "./identity.ts";
import { entryOf } from "./reading.ts";

const LINEAGE_KEY = utf8ToBytes("lineage");
const STEP_KEY = utf8ToBytes("step");

/** undefined: the library keeps no records in this store, or it is another node's. */
export async function lineageStoreOf(
  store: RangeMover | SelfReplicatingStore | undefined,
  data: NodeData,
): Promise<LineageStore | undefined> {
  if (store === undefined || !isRangeMover(store)) return undefined;
  if ((await foreignOwnerOf(store, data)) !== undefined) return undefined;
  const read = async (key: Bytes): Promise<string | undefined> => {
    const { value } = await entryOf(store, IDENTITY_NAMESPACE, key);
    return value && bytesToUtf8(value);
  };
  const write = async (key: Bytes, text: string): Promise<void> => {
    const entries = [{ key, value: utf8ToBytes(text) }];
    await store.apply([{ namespace: IDENTITY_NAMESPACE, entries }]);
  };
  return {
    lineage: await read(LINEAGE_KEY),
    record: (lineage) => write(LINEAGE_KEY, lineage),
    step: Number((await read(STEP_KEY)) ?? 0),
    recordStep: (step) => write(STEP_KEY, String(step)),
    async copies() {
      return (await Holdings.load(store)).all().map(({ epoch, keyspace, role, span }) => {
        const isDropped = role === "dropped" || role === "dropping";
        return { keyspace, span, epoch: epoch as Epoch, isDropped };
      });
    },
  };
}
