/**
 * The memory of this process's control group, by versions 1 and 2 of Linux's interface. The kernel
 * kills a process when any group above it is full, such as its pod or its systemd slice.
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

type Version = (typeof VERSIONS)[number];

/** The group that is nearest to its limit. Undefined if no group has one. */
export function cgroupMemory(root: string = "/"): Memory | undefined {
  const memberships = textOf(path.join(root, "proc/self/cgroup"));
  const limited = VERSIONS.flatMap((version) => {
    const names = version.membership.exec(memberships)?.[1]?.split("/").filter(Boolean);
    if (names === undefined) return [];
    // A container may have its own group mounted at the top, under a path that only its host has.
    return Array.from({ length: names.length + 1 }, (_, depth) =>
      path.join(root, version.mount, ...names.slice(0, depth)),
    ).flatMap((folder) => memoryIn(folder, version) ?? []);
  });
  return limited.toSorted((a, b) => b.used / b.limit - a.used / a.limit)[0];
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
