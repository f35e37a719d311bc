// Joins a sidecar's node to the cluster.
import type { JoinOptions, StorageNode } from "../../../index.ts";
import type { Parts } from "./parts.ts";

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
export function joinSidecar(parts: Parts, options: JoinOptions): Promise<StorageNode | undefined> {
  const { cadastre, signal, start } = parts;
  return start.register(signal, (wait) => cadastre.join({ ...options, ...wait }));
}
