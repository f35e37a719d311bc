/**
 * Many storage nodes in one process, for real-nodes.ts. Each has its own connections and data
 * directory, and default options, as if it had a process to itself.
 */

import type * as cadastre from "../../../src/index.ts";
import { allKeyspaces, fromBuild } from "../clusters/build-program.ts";
import { playNodes } from "./node-steps.ts";

const { connect } = await fromBuild<typeof cadastre>("index.js");

playNodes(async ({ endpoints, folder, tls }, number, onAcquired) => {
  const id = `n${number}`;
  const options = { id, address: `${id}.invalid:80`, dataDir: `${folder}/${id}` };
  const node = await connect(endpoints, { tls }).join({ ...options, keyspaces: allKeyspaces() });
  const served = new Set<string>();
  let lapses = 0;
  node.on("lost", (range) => void served.delete(range.rangeId));
  node.on("acquired", (range) => {
    served.add(range.rangeId);
    onAcquired(range.rangeId);
  });
  void (async () => {
    for await (const { kind } of node.seat.events()) if (kind === "expired") lapses++;
  })();
  return { served: () => served, lapses: () => lapses };
});
