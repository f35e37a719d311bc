/**
 * What some faults need of the machine. Each instrument is proven before the run begins; where one
 * does not work, its faults are left out, and the report says why.
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, statfsSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { comesTrue } from "../../kit/processes/waiting.ts";
import { setWallClock, sweepWallClock, wallClockEnv } from "../../kit/processes/wall-clock.ts";
import { traceSyncs } from "./sync-tracer.ts";
import { Tmpfs } from "./tmpfs.ts";

export type Instrument = "faketime" | "strace" | "tmpfs";

/** Of probe.cjs. */
interface Reading {
  readonly failure?: string;
  readonly wallMs: number;
  readonly monotonicMs: number;
}

interface Probe {
  readonly pid: number;
  readonly clockFile: string;
  readonly read: () => Promise<Reading>;
}

type EnvOf = (clockFile: string) => Record<string, string>;

const PROOFS: Record<Instrument, () => Promise<void> | void> = {
  faketime: () => proveClockStep(wallClockEnv),
  strace: proveFailingSync,
  tmpfs: proveFullDisk,
};
const PROOF_MS = 10_000;
const STEP_MS = 3_600_000;

/** By name, the faults that cannot be made here, and why not. */
export async function leftOutOf(
  faults: readonly { readonly name: string; readonly instrument?: Instrument }[],
): Promise<Readonly<Record<string, string>>> {
  const leftOut: Record<string, string> = {};
  for (const [instrument, prove] of Object.entries(PROOFS)) {
    const needy = faults.filter((fault) => fault.instrument === instrument);
    try {
      if (needy.length > 0) await prove();
    } catch (error) {
      const why = String(error).trim().split("\n", 2).join("; ");
      for (const { name } of needy) leftOut[name] = `${instrument} does not work here (${why})`;
    }
  }
  return leftOut;
}

/** The wall clock steps, while the monotonic one advances by what ours does, no more or less. */
export function proveClockStep(envOf: EnvOf): Promise<void> {
  return withProbe(envOf, async ({ clockFile, read }) => {
    const outerMs = performance.now();
    const before = await read();
    const innerMs = performance.now();
    setWallClock(clockFile, STEP_MS / 1_000);
    const isAhead = async (): Promise<boolean> => (await read()).wallMs > Date.now() + STEP_MS / 2;
    if (!(await comesTrue(isAhead, PROOF_MS))) throw new Error("the wall clock does not step");
    const leastMs = performance.now() - innerMs;
    const passedMs = (await read()).monotonicMs - before.monotonicMs;
    const mostMs = performance.now() - outerMs;
    if (passedMs < leastMs || passedMs > mostMs) throw new Error("the monotonic clock is not real");
  });
}

function proveFailingSync(): Promise<void> {
  return withProbe(undefined, async ({ pid, read }) => {
    // Its threads are there from the first sync on.
    await read();
    const { detach, trace } = traceSyncs(pid, "error=EIO");
    const hasFailed = await comesTrue(async () => (await read()).failure === "EIO", PROOF_MS);
    await detach();
    if (!hasFailed) throw new Error(`no sync fails: ${trace()}`);
  });
}

function proveFullDisk(): void {
  const tmpfs = new Tmpfs();
  try {
    tmpfs.fill();
    if (statfsSync(tmpfs.dir).bavail > 0) throw new Error("it does not get full");
  } finally {
    tmpfs.release();
  }
}

async function withProbe(
  envOf: EnvOf | undefined,
  prove: (probe: Probe) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(path.join(os.tmpdir(), "cadastre-probe-"));
  try {
    const clockFile = path.join(folder, "clock");
    setWallClock(clockFile, 0);
    const options = { execArgv: [], env: { ...process.env, ...envOf?.(clockFile) } };
    const child = fork(new URL("probe.cjs", import.meta.url), [path.join(folder, "file")], options);
    const { pid = 0 } = child;
    const read = async (): Promise<Reading> => {
      child.send("read");
      const said = await once(child, "message", { signal: AbortSignal.timeout(PROOF_MS) });
      return said[0] as Reading;
    };
    await prove({ pid, clockFile, read }).finally(() => {
      child.kill("SIGKILL");
      sweepWallClock(pid);
    });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
