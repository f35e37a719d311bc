/**
 * Kept copies (law 38). A copy that may hold acknowledged writes which its owner lacks is set aside
 * in a namespace of its own before it is overwritten or deleted. It stays until a person drops it.
 */

import type { HeldRange, Holding } from "../holdings/holding.ts";
import type { MoverContext } from "../ports.ts";
import { type Fork, wasPassedOver } from "../holdings/version.ts";
import { giveUpIfDamaged, mayHaveOnlyWrites } from "./damage.ts";
import { isEmpty, pagesOf } from "./reading.ts";

/** The namespaces of the copies that were set aside from `namespace` begin with this. */
export function keptPrefix(namespace: string): string {
  return `#kept:${namespace}:`;
}

/** Needs the range's lock. `forks` are those of the range's owner. */
export async function keepIfPassedOver(
  { holdings, stopped, tail, warn }: MoverContext,
  range: HeldRange,
  forks: readonly Fork[],
): Promise<void> {
  if (tail === undefined) return;
  for (const holding of holdings.within(range).filter(mayHaveOnlyWrites)) {
    const { keyspace, span, version } = tail.sealed(holding);
    if (version === undefined || !wasPassedOver(span, version, forks)) continue;
    await giveUpIfDamaged({ holdings, tail }, holding);
    const namespace = `${keptPrefix(range.namespace)}${version.epoch}`;
    for await (const entries of pagesOf(tail.store, holding)) {
      stopped.throwIfAborted();
      await tail.store.apply([{ namespace, entries }]);
    }
    const kept = { keyspace, namespace, span, role: "kept", epoch: version.epoch } as const;
    await holdings.locked(kept, () => holdings.write(kept));
    const message =
      `a copy in keyspace ${keyspace} may have acknowledged writes that its owner lacks; it was ` +
      `set aside in the store's namespace ${namespace}, and \`cadastre range check\` lists it`;
    warn(new Error(message));
  }
}

/** The kept copies whose data has not been dropped. */
export async function keptCopies({ holdings, tail }: MoverContext): Promise<Holding[]> {
  const found: Holding[] = [];
  for (const holding of holdings.all()) {
    if (holding.role === "kept" && tail && !(await isEmpty(tail.store, holding)))
      found.push(holding);
  }
  return found;
}
