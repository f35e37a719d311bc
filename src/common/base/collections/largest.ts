/**
 * Selection of the few largest among many items, without sorting them all.
 */

/** Returns the largest first. Equal items keep their order. */
export function largest<T>(items: Iterable<T>, count: number, sizeOf: (item: T) => number): T[] {
  let kept: { readonly item: T; readonly size: number }[] = [];
  let least = -Infinity;
  const trimmed = (): typeof kept => kept.sort((a, b) => b.size - a.size).slice(0, count);
  for (const item of items) {
    const size = sizeOf(item);
    if (size <= least || kept.push({ item, size }) < 2 * count) continue;
    kept = trimmed();
    least = kept.at(-1)?.size ?? Infinity;
  }
  return trimmed().map(({ item }) => item);
}
