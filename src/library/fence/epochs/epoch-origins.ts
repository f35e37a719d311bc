/**
 * Which clusters a node's high-water marks come from. group/foreign-marks.ts acts on it.
 */

/** By keyspace name: the ids of the clusters that have granted its marks. */
export type Origins = ReadonlyMap<string, readonly string[]>;

export function foreignKeyspaces(origins: Origins, clusterId: string): string[] {
  return [...origins].flatMap(([keyspace, ids]) => (ids.includes(clusterId) ? [] : [keyspace]));
}

export function withoutOrigins(origins: Origins, keyspaces: readonly string[]): Origins {
  const dropped = new Set(keyspaces);
  return new Map([...origins].filter(([name]) => !dropped.has(name)));
}

/** Returns `origins` itself if nothing changes. */
export function withOrigin(
  origins: Origins,
  keyspaces: readonly string[],
  clusterId: string,
): Origins {
  const idsOf = (keyspace: string): readonly string[] => origins.get(keyspace) ?? [];
  const added = keyspaces.filter((keyspace) => !idsOf(keyspace).includes(clusterId));
  if (added.length === 0) return origins;
  return new Map([...origins, ...added.map((one) => [one, [...idsOf(one), clusterId]] as const)]);
}
