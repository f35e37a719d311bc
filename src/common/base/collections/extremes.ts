/**
 * The ends of a list of any length. `Math.min(...list)` puts the list on the stack, which overflows
 * at about 120,000 numbers: fewer than one storage node may hold ranges.
 */

/** Infinity if there are none. */
export function smallest(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => Math.min(a, b), Infinity);
}

/** -Infinity if there are none. */
export function largest(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => Math.max(a, b), -Infinity);
}
