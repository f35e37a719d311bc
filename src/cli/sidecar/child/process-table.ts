/**
 * The operating system's table of processes: from /proc on Linux, and from `ps` elsewhere. Any
 * process may end between two reads, so a missing file is never an error.
 */

import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";

/** The system reuses process ids, so a process is known by its id and its start time together. */
export interface ProcessId {
  readonly pid: number;
  readonly start: string;
}

export interface ProcessEntry extends ProcessId {
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly isStopped: boolean;
}

/** Whether a process has a listening socket open. undefined: the system does not tell us. */
export type HoldsPort = (pid: number) => boolean | undefined;

export interface ProcessTable {
  /** Living processes: all, or at least those below `ancestor`. undefined: there is no table. */
  list(ancestor?: number): readonly ProcessEntry[] | undefined;
  startOf(pid: number): string | undefined;
  /** Returns a reader of the NAME=value words with which the present processes were started. */
  environments(): (pid: number) => readonly string[];
  /** False: SIGTERM ends the process at once, so it cannot pass the signal on. */
  handlesTerm(entry: ProcessEntry): boolean;
  holdersOf(port: number): HoldsPort;
}

export type TableKind = "proc" | "ps" | "none";

export const SHELL_NAME: RegExp = /^(?:a|ba|da|k|z)?sh$/;
const LISTINGS_MAX = 20;
const SIGTERM_BIT = 1 << 14;
const TCP_LISTEN = "0A";
const GONE_OR_HIDDEN = new Set(["ENOENT", "ESRCH", "EACCES", "EPERM"]);

/** A /proc of another PID namespace has other ids than `kill` takes, and `ps` would read it too. */
export function systemTableKind(): TableKind {
  if (process.platform !== "linux") return process.platform === "win32" ? "none" : "ps";
  return linkOf("/proc/self") === String(process.pid) ? "proc" : "none";
}

export function tableOf(kind: TableKind): ProcessTable {
  return { proc: PROC_TABLE, ps: PS_TABLE, none: NO_TABLE }[kind];
}

export function sendSignal(pid: number, signal: NodeJS.Signals | 0): "sent" | "denied" | "gone" {
  try {
    process.kill(pid, signal);
    return "sent";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM" ? "denied" : "gone";
  }
}

