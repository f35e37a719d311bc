/** What can push a fleet into overload. Each trigger ends by itself, and resolves then. */

import type { ServerId } from "../../../../src/common/base/brands.ts";
import { STREAM_SILENCE_MS } from "../injections.ts";
import type { Site } from "./site.ts";

const FAULT_MS = 30_000;
const PAUSE_MS = 15_000;
/** It outlasts the minute for which log time is held (law 59). */
const STALL_MS = 90_000;

export const TRIGGERS = {
  kill: (site) =>
    atLeader(site, async (id) => {
      site.servers.kill(id);
      await lasting(site, FAULT_MS);
      site.servers.cluster.restart(id);
    }),
  freeze: (site) =>
    atLeader(site, async (id) => {
      const cpu = site.servers.cpu(id);
      cpu.freeze();
      await lasting(site, STREAM_SILENCE_MS);
      site.servers.cluster.cutOff(id);
      await lasting(site, FAULT_MS - STREAM_SILENCE_MS);
      cpu.thaw();
      site.servers.cluster.rejoin(id);
    }),
  stop: (site) =>
    atLeader(site, async (id) => {
      await site.servers.stop(id);
      await lasting(site, FAULT_MS);
      site.servers.cluster.restart(id);
    }),
  slow: async (site) => {
    site.servers.limit((site.share /= 4));
    await lasting(site, FAULT_MS);
    site.servers.limit((site.share *= 4));
  },
  pause: (site) => pauseNodes(site, PAUSE_MS),
} satisfies Record<string, (site: Site) => Promise<void>>;

export type Trigger = keyof typeof TRIGGERS;

const NAMES = Object.keys(TRIGGERS) as Trigger[];

/** Each trigger alone, the faults of nodes that must still be found, and each pair of triggers. */
export const OVERLOADS: readonly string[] = [
  ...NAMES,
  "dead-zone",
  "slow-node",
  ...NAMES.flatMap((first) => NAMES.map((second) => `${first}+${second}`)),
  "stall",
];

export const stall = (site: Site): Promise<void> => pauseNodes(site, STALL_MS);

async function pauseNodes(site: Site, ms: number): Promise<void> {
  for (const { clock } of site.nodes) clock.pause();
  await lasting(site, ms);
  for (const { clock } of site.nodes) clock.resume();
}

export function lasting(site: Site, ms: number): Promise<void> {
  return new Promise((resolve) => void site.servers.cluster.clock.after(ms, resolve));
}

/** A frozen leader still thinks that it leads, so the next fault waits for another. */
async function atLeader(site: Site, harm: (id: ServerId) => Promise<void>): Promise<void> {
  for (;;) {
    const id = site.servers.leader;
    if (id !== undefined && !site.harmedIds.has(id)) {
      site.harmedIds.add(id);
      await harm(id);
      return void site.harmedIds.delete(id);
    }
    await lasting(site, 100);
  }
}
