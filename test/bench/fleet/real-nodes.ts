/** The real storage nodes of one cluster, which share a few processes (nodes-program.ts). */

import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import type { Setting } from "../bench.ts";
import { startPrograms } from "../clusters/builds.ts";
import type { OurCluster } from "../clusters/our-cluster.ts";
import type { Counts, NodesSteps } from "./nodes-program.ts";

const PROGRAM = new URL("nodes-program.ts", import.meta.url);
const NODES_PER_PROCESS = 500;
const SERVED_TIMEOUT_MS = 300_000;
const POLL_MS = 250;

export interface RealNodes {
  /** By a name for profiles. */
  readonly pids: Readonly<Record<string, number>>;
  /** All nodes join at once. Answers the errors of those that fail. */
  readonly join: () => Promise<readonly string[]>;
  readonly read: () => Promise<Counts>;
  /** With `lapses`, it first waits until the nodes have noticed so many in all. */
  readonly untilServed: (ranges: number, lapses?: number) => Promise<void>;
}

/** Resolves when the processes have loaded the library. */
export async function prepareNodes(
  setting: Setting,
  { endpoints }: OurCluster,
  nodeCount: number,
): Promise<RealNodes> {
  const folder = temporaryFolder("nodes", setting.cleanups);
  const ids = Array.from({ length: nodeCount }, (_, at) => `n${at}`);
  const length = Math.ceil(nodeCount / NODES_PER_PROCESS);
  const programs = await Promise.all(
    Array.from({ length }, async (_, at) => {
      const { ours } = await startPrograms<NodesSteps>(PROGRAM, { ...setting, withRelease: false });
      return { steps: ours, pid: await ours.pid(), ids: ids.filter((_, i) => i % length === at) };
    }),
  );
  const read = async (): Promise<Counts> =>
    (await Promise.all(programs.map(({ steps }) => steps.read()))).reduce((sum, one) => ({
      served: sum.served + one.served,
      lapses: sum.lapses + one.lapses,
    }));
  return {
    pids: Object.fromEntries(programs.map(({ pid }, at) => [`nodes-${at + 1}`, pid])),
    join: async () => {
      const joins = programs.map(({ ids: own, steps }) => steps.join(endpoints, own, folder));
      return (await Promise.all(joins)).flat();
    },
    read,
    untilServed: async (ranges, lapses = 0) => {
      await eventually(`the nodes serve ${ranges} ranges`, SERVED_TIMEOUT_MS, async () => {
        await delay(POLL_MS);
        const counts = await read();
        return (counts.served >= ranges && counts.lapses >= lapses) || undefined;
      });
    },
  };
}
