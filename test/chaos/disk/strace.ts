/**
 * Runs Node under strace: to record what it does to the files below a folder, or to fail one call.
 *
 * Calls of several threads overlap. Each counts when it has returned, and a sync covers only what
 * had returned when it began.
 */

import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { relative } from "node:path";

/** Paths are relative to the recorded folder, which itself is ".". */
export type Call =
  | { readonly kind: "mkdir" | "unlink"; readonly path: string }
  | { readonly kind: "create"; readonly path: string; readonly truncates: boolean }
  | { readonly kind: "rename"; readonly path: string; readonly to: string }
  /** Without an offset: at the end. */
  | {
      readonly kind: "write";
      readonly path: string;
      readonly bytes: Buffer;
      readonly offset?: number;
    }
  /** It began when `covers` calls had returned. */
  | { readonly kind: "sync"; readonly path: string; readonly covers: number }
  /** A line of standard output. */
  | { readonly kind: "said"; readonly word: string };

/** Node's arguments, and what is added to its environment. */
export interface Program {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

const TRACED = "/^(open|mkdir|unlink|rename)(at2?)?$,write,pwrite64,fsync,fdatasync";
const RUN_MS_MAX = 100_000;
const UNFINISHED = " <unfinished ...>";

export function record(program: Program, root: string): Call[] {
  const file = `${root}.trace`;
  strace(["--seccomp-bpf", "-y", "-xx", "-s1000000", `-etrace=${TRACED}`, `-o${file}`], program);
  const calls = parseTrace(readFileSync(file, "latin1"), root);
  rmSync(file);
  return calls;
}

/** The nth such call on a file, from 1, finds the disk full. Answers the lines of the output. */
export function runFailing(
  program: Program,
  { call, path, nth }: { call: "write" | "fdatasync"; path: string; nth: number },
): string[] {
  const injection = `-einject=${call}:error=ENOSPC:when=${nth}`;
  // strace counts for each thread by itself.
  const env = { ...program.env, UV_THREADPOOL_SIZE: "1" };
  return strace([`-etrace=${call}`, injection, `-P${path}`, "-o/dev/null"], { ...program, env });
}

function strace(flags: readonly string[], { args, env }: Program): string[] {
  const run = spawnSync("strace", ["-f", "-qq", ...flags, process.execPath, ...args], {
    // What goes through io_uring is no system call.
    env: { ...process.env, ...env, UV_USE_IO_URING: "0" },
    encoding: "utf8",
    timeout: RUN_MS_MAX,
  });
  if (run.error !== undefined) {
    throw new Error(`${run.error.message}: this needs Linux and Debian's package strace`);
  }
  if (run.status !== 0 && run.signal !== "SIGKILL") throw new Error(`under strace: ${run.stderr}`);
  return run.stdout.trim().split("\n");
}

/** Of the output of `strace -f -y -xx`. */
export function parseTrace(trace: string, root: string): Call[] {
  const calls: Call[] = [];
  const begun = new Map<string, { text: string; covers: number }>();
  for (const line of trace.split("\n")) {
    const [, thread = "", resumed, rest = ""] =
      /^(\d+) +(<\.\.\. \w+ resumed>)?(.*)/.exec(line) ?? [];
    if (rest.endsWith(UNFINISHED)) {
      begun.set(thread, { text: rest.slice(0, -UNFINISHED.length), covers: calls.length });
      continue;
    }
    const start = resumed === undefined ? undefined : begun.get(thread);
    const call = parseCall((start?.text ?? "") + rest, root, start?.covers ?? calls.length);
    if (call !== undefined) calls.push(call);
  }
  return calls;
}

/** Undefined for what failed, changes nothing, or happens elsewhere. */
function parseCall(text: string, root: string, covers: number): Call | undefined {
  const [, name, args = "", result] = /^(\w+?)(?:at2?)?\((.*)\) += (\d+)/.exec(text) ?? [];
  if (name === undefined) return undefined;
  const [, first = "", , second = ""] = args.split('"');
  const [, descriptor, opened] = /^(\d+)<([^>]*)>/.exec(args) ?? [];
  if (descriptor === "1") return { kind: "said", word: unhex(first).toString().trim() };
  const absolute = unhex(opened ?? first).toString();
  if (!`${absolute}/`.startsWith(`${root}/`)) return undefined;
  const path = relative(root, absolute) || ".";
  const bytes = unhex(first).subarray(0, Number(result));
  switch (name) {
    case "open":
      if (!args.includes("O_CREAT")) return undefined;
      return { kind: "create", path, truncates: args.includes("O_TRUNC") };
    case "mkdir":
    case "unlink":
      return { kind: name, path };
    case "rename":
      return { kind: name, path, to: relative(root, unhex(second).toString()) };
    case "write":
      return { kind: name, path, bytes };
    case "pwrite64":
      return { kind: "write", path, bytes, offset: Number(args.split(",").at(-1)) };
    case "fsync":
    case "fdatasync":
      return { kind: "sync", path, covers };
    default:
      throw new Error(`${name} is traced and has no meaning: give it one in parseCall`);
  }
}

function unhex(text: string): Buffer {
  return Buffer.from(text.replaceAll("\\x", ""), "hex");
}
