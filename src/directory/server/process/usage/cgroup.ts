/**
 * The memory and the CPU quota of this process's control group, by versions 1 and 2 of Linux's
 * interface. The limits of every group above it hold too, such as its pod's or its systemd slice's.
 */

import { readFileSync } from "node:fs";
import path from "node:path";

interface Memory {
  readonly used: number;
  readonly limit: number;
}

/** The kernel drops what is `reclaimable` before it kills, so a full page cache is no shortage. */
const VERSIONS = [
  {
    membership: /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m,
    mount: "sys/fs/cgroup/memory",
    limit: "memory.limit_in_bytes",
    usage: "memory.usage_in_bytes",
    reclaimable: /^total_(?:in)?active_file (\d+)$/gm,
  },
  {
    membership: /^0::(.*)$/m,
    mount: "sys/fs/cgroup",
    limit: "memory.max",
    usage: "memory.current",
    reclaimable: /^(?:(?:in)?active_file|slab_reclaimable) (\d+)$/gm,
  },
] as const;

/** Together the files hold the quota and then its period. */
const CPU_VERSIONS = [
  {
    membership: /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m,
    mount: "sys/fs/cgroup/cpu",
    files: ["cpu.cfs_quota_us", "cpu.cfs_period_us"],
  },
  { membership: /^0::(.*)$/m, mount: "sys/fs/cgroup", files: ["cpu.max"] },
] as const;

type Version = (typeof VERSIONS)[number];

/** The group that is nearest to its limit. Undefined if no group has one. */
export function cgroupMemory(root: string = "/"): Memory | undefined {
  const limited = VERSIONS.flatMap((version) =>
    foldersOf(root, version).flatMap((folder) => memoryIn(folder, version) ?? []),
  );
  return limited.toSorted((a, b) => b.used / b.limit - a.used / a.limit)[0];
}

/** The lowest quota, in cores. Infinity if no group has one. */
export function cgroupCores(root: string = "/"): number {
  const quotas = CPU_VERSIONS.flatMap((version) =>
    foldersOf(root, version).map((folder) => {
      const texts = version.files.map((file) => textOf(path.join(folder, file)).trim());
      const [quota, period] = texts.join(" ").split(" ");
      return Number(quota) / Number(period);
    }),
  );
  // A group without a quota has "max" or -1.
  return Math.min(...quotas.filter((cores) => cores > 0));
}

function foldersOf(root: string, version: { membership: RegExp; mount: string }): string[] {
  const memberships = textOf(path.join(root, "proc/self/cgroup"));
  const names = version.membership.exec(memberships)?.[1]?.split("/").filter(Boolean);
  if (names === undefined) return [];
  // A container may have its own group mounted at the top, under a path that only its host has.
  return Array.from({ length: names.length + 1 }, (_, depth) =>
    path.join(root, version.mount, ...names.slice(0, depth)),
  );
}

function memoryIn(folder: string, version: Version): Memory | undefined {
  // A group without a limit has "max", or a number near 2^63.
  const limit = Number(textOf(path.join(folder, version.limit)));
  if (!Number.isSafeInteger(limit) || limit <= 0) return undefined;
  const usage = Number(textOf(path.join(folder, version.usage)));
  const caches = [...textOf(path.join(folder, "memory.stat")).matchAll(version.reclaimable)];
  if (!Number.isSafeInteger(usage) || caches.length === 0) return undefined;
  const cached = caches.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  return { used: Math.max(0, usage - cached), limit };
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
