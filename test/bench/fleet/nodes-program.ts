/**
 * Many storage nodes in one process, for real-nodes.ts. Each has its own connections and data
 * directory, and default options, as if it had a process to itself.
 */

import type * as cadastre from "../../../src/index.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";

export interface Counts {
  /** Ranges that are being served now. */
  readonly served: number;
  /** Leases that have expired at their owner so far. */
  readonly lapses: number;
}

export interface NodesSteps {
  readonly pid: () => Promise<number>;
  /** Starts all joins at once, and answers the errors of those that fail. */
  readonly join: (endpoints: string[], ids: string[], folder: string) => Promise<string[]>;
  readonly read: () => Promise<Counts>;
}

const { connect } = await fromBuild<typeof cadastre>("index.js");
let [served, lapses] = [0, 0];

async function join(endpoints: readonly string[], id: string, folder: string): Promise<void> {
  const options = { id, address: `${id}.invalid:80`, dataDir: `${folder}/${id}` };
  const node = await connect(endpoints).join(options);
  node.on("acquired", () => served++).on("lost", () => served--);
  void (async () => {
    for await (const { kind } of node.seat.events()) if (kind === "expired") lapses++;
  })();
}

serveSteps<NodesSteps>({
  pid: () => Promise.resolve(process.pid),
  join: async (endpoints, ids, folder) => {
    const joins = await Promise.allSettled(ids.map((id) => join(endpoints, id, folder)));
    return joins.flatMap((one) => (one.status === "rejected" ? String(one.reason) : []));
  },
  read: () => Promise.resolve({ served, lapses }),
});
