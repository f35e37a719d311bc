// What a server process measures for the list of problems: its limits, and its peers' quarantines.
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { MIB } from "../../../src/common/base/room.ts";
import { distrusted } from "../../../src/directory/net/connect/handshake.ts";
import { volatileStanding } from "../../../src/directory/net/connect/standing.ts";
import { QuarantinedPeers } from "../../../src/directory/net/connect/quarantined-peers.ts";
import { cgroupCores, cgroupMemory } from "../../../src/directory/server/process/usage/cgroup.ts";
import { CpuUse } from "../../../src/directory/server/process/usage/cpu-use.ts";
import { heapLimit, UsageGauge } from "../../../src/directory/server/process/usage/usage-gauge.ts";
import type { Clock } from "../../../src/directory/replica/ports.ts";
import { testFolder } from "../../kit/folders.ts";

function rootWith(files: Readonly<Record<string, string>>): string {
  const root = testFolder();
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.join(root, name, ".."), { recursive: true });
    writeFileSync(path.join(root, name), `${text}\n`);
  }
  return root;
}

function group(folder: string, limit: string, usage: number): Record<string, string> {
  const stat = "anon 1\nfile 900\nshmem 9\ninactive_file 60\nactive_file 30\nslab_reclaimable 10";
  return {
    [`sys/fs/cgroup/${folder}/memory.max`]: limit,
    [`sys/fs/cgroup/${folder}/memory.current`]: String(usage),
    [`sys/fs/cgroup/${folder}/memory.stat`]: stat,
  };
}

test.each([
  ["no limit", "max", "max", undefined],
  ["its own limit", "max", "1000", { used: 400, limit: 1_000 }],
  ["a fuller parent", "900", "1000", { used: 800, limit: 900 }],
  ["an emptier parent", "9000", "1000", { used: 400, limit: 1_000 }],
])("a cgroup of version 2 with %s", (_what, parentLimit, ownLimit, expected) => {
  const root = rootWith({
    "proc/self/cgroup": "0::/pod/server",
    ...group("pod", parentLimit, 900),
    ...group("pod/server", ownLimit, 500),
  });
  expect(cgroupMemory(root)).toEqual(expected);
});

test.each([
  ["1000", { used: 700, limit: 1_000 }],
  ["9223372036854771712", undefined],
])("a container that sees only its own cgroup of version 1, with the limit %s", (limit, memory) => {
  const root = rootWith({
    "proc/self/cgroup": "5:cpu,cpuacct:/other\n4:memory:/docker/abc\n0::/",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": limit,
    "sys/fs/cgroup/memory/memory.usage_in_bytes": "1000",
    "sys/fs/cgroup/memory/memory.stat":
      "inactive_file 7\ntotal_inactive_file 200\ntotal_active_file 100",
  });
  expect(cgroupMemory(root)).toEqual(memory);
});

test("a system without cgroups has no such limit", () => {
  expect(cgroupMemory(testFolder())).toBeUndefined();
  expect(cgroupCores(testFolder())).toBe(Infinity);
});

test.each([
  ["max 100000", "max 100000", Infinity],
  ["max 100000", "20000 100000", 0.2],
  ["5000 50000", "200000 100000", 0.1],
])("the CPU quotas %s and %s of version 2 allow %d cores", (parent, own, cores) => {
  const root = rootWith({
    "proc/self/cgroup": "0::/pod/server",
    "sys/fs/cgroup/pod/cpu.max": parent,
    "sys/fs/cgroup/pod/server/cpu.max": own,
  });
  expect(cgroupCores(root)).toBe(cores);
});

test.each([
  ["25000", 0.25],
  ["-1", Infinity],
])("the CPU quota %s of version 1 allows %d cores", (quota, cores) => {
  const root = rootWith({
    "proc/self/cgroup": "6:cpuset:/\n5:cpu,cpuacct:/docker/abc",
    "sys/fs/cgroup/cpu/cpu.cfs_quota_us": quota,
    "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000",
  });
  expect(cgroupCores(root)).toBe(cores);
});

test("the CPU figure is that of the quietest part of the last minute", () => {
  const times = { atMs: 0, usedMs: 0, activeMs: 0 };
  const cpu = new CpuUse({ ...times });
  const after = (share: number) => {
    times.atMs += 20_000;
    times.usedMs += 20_000 * share;
    return cpu.note({ ...times }, 0.5)?.used;
  };
  const figures = [0.4, 0.1, 0.4, 0.4, 0.3].map(after);
  expect(figures).toEqual([undefined, undefined, 100, 100, 300]);
});

test.each([
  { quota: 0.5, activeMs: 6_000, used: 400, limit: 500 },
  { quota: 4, activeMs: 6_000, used: 100, limit: 1_000 },
  { quota: Infinity, activeMs: 60_000, used: 400, limit: 1_000 },
])("without a quota below one core, only the main thread counts: %j", (given) => {
  const { activeMs, quota, ...expected } = given;
  const cpu = new CpuUse({ atMs: 0, usedMs: 0, activeMs: 0 });
  expect(cpu.note({ atMs: 60_000, usedMs: 24_000, activeMs }, quota)).toEqual(expected);
});

test.each([
  ["--enable-source-maps", 148],
  ["--max-old-space-size=100", 100],
  ["--max-old-space-size=50 --max_old_space_size=100", 100],
])("with %s, a heap that is said to have 148 MiB ends at %i", (flags, mebibytes) => {
  expect(heapLimit(flags, 148 * MIB)).toBe(mebibytes * MIB);
});

function clockAt(time: { ms: number }): Clock {
  return { nowMs: () => time.ms as ReturnType<Clock["nowMs"]> };
}

test("usage is measured at most every 5 s", () => {
  const time = { ms: 0 };
  let used = 0;
  const gauge = new UsageGauge(() => ({ used: ++used, limit: 9 }), clockAt(time));
  const usedAt = (ms: number): number | undefined => {
    time.ms = ms;
    return gauge.read().find(({ resource }) => resource === "connections")?.used;
  };
  expect([0, 4_999, 5_000].map(usedAt)).toEqual([1, 1, 2]);
});

test("a peer counts as quarantined for 10 s after it said so, or until it says otherwise", () => {
  const time = { ms: 0 };
  const peer = 2 as ServerId;
  const peers = new QuarantinedPeers(clockAt(time));
  const told: string[] = [];
  const standing = peers.watch({
    ...volatileStanding("store"),
    onRefusal: (_peer: ServerId, refusal: { reason: string; details: string }) =>
      void told.push(refusal.reason),
  });
  standing.onRefusal(peer, distrusted("its log is gone"));
  time.ms = 9_999;
  expect(peers.messageOf(peer)).toBe("its log is gone");
  time.ms = 10_000;
  expect(peers.messageOf(peer)).toBeUndefined();
  standing.onRefusal(peer, distrusted("its log is gone"));
  standing.onRefusal(peer, { reason: "notAdded", details: "" });
  expect(peers.messageOf(peer)).toBeUndefined();
  expect(told).toEqual(["distrusted", "distrusted", "notAdded"]);
});
