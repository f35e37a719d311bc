// How an owner, or the lack of one, is named: UNOWNED stands out, and says for whom a range waits,
// or who comes next. Also how its copies are listed.
import { copyFault } from "../../directory/health/subjects.ts";
import type { Owner, RangeRecord } from "../../common/wire/api.ts";

/** The owner of a range in one cell. */
export function ownerText(owner: Owner | undefined, intendedNodeId: string | undefined): string {
  if (owner !== undefined) return owner.nodeId;
  return intendedNodeId === undefined ? "UNOWNED" : `UNOWNED, intended for ${intendedNodeId}`;
}

/** With the successor that waits for the lease to end. */
export function holderText(record: RangeRecord): string {
  const text = ownerText(record.descriptor.owner, record.intendedNodeId);
  return record.successor === undefined ? text : `${text}, then ${record.successor.nodeId}`;
}

/** The state of each storage node, by its id. */
export type NodeStates = ReadonlyMap<string, string>;

/** The range's copies, then the intended replicas that have none yet. May be empty. */
export function copiesText(
  { descriptor, intendedReplicas = [] }: Pick<RangeRecord, "descriptor" | "intendedReplicas">,
  states?: NodeStates,
): string {
  const { owner, replicas } = descriptor;
  const copies = replicas.map(({ inSync, nodeId }) => {
    const fault = copyFault(states?.get(nodeId));
    return `${nodeId} (${inSync ? "in sync" : "being built"}${fault ? `, but ${fault}` : ""})`;
  });
  const intended = intendedReplicas
    .filter((id) => !replicas.some(({ nodeId }) => nodeId === id))
    .map((id) => `${id} (${id === owner?.nodeId ? "owner" : "intended"})`);
  return [...copies, ...intended].join(", ");
}

/** An owner and which of its processes. */
export function incarnationText(owner: Owner): string {
  return `${owner.nodeId} (incarnation ${owner.incarnation})`;
}
