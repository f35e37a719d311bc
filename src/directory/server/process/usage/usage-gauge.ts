/**
 * Measures how near this process is to the limits that would end it or shut its clients out. It
 * measures only when a status is asked for, so it wakes no idle server.
 */

import { readdirSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import { MIB } from "../../../../common/base/room.ts";
import type { ResourceUsage } from "../../../../common/wire/rpcs/cluster/status.ts";
import type { Clock } from "../../../replica/ports.ts";
import { descriptorLimit } from "../../transport/descriptor-limit.ts";
import { cgroupCores, cgroupMemory } from "./cgroup.ts";
import { type CpuTimes, CpuUse } from "./cpu-use.ts";

type Share = Omit<ResourceUsage, "resource">;

/** Clients ask for a status often, and counting 16,000 descriptors takes milliseconds. */
const MEASURE_EVERY_MS = 5_000;
const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size=(\d+)/g;

export class UsageGauge {
  readonly #connections: () => Share | undefined;
  readonly #clock: Clock;
  readonly #cpu: CpuUse;
  readonly #descriptorsMax = descriptorLimit();
  readonly #heapBytesMax = heapLimit(
    [process.env["NODE_OPTIONS"], ...process.execArgv].join(" "),
    getHeapStatistics().heap_size_limit,
  );
  /** Only a full collection finalizes an object, so the callback runs once after each of them. */
  readonly #collections = new FinalizationRegistry<undefined>(() => {
    this.#heap = { used: getHeapStatistics().used_heap_size, limit: this.#heapBytesMax };
    this.#collections.register({}, undefined);
  });
  #heap: Share | undefined;
  #last: readonly ResourceUsage[] = [];
  #measuredAtMs = -Infinity;

  constructor(connections: () => Share | undefined, clock: Clock) {
    this.#connections = connections;
    this.#clock = clock;
    this.#cpu = new CpuUse(cpuTimes(clock.nowMs()));
    this.#collections.register({}, undefined);
  }

  read(): readonly ResourceUsage[] {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#measuredAtMs < MEASURE_EVERY_MS) return this.#last;
    const shares = {
      connections: this.#connections(),
      descriptors: this.#descriptors(),
      heap: this.#heap,
      cgroup: cgroupMemory(),
      cpu: this.#cpu.note(cpuTimes(nowMs), cgroupCores()),
    };
    this.#measuredAtMs = nowMs;
    this.#last = Object.entries(shares).flatMap(([resource, share]) =>
      share === undefined ? [] : { resource, ...share },
    );
    return this.#last;
  }

  #descriptors(): Share | undefined {
    const limit = this.#descriptorsMax;
    if (!Number.isSafeInteger(limit)) return undefined;
    try {
      const folder = process.platform === "linux" ? "/proc/self/fd" : "/dev/fd";
      return { used: readdirSync(folder).length, limit };
    } catch (error) {
      // Listing the descriptors takes one more.
      return (error as NodeJS.ErrnoException).code === "EMFILE"
        ? { used: limit, limit }
        : undefined;
    }
  }
}

function cpuTimes(atMs: number): CpuTimes {
  const { system, user } = process.cpuUsage();
  const activeMs = performance.eventLoopUtilization().active;
  return { atMs, usedMs: (system + user) / 1_000, activeMs };
}

/**
 * V8 ends the process when its old generation is full, but the limit that it reports includes the
 * young one. That is a small share by default, and can be most of a heap that a flag has limited.
 */
export function heapLimit(flags: string, reportedBytes: number): number {
  const mebibytes = Number([...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1]);
  return mebibytes > 0 ? Math.min(reportedBytes, mebibytes * MIB) : reportedBytes;
}
