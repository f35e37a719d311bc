/**
 * The storage node of `deploy-warm`. It must load a range before it serves it, and its loads are
 * timers, so they take no processor time from the requests that are measured.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import type * as cadastre from "../../../../src/index.ts";
import { delay } from "../../../kit/processes/waiting.ts";
import { fromBuild, serveSteps } from "../../clusters/build-program.ts";

const LOADS_AT_ONCE = 2;
const CATCH_UP_MS = 20;

export interface NodePlace {
  readonly endpoints: readonly string[];
  readonly keyspace: string;
  readonly id: string;
  readonly port: number;
  readonly dataDir: string;
  readonly loadMs: number;
  /** Whether the node has an `incoming` listener. */
  readonly isWarm: boolean;
}

/** How many ranges the node has acquired in each way. */
export type Acquired = Record<"prepared" | "unprepared", number>;

export interface NodeSteps {
  /** Returns the process id. */
  readonly join: (place: NodePlace) => Promise<number>;
  readonly loadingCount: () => Promise<number>;
  /** Counts from the last call. */
  readonly takeAcquired: () => Promise<Acquired>;
  /** Hands the ranges over, and frees the port and the directory. */
  readonly leave: () => Promise<void>;
}

const { connect } = await fromBuild<typeof cadastre>("index.js");
const server = createServer();
/** The loads that wait for their turn, the oldest first. */
const waiting: (() => void)[] = [];
let runningCount = 0;
let acquired: Acquired = { prepared: 0, unprepared: 0 };
let node: cadastre.StorageNode;

serveSteps<NodeSteps>({
  join: async ({ dataDir, endpoints, id, isWarm, keyspace, loadMs, port }) => {
    const place = { id, dataDir, address: `127.0.0.1:${port}`, keyspaces: [keyspace] };
    node = await connect(endpoints).join(place);
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    if (isWarm) node.on("incoming", ({ signal }) => load(loadMs, signal).then(() => "a copy"));
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    node.on("acquired", ({ prepared, signal }) => {
      acquired[prepared === undefined ? "unprepared" : "prepared"]++;
      return prepared === undefined ? load(loadMs, signal) : delay(CATCH_UP_MS);
    });
    const serve = node.http(() => ({ status: 204 }));
    await once(server.on("request", serve).listen(port, "127.0.0.1"), "listening");
    return process.pid;
  },
  loadingCount: () => Promise.resolve(runningCount),
  takeAcquired: () => {
    const taken = acquired;
    acquired = { prepared: 0, unprepared: 0 };
    return Promise.resolve(taken);
  },
  leave: async () => {
    await node.leave();
    server.close().closeAllConnections();
  },
});

/** A load whose signal aborts before its turn is skipped. One that has begun runs to its end. */
async function load(loadMs: number, signal: AbortSignal): Promise<void> {
  if (runningCount < LOADS_AT_ONCE) runningCount++;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  if (!signal.aborted) await delay(loadMs);
  const next = waiting.shift();
  if (next === undefined) runningCount--;
  else next();
  signal.throwIfAborted();
}
