/**
 * Faults of a running server's disk: syncs that are slow, fail or never return, and no room. A
 * server whose log could not be written must say so and end (law 29), and must take part again on
 * the same files once the disk is mended.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { comesTrue } from "../../kit/processes/waiting.ts";
import type { ChaosServer, Life } from "../chaos-server.ts";
import { type Disturbance, drawReady, type Injected } from "../faults/disturbance.ts";
import { type SyncTracer, traceSyncs } from "./sync-tracer.ts";

type DiskFault = Required<Pick<Injected, "what" | "heal" | "hasBitten">>;

/** Less than a heartbeat, less than an election timeout, and more than one. */
const DELAYS_MS = [30, 300, 1_500] as const;
/** A stop takes three seconds at most, but other faults may freeze it, one after the other. */
const END_MS = 20_000;
/** While nobody leads nothing is written: a fault that has not bitten stays so much longer. */
const OVERTIME_MS = 4_000;
/** In a trace: of LevelDB's write-ahead file. */
const LOG_SYNC = /sync\(\d+<.*\/raft\/\d+\.log>/;

export const DISK_FAULTS: readonly Disturbance[] = [
  { name: "sync-slow", kind: "fault", instrument: "strace", inject: atDisk(slowSyncs) },
  { name: "sync-failing", kind: "fault", instrument: "strace", inject: atDisk(failSyncs) },
  { name: "sync-hung", kind: "fault", instrument: "strace", inject: atDisk(hangSyncs) },
  {
    name: "disk-full",
    kind: "fault",
    instrument: "tmpfs",
    inject: atDisk(fillDisk, ({ tmpfs }) => tmpfs !== undefined),
  },
];

function atDisk(
  inject: (server: ChaosServer, life: Life, prng: Prng) => DiskFault,
  isFit: (server: ChaosServer) => boolean = () => true,
): Disturbance["inject"] {
  return async (field, prng) => {
    const server = await drawReady(field, prng, (one) => !one.isAiling && isFit(one));
    if (server?.life === undefined || server.isAiling) return undefined;
    const { life } = server;
    const fault = inject(server, life, prng);
    const isOver = (): boolean => fault.hasBitten() || server.life !== life;
    const heal = (): Promise<void> => comesTrue(isOver, OVERTIME_MS).then(fault.heal);
    return { ...fault, servers: [server.id], heal };
  };
}

function slowSyncs(server: ChaosServer, life: Life, prng: Prng): DiskFault {
  const delayMs = prng.pick(DELAYS_MS);
  server.ail();
  const { detach, trace } = traceLife(life, `delay_enter=${delayMs}ms`);
  return {
    what: `server ${server.id}, by ${delayMs} ms`,
    heal: () => detach().then(() => server.recover()),
    hasBitten: () => LOG_SYNC.test(trace()),
  };
}

function failSyncs(server: ChaosServer, life: Life): DiskFault {
  server.ail(lastWords("input/output error|EIO"));
  const { trace } = traceLife(life, "error=EIO");
  const hasBitten = (): boolean => LOG_SYNC.test(trace());
  const heal = async (): Promise<void> => {
    if (hasBitten()) await mustEnd(server, life, "a failed sync of its log");
    await server.restart(() => server.recover());
  };
  return { what: `server ${server.id}`, heal, hasBitten };
}

/** The process is killed while it still waits. */
function hangSyncs(server: ChaosServer, life: Life): DiskFault {
  server.ail();
  const { trace } = traceLife(life, "delay_enter=1000s");
  return {
    what: `server ${server.id}`,
    heal: () => server.restart(() => server.recover()),
    hasBitten: () => LOG_SYNC.test(trace()),
  };
}

function fillDisk(server: ChaosServer, life: Life): DiskFault {
  server.ail(lastWords("no space"));
  server.tmpfs?.fill();
  let hasComplained = false;
  const hasBitten = (): boolean => (hasComplained ||= server.log.hasComplained);
  const heal = async (): Promise<void> => {
    if (hasBitten()) await mustEnd(server, life, "a write that found no room");
    await server.restart(() => {
      server.tmpfs?.free();
      server.recover();
    });
  };
  return { what: `server ${server.id}`, heal, hasBitten };
}

/** A killed process is not gone while strace holds one of its threads. */
function traceLife({ killed, pid }: Life, injection: string): SyncTracer {
  const tracer = traceSyncs(pid, injection);
  if (killed.signal.aborted) void tracer.detach();
  else killed.signal.addEventListener("abort", () => void tracer.detach());
  return tracer;
}

/** Of a server that ends in order for this cause: in its log, and to whoever started it. */
function lastWords(cause: string): RegExp {
  return new RegExp(`("event":"(serverFailed|startFailed)"|^cadastre: ).*(${cause})`, "i");
}

async function mustEnd(server: ChaosServer, life: Life, after: string): Promise<void> {
  if (await comesTrue(() => server.life !== life, END_MS)) return;
  server.accuse(`still runs ${END_MS} ms after ${after}`);
}
