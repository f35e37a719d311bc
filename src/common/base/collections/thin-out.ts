/**
 * Looks at a map's next two entries, and drops those that are dead. Called for each new key, it
 * keeps the map within about twice its live entries, at a constant cost. It changes their order.
 */
export function thinOut<Key, Value>(
  map: Map<Key, Value>,
  isDead: (key: Key, value: Value) => boolean,
): Value[] {
  const dropped: Value[] = [];
  const [first, second] = map;
  for (const entry of [first, second]) {
    if (entry === undefined) break;
    map.delete(entry[0]);
    if (isDead(...entry)) dropped.push(entry[1]);
    else map.set(...entry);
  }
  return dropped;
}
