// Joins a sidecar's node to the cluster, which rejects it if its key rules conflict with those of a
// running sidecar.
import type { JoinOptions, StorageNode } from "../../../index.ts";
import type { Parts } from "./parts.ts";

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
export function joinSidecar(parts: Parts, options: JoinOptions): Promise<StorageNode | undefined> {
  const { cadastre, logger, routing, signal, start } = parts;
  let isSaid = false;
  return start.register(signal, (wait) => {
    const onWait: JoinOptions["onWait"] = (error) => {
      const { message: problem, metadata } = error.refusal;
      if (metadata["cause"] !== "keyRules") return wait.onWait?.(error);
      if (!isSaid) logger.warn("keyRulesConflict", { problem });
      isSaid = true;
    };
    return cadastre.join({ ...options, ...wait, onWait, key: routing.key });
  });
}
