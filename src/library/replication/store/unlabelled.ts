/**
 * Judges a store for a data directory of release 0.4.0 or earlier, which has no id to compare. An
 * owner records each grant in its directory and then in its store, so the two should agree.
 */

import { WHOLE_SPAN } from "../../../common/base/span.ts";
import type { RememberedEpoch } from "../../fence/epochs/epochs.ts";
import type { NodeData } from "../../fence/stores/node-data.ts";
import { type Holding, isComplete } from "../holdings/holding.ts";
import type { Holdings } from "../holdings/holdings.ts";
import { namespaceOf, type RangeMover } from "../range-mover.ts";
import { isEmpty } from "./reading.ts";

/** "unknown": the directory has no grants that could tell, as when the store keeps the epochs. */
export async function compareGrants(
  store: RangeMover,
  holdings: Holdings,
  data: NodeData,
  isLocal: (keyspace: string) => boolean,
): Promise<"agree" | "differ" | "unknown"> {
  const marks = [...(data.marks?.() ?? [])].filter(({ keyspace }) => isLocal(keyspace));
  const held = holdings.all();
  if (marks.length === 0) return held.length === 0 && !data.storeSerial ? "agree" : "unknown";
  if (held.length === 0 && !data.storeSerial) {
    // The node has never had a mover, or it had one of 0.3.0 and that store is missing.
    const mayBeMissing = data.predatesStoreSerial === true && (await hasNoData(store, marks));
    return mayBeMissing ? "differ" : "agree";
  }
  const owned = held.filter(({ keyspace, role }) => role === "owner" && isLocal(keyspace));
  const markOf = ({ keyspace, span }: Holding): number => data.highWater(keyspace, span);
  if (owned.some((one) => markOf(one) < one.epoch)) return "differ";
  if (!marks.every((mark) => isAccountedFor(holdings, mark))) return "differ";
  return owned.some((one) => markOf(one) === one.epoch) ? "agree" : "unknown";
}

/** Whether the store has the data of a range that the node has owned, or says what became of it. */
function isAccountedFor(holdings: Holdings, { epoch, keyspace, span }: RememberedEpoch): boolean {
  return holdings.floorsOf(keyspace).some((epochFloor) => {
    const found = holdings.overlapping({ namespace: namespaceOf({ keyspace, epochFloor }), span });
    return found.some((one) => isComplete(one) || one.epoch >= epoch);
  });
}

async function hasNoData(store: RangeMover, marks: readonly RememberedEpoch[]): Promise<boolean> {
  for (const namespace of new Set(marks.map(({ keyspace }) => keyspace))) {
    const range = { namespace, span: WHOLE_SPAN };
    if (store.damage?.in(range) !== undefined || !(await isEmpty(store, range))) return false;
  }
  return true;
}
