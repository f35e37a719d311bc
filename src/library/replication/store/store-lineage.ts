/**
 * The lineage in a node's store (law 49). The data directory records it too, but a store may be
 * given a new directory, and must still be kept from another cluster then.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { bytesToUtf8, utf8ToBytes } from "../../../common/base/bytes.ts";
import type { LineageStore } from "../../fence/lineage/own-data.ts";
import type { NodeData } from "../../fence/stores/node-data.ts";
import { Holdings } from "../holdings/holdings.ts";
import { isRangeMover, type RangeMover, type SelfReplicatingStore } from "../range-mover.ts";
import { foreignOwnerOf, IDENTITY_NAMESPACE } from "./identity.ts";
import { entryOf } from "./reading.ts";

const KEY = utf8ToBytes("lineage");

/** undefined: the library keeps no records in this store, or it is another node's. */
export async function lineageStoreOf(
  store: RangeMover | SelfReplicatingStore | undefined,
  data: NodeData,
): Promise<LineageStore | undefined> {
  if (store === undefined || !isRangeMover(store)) return undefined;
  if ((await foreignOwnerOf(store, data)) !== undefined) return undefined;
  const { value } = await entryOf(store, IDENTITY_NAMESPACE, KEY);
  return {
    lineage: value && bytesToUtf8(value),
    async record(lineage) {
      const entries = [{ key: KEY, value: utf8ToBytes(lineage) }];
      await store.apply([{ namespace: IDENTITY_NAMESPACE, entries }]);
    },
    async copies() {
      return (await Holdings.load(store)).all().map(({ epoch, keyspace, role, span }) => {
        const isDropped = role === "dropped" || role === "dropping";
        return { keyspace, span, epoch: epoch as Epoch, isDropped };
      });
    },
  };
}
