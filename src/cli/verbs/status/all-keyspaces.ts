// The storage nodes that are registered for all keyspaces (law 55). They are no problem of the
// verdict, because the registry cannot tell a choice from the default of an earlier release.
import type { NodeRecord } from "../../../common/wire/api.ts";

const IDS_SHOWN_MAX = 5;

export function idsForAllKeyspaces(nodes: readonly NodeRecord[]): string[] {
  return nodes.filter(({ keyspaces = [] }) => keyspaces.length === 0).map(({ nodeId }) => nodeId);
}

export function allKeyspacesLines(nodes: readonly NodeRecord[]): string[] {
  const ids = idsForAllKeyspaces(nodes);
  if (ids.length === 0) return [];
  const more = ids.length > IDS_SHOWN_MAX ? ` and ${ids.length - IDS_SHOWN_MAX} more` : "";
  return [
    `serving every keyspace: ${ids.slice(0, IDS_SHOWN_MAX).join(", ")}${more} ` +
      "(to limit a node, restart it with `keyspaces` or --keyspace)",
  ];
}