function ifVisible<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (GONE_OR_HIDDEN.has((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

export function textOf(file: string): string {
  return ifVisible(() => readFileSync(file, "utf8")) ?? "";
}

export function linkOf(file: string): string | undefined {
  return ifVisible(() => readlinkSync(file));
}

export function numbersIn(folder: string): number[] | undefined {
  return ifVisible(() => readdirSync(folder).map(Number).filter(Number.isInteger));
}

const PROC_TABLE: ProcessTable = {
  list(ancestor) {
    // Where the kernel lists children, the cost follows the size of the tree, not of the machine.
    const hasChildren = existsSync(`/proc/self/task/${process.pid}/children`);
    const top = hasChildren ? ancestor : undefined;
    const seen = new Map<number, ProcessEntry | undefined>();
    const visit = (pid: number): void => {
      if (seen.has(pid)) return;
      seen.set(pid, procEntry(pid, top));
      if (top !== undefined) childrenOf(pid).forEach(visit);
    };
    // A process may fork and end between the listing and our read, so list until nothing is new.
    for (let round = 0, size = -1; size < seen.size && round < LISTINGS_MAX; round++) {
      size = seen.size;
      (top === undefined ? numbersIn("/proc") : childrenOf(top))?.forEach(visit);
    }
    return [...seen.values()].filter((entry) => entry !== undefined);
  },
  startOf: (pid) => procEntry(pid, undefined)?.start,
  environments: () => (pid) => textOf(`/proc/${pid}/environ`).split("\0"),
  handlesTerm({ pid }) {
    const masks = textOf(`/proc/${pid}/status`).matchAll(/^Sig(?:Blk|Ign|Cgt):.*(\w{4})$/gm);
    if ([...masks].some(([, mask = ""]) => (parseInt(mask, 16) & SIGTERM_BIT) !== 0)) return true;
    // While a process waits for blocked signals, as tini does, none of its masks shows them.
    return textOf(`/proc/${pid}/wchan`).includes("sigtimedwait");
  },
  holdersOf(port) {
    const sockets = listenersOn(port);
    if (sockets === undefined) return () => undefined;
    return (pid) => {
      if (linkOf(`/proc/${pid}/exe`) === undefined) return undefined;
      const folder = `/proc/${pid}/fd`;
      return numbersIn(folder)?.some((fd) => sockets.has(linkOf(`${folder}/${fd}`) ?? ""));
    };
  },
};

/** The sockets that listen on a port, also those of hidden processes. undefined: not on Linux. */
export function listenersOn(port: number): ReadonlySet<string> | undefined {
  const text = textOf("/proc/net/tcp") + textOf("/proc/net/tcp6");
  if (text === "") return undefined;
  const hex = port.toString(16).toUpperCase().padStart(4, "0");
  const rows = text.matchAll(new RegExp(`:${hex} \\S+ ${TCP_LISTEN}(?: +\\S+){5} +(\\d+)`, "g"));
  return new Set([...rows].map(([, inode]) => `socket:[${inode}]`));
}

function childrenOf(pid: number): number[] {
  return (numbersIn(`/proc/${pid}/task`) ?? []).flatMap((thread) =>
    textOf(`/proc/${pid}/task/${thread}/children`).split(" ").filter(Boolean).map(Number),
  );
}

function procEntry(pid: number, ancestor: number | undefined): ProcessEntry | undefined {
  const stat = textOf(`/proc/${pid}/stat`);
  if (stat === "") {
    // The mount option `hidepid` hides another user's process, but its parent still lists it.
    const isHidden = ancestor !== undefined && sendSignal(pid, 0) !== "gone";
    return isHidden ? opaqueEntry(pid, ancestor) : undefined;
  }
  const nameEnd = stat.lastIndexOf(")");
  const fields = stat.slice(nameEnd + 2).split(" ");
  const [state = "", parent, group, session] = fields;
  // A process whose first thread has ended shows as a zombie while its other threads run.
  if ("ZX".includes(state) && Number(fields[17]) <= 1) return undefined;
  return {
    pid,
    start: fields[19] ?? "",
    name: stat.slice(stat.indexOf("(") + 1, nameEnd),
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    isStopped: "Tt".includes(state),
  };
}

/** Stands for a process, or with a negative id a group, of which we know only that it exists. */
export function opaqueEntry(pid: number, parent: number): ProcessEntry {
  return { pid, start: "", name: "unknown", parent, group: pid, session: pid, isStopped: false };
}

const PS_COLUMNS = ["pid", "ppid", "pgid", "stat", "lstart", "ucomm"];

const PS_TABLE: ProcessTable = {
  list: () =>
    ps("ax", PS_COLUMNS)?.flatMap(([pid, row]) => {
      const [parent, groupText, state = "", ...rest] = row.split(/ +/);
      if (state.startsWith("Z")) return [];
      const [start, name] = [rest.slice(0, 5).join("-"), rest.slice(5).join(" ")];
      const [group, isStopped] = [Number(groupText), state.startsWith("T")];
      // macOS does not show sessions. A process group lies within one, and so can stand in for it.
      return { pid, start, name, parent: Number(parent), group, session: group, isStopped };
    }),
  startOf: (pid) => PS_TABLE.list()?.find((entry) => entry.pid === pid)?.start,
  environments() {
    // The environment follows the arguments, which must not be taken for it.
    const [whole, args] = ["axeww", "axww"].map((flags) => new Map(ps(flags, ["pid", "command"])));
    return (pid) => (whole?.get(pid) ?? "").slice(args?.get(pid)?.length ?? Infinity).split(" ");
  },
  handlesTerm: ({ name }) => !SHELL_NAME.test(name),
  holdersOf(port) {
    const { error, stdout } = run("lsof", ["-nP", "-t", `-iTCP:${port}`, "-sTCP:LISTEN"]);
    return (pid) => (error === undefined ? stdout.split("\n").includes(String(pid)) : undefined);
  },
};

/** Each process's id and the rest of its row. undefined: `ps` is not installed. */
function ps(flags: string, columns: readonly string[]): [number, string][] | undefined {
  const { error, pid, stdout } = run("ps", [flags, ...columns.flatMap((one) => ["-o", `${one}=`])]);
  if (error?.code === "ENOENT") return undefined;
  if (error !== undefined || stdout === "") throw error ?? new Error("ps has listed no process");
  return [...stdout.matchAll(/^ *(\d+) +(.*?) *$/gm)]
    .map(([, id, row = ""]): [number, string] => [Number(id), row])
    .filter(([id]) => id !== pid);
}

function run(
  program: string,
  args: readonly string[],
): { error?: NodeJS.ErrnoException; pid: number; stdout: string } {
  const env = { PATH: "/bin:/usr/bin:/usr/sbin", TZ: "UTC" };
  return spawnSync(program, args, { encoding: "utf8", env, maxBuffer: Infinity, timeout: 10_000 });
}

const NO_TABLE: ProcessTable = {
  list: () => undefined,
  startOf: () => undefined,
  environments: () => () => [],
  handlesTerm: () => true,
  holdersOf: () => () => undefined,
};
