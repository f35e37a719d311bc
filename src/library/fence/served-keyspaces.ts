/**
 * The keyspaces that a storage node asks for (law 55). On the wire, an empty list stands for all.
 * A program must spell that out, so that a forgotten option takes no other service's ranges.
 */

/** "all" includes the keyspaces that are created later, whichever service they belong to. */
export type ServedKeyspaces = readonly string[] | "all";

/** Throws a TypeError unless the node has made a choice. */
export function checkServed(keyspaces: ServedKeyspaces | undefined): void {
  if (keyspaces === "all" || (Array.isArray(keyspaces) && keyspaces.length > 0)) return;
  throw new TypeError(
    `keyspaces is ${JSON.stringify(keyspaces)}; list those that this node serves, such as ` +
      '["kv"], or give "all" for every keyspace of the cluster',
  );
}

/** The list as it is on the wire. */
export function namedKeyspaces(keyspaces: ServedKeyspaces | undefined): readonly string[] {
  return keyspaces === undefined || keyspaces === "all" ? [] : keyspaces;
}
