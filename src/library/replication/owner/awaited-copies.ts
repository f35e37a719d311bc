/**
 * The owned ranges whose requests wait for a member that does not answer, for `cadastre status`.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { AwaitedCopies } from "../../../common/wire/api.ts";
import type { ReplicatedRange } from "./replicated-range.ts";

/** A check-in takes no more. */
const LISTED_MAX = 64;

export class AwaitedCopiesCensus {
  #lastNames: ReadonlySet<string> = new Set();

  /** Only a wait that the last call found too is listed, because most end within a moment. */
  take(owned: readonly ReplicatedRange[], group: GroupId): AwaitedCopies[] | undefined {
    const found = new Map<string, AwaitedCopies>();
    for (const replicated of owned) {
      const { keyspace } = replicated.descriptor;
      for (const nodeId of replicated.members.group === group ? awaitedIdsOf(replicated) : []) {
        const name = `${keyspace} ${nodeId}`;
        found.set(name, { keyspace, nodeId, rangeCount: (found.get(name)?.rangeCount ?? 0) + 1 });
      }
    }
    const lasting = [...found].flatMap(([name, one]) => (this.#lastNames.has(name) ? one : []));
    this.#lastNames = new Set(found.keys());
    return lasting.length === 0 ? undefined : lasting.slice(0, LISTED_MAX);
  }
}

/**
 * An owner that is not ready waits to compare its data. One that is ready waits for a member that
 * may lack a write, if the keyspace's minimum keeps that member listed.
 */
function awaitedIdsOf({ hasEnded, isReady, members, wroteAt }: ReplicatedRange): string[] {
  const awaited = members.fellows.filter(
    ({ acknowledged, link }) => link.isLost && (!isReady || acknowledged < wroteAt),
  );
  if (hasEnded || (isReady && awaited.length <= members.spareCount)) return [];
  return awaited.map(({ name }) => name.nodeId);
}
