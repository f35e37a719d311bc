// Joins a sidecar's node to the cluster, which rejects it if its key rules conflict with those of a
// running sidecar.
import type { JoinOptions, StorageNode } from "../../../index.ts";
import type { Parts } from "./parts.ts";

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
export function joinSidecar(parts: Parts, options: JoinOptions): Promise<StorageNode | undefined> {
  const { cadastre, routing, signal, start } = parts;
  return start.register(signal, (wait) => cadastre.join({ ...options, ...wait, key: routing.key }));
}
