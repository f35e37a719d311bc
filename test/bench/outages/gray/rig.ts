/** What `gray-failures` needs from each contestant, and the faults that both get alike. */

import { Prng } from "../../../../src/common/base/prng.ts";
import { TcpProxy } from "../../../chaos/faults/tcp-proxy.ts";
import { startProgram } from "../../../kit/processes/child.ts";
import type { Cleanups } from "../../../kit/processes/cleanups.ts";
import { eventually } from "../../../kit/processes/waiting.ts";

export const LEASES = 6;
export const LEASE_MS = 10_000;
/** The default of `connect`. */
export const WRITE_TIMEOUT_MS = 10_000;
export const SETUP_MS = 60_000;

const SYNCS = "fsync,fdatasync";
const FIRST_SYNC_MS = 15_000;

/** Three servers, and clients that reach them only through the proxies. */
export interface Rig {
  readonly pids: readonly number[];
  readonly proxies: readonly TcpProxy[];
  readonly leaderPid: () => Promise<number>;
  /** Rejects unless it is acknowledged. */
  readonly write: () => Promise<unknown>;
  /** How many of the leases their holders have had to give up so far. */
  readonly lostLeases: () => number;
}

export interface SlowDisk {
  /** Rejects unless a sync was really held up. */
  readonly expectFelt: () => Promise<unknown>;
  readonly detach: () => void;
}

export async function proxyTo(address: string, cleanups: Cleanups): Promise<TcpProxy> {
  const proxy = await TcpProxy.start(address, Prng.fromSeed(1));
  cleanups.add(() => proxy.close());
  return proxy;
}

/** Go makes its own system calls, on any thread, so strace follows all threads of both servers. */
export function slowDisk(pid: number, syncMs: number, cleanups: Cleanups): SlowDisk {
  const injection = `-einject=${SYNCS}:delay_enter=${syncMs}ms`;
  const args = ["-f", "-qq", "-esignal=none", `-etrace=${SYNCS}`, injection, `-p${pid}`];
  const strace = startProgram("strace", args, { cleanups, keepsTail: true });
  const detach = (): void => void strace.stop("SIGKILL");
  const isFelt = (): true | undefined => {
    if (strace.output().includes("(DELAYED)")) return true;
    if (strace.isRunning()) return undefined;
    const remedy = "install strace, and run as a user who may trace running processes";
    throw new Error(`no sync can be slowed (${strace.output().trim()}); ${remedy}`);
  };
  return { detach, expectFelt: () => eventually("a sync is slowed", FIRST_SYNC_MS, isFelt) };
}
