/** The real storage nodes of one cluster, which share a few processes (node-steps.ts). */

import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import type { Setting } from "../bench.ts";
import { startPrograms } from "../clusters/builds.ts";
import { messagesBy } from "./messages.ts";
import type { Counts, NodesSteps, Place } from "./node-steps.ts";

export const LIBRARY_NODES: URL = new URL("nodes-program.ts", import.meta.url);
const NODES_PER_PROCESS = 500;
const SERVED_TIMEOUT_MS = 300_000;
const POLL_MS = 250;

export interface RealNodes {
  /** By a name for profiles. */
  readonly pids: Readonly<Record<string, number>>;
  /** All nodes join at once, or evenly over `spreadMs`. Answers the errors of those that fail. */
  readonly join: (spreadMs?: number) => Promise<readonly string[]>;
  readonly mark: () => Promise<unknown>;
  readonly read: () => Promise<Counts>;
  /** With `lapses`, it first waits until the nodes have noticed so many in all. */
  readonly untilServed: (ranges: number, lapses?: number) => Promise<void>;
  readonly pauseFor: (ms: number) => Promise<void>;
}

/** Resolves when the processes have loaded their program. */
export async function prepareNodes(
  setting: Setting,
  { endpoints, tls }: Omit<Place, "folder">,
  nodeCount: number,
  program: URL = LIBRARY_NODES,
): Promise<RealNodes> {
  const place = { endpoints, tls, folder: temporaryFolder("nodes", setting.cleanups) };
  const numbers = Array.from({ length: nodeCount }, (_, at) => at);
  const length = Math.ceil(nodeCount / NODES_PER_PROCESS);
  const programs = await Promise.all(
    Array.from({ length }, async (_, at) => {
      const { ours } = await startPrograms<NodesSteps>(program, { ...setting, withRelease: false });
      return { steps: ours, pid: await ours.pid(), own: numbers.filter((i) => i % length === at) };
    }),
  );
  const read = async (): Promise<Counts> =>
    (await Promise.all(programs.map(({ steps }) => steps.read()))).reduce((sum, one) => ({
      served: sum.served + one.served,
      lapses: sum.lapses + one.lapses,
      lapsedNodes: sum.lapsedNodes + one.lapsedNodes,
      moved: sum.moved + one.moved,
      messages: messagesBy((kind) => sum.messages[kind] + one.messages[kind]),
    }));
  return {
    pids: Object.fromEntries(programs.map(({ pid }, at) => [`nodes-${at + 1}`, pid])),
    join: async (spreadMs = 0) => {
      const joins = programs.map(({ own, steps }) => steps.join(place, own, spreadMs));
      return (await Promise.all(joins)).flat();
    },
    mark: () => Promise.all(programs.map(({ steps }) => steps.mark())),
    read,
    untilServed: async (ranges, lapses = 0) => {
      await eventually(`the nodes serve ${ranges} ranges`, SERVED_TIMEOUT_MS, async () => {
        await delay(POLL_MS);
        const counts = await read();
        return (counts.served >= ranges && counts.lapses >= lapses) || undefined;
      });
    },
    pauseFor: async (ms) => {
      for (const { pid } of programs) process.kill(pid, "SIGSTOP");
      await delay(ms);
      for (const { pid } of programs) process.kill(pid, "SIGCONT");
    },
  };
}
