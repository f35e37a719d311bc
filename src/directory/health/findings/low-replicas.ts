/**
 * Keyspaces with one copy of data that a new keyspace would replicate, or refuse to store
 * (law 55, decision 0157).
 */

import { stateKeepersOf } from "../../machine/root/registry/state-keepers.ts";
import { nodeProfile, type RootState } from "../../machine/root/state.ts";
import type { Finding } from "../problems.ts";

export function* lowReplicaFindings(root: RootState): Generator<Finding> {
  let isInReadyStore: ((name: string) => boolean) | undefined;
  for (const keyspace of root.keyspaces.values()) {
    const { hasState, isDeleting, isOneCopyStated, replicas = 1, settings } = keyspace;
    const mayReplicate = settings.dataKind === "local" && settings.leaseMode === "exclusive";
    if (replicas > 1 || !mayReplicate || isDeleting === true) continue;
    const about = { kind: "replicasLow", subject: settings.name, keyspace: settings.name } as const;
    if (hasState === true) {
      yield { ...about, cause: "its state has one copy" };
    } else if (isOneCopyStated === undefined && keyspace.replicasRevision === undefined) {
      isInReadyStore ??= readyStoreTest(root);
      const cause = "it has one copy; if that is meant, state it with --replicas 1";
      if (isInReadyStore(settings.name)) yield { ...about, cause };
    }
  }
}

/** Tells whether a node with the ready store serves a keyspace. Only that store keeps state. */
function readyStoreTest(root: RootState): (name: string) => boolean {
  const names = new Set<string>();
  for (const nodeId of stateKeepersOf(root).keys()) {
    const { keyspaces } = nodeProfile(root, nodeId);
    if (keyspaces.length === 0) return () => true;
    for (const name of keyspaces) names.add(name);
  }
  return (name) => names.has(name);
}
