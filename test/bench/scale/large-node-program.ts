/** The storage node of large-node.ts: `connect().join()` with listeners that only count. */

import type * as cadastre from "../../../src/index.ts";
import { watchLoopPauses } from "../../../src/library/fence/process/loop-pauses.ts";
import { allKeyspaces, fromBuild, serveSteps } from "../clusters/build-program.ts";

export interface NodeReading {
  readonly served: number;
  /** `lost` events so far. */
  readonly lost: number;
  /** Since the last reading. */
  readonly pauseMs: number;
  readonly cpuMs: number;
  readonly peakMb: number;
}

export interface LargeNodeSteps {
  readonly join: (endpoints: readonly string[], id: string, dataDir: string) => Promise<number>;
  readonly read: () => Promise<NodeReading>;
  /** Starts to leave, and answers at once. */
  readonly leave: (timeoutMs: number) => Promise<void>;
}

const { connect } = await fromBuild<typeof cadastre>("index.js");
const longestPauseMs = watchLoopPauses();
let node: cadastre.StorageNode;
let [acquired, lost] = [0, 0];

serveSteps<LargeNodeSteps>({
  join: async (endpoints, id, dataDir) => {
    node = await connect(endpoints).join({
      keyspaces: allKeyspaces(),
      id,
      dataDir,
      address: "127.0.0.1:1",
    });
    node.on("acquired", () => acquired++).on("lost", () => lost++);
    return process.pid;
  },
  read: () => {
    const { maxRSS, systemCPUTime, userCPUTime } = process.resourceUsage();
    const cost = { cpuMs: (systemCPUTime + userCPUTime) / 1_000, peakMb: maxRSS / 1_024 };
    return Promise.resolve({ served: acquired - lost, lost, pauseMs: longestPauseMs(), ...cost });
  },
  leave: (timeoutMs) => Promise.resolve(void node.leave({ timeoutMs })),
});
