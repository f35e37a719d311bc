// What the scripts of package.json start, and how that ends with them. Plain JavaScript on Node's
// own modules, as bootstrap.mjs, which uses it.
import { spawn } from "node:child_process";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "..");
/** A terminal and npm both pass on one Ctrl-C; a signal this much later is a second one. */
const REPEATED_SIGNAL_MS = 1_000;
/** Windows has none, and a detached process loses its console there. */
const HAS_PROCESS_GROUPS = process.platform !== "win32";

/** A step of a script cannot go on; its message says all that there is to say. */
export class StepFailed extends Error {}

/** Answers the exit code; a signal counts as in a shell. */
export function run(file, args) {
  return untilEnd(spawn(file, args, { cwd: ROOT, stdio: "inherit" }));
}

/** Who asks us to end ends the child, and what would come after it. */
async function untilEnd(child) {
  let isAsked = false;
  const end = () => {
    isAsked = true;
    child.kill("SIGTERM");
  };
  process.on("SIGTERM", end);
  const exitCode = await exitCodeOf(child).finally(() => process.off("SIGTERM", end));
  if (isAsked) throw new StepFailed("cadastre: stopped before the end");
  return exitCode;
}

function exitCodeOf(child) {
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", (code, signal) => resolve(code ?? 128 + os.constants.signals[signal]));
  });
}

/**
 * Runs a long-lived process so that ending us ends it, and all that it started. It has a process
 * group of its own: a terminal's Ctrl-C reaches it once, through us, and not a second time from
 * the terminal or from npm. The channel tells it when we are killed outright.
 */
export async function supervise(args) {
  const child = spawn(process.execPath, args, {
    cwd: ROOT,
    detached: HAS_PROCESS_GROUPS,
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  let firstSignalAtMs;
  const onSignal = (signal) => {
    const nowMs = performance.now();
    if (firstSignalAtMs === undefined) {
      firstSignalAtMs = nowMs;
      child.kill(signal);
    } else if (nowMs - firstSignalAtMs > REPEATED_SIGNAL_MS) {
      killGroup(child.pid);
    }
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, onSignal);
  const exitCode = await exitCodeOf(child);
  killGroup(child.pid);
  return exitCode;
}

function killGroup(pid) {
  if (!HAS_PROCESS_GROUPS) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch (error) {
    if (error.code !== "ESRCH") throw error;
  }
}
