/**
 * Signal handling for storage nodes. All nodes of a process share one listener per signal.
 *
 * Adding a listener turns off Node's default of exiting, so we restore it: once the nodes have
 * left, the process ends by the same signal, or with exit code 1 if a node has given unsaved state
 * up. If the application has a listener of its own, it has taken charge of exiting. The nodes still
 * leave, and the application awaits `node.leave()`.
 */

import { constants } from "node:os";

/** Resolves to false if the node has given unsaved state up. */
type Leave = () => Promise<boolean>;

const subscribers = new Map<NodeJS.Signals, Set<Leave>>();
/** Signals being handled. One Ctrl-C arrives twice under npm, from the terminal and from npm. */
const handling = new Set<NodeJS.Signals>();

/** Calls `leave` when one of the signals arrives. The returned function unsubscribes. */
export function onSignals(signals: readonly NodeJS.Signals[], leave: Leave): () => void {
  for (const signal of signals) {
    if (!subscribers.has(signal)) {
      // First in line, so that we can still count the application's `once` listeners.
      process.prependListener(signal, onSignal);
      subscribers.set(signal, new Set());
    }
    subscribers.get(signal)?.add(leave);
  }
  return () => {
    for (const signal of signals) {
      subscribers.get(signal)?.delete(leave);
      if (subscribers.get(signal)?.size === 0 && !handling.has(signal)) stopListening(signal);
    }
  };
}

function onSignal(signal: NodeJS.Signals): void {
  if (handling.has(signal)) return;
  handling.add(signal);
  void leaveAll(signal, process.listenerCount(signal) === 1);
}

async function leaveAll(signal: NodeJS.Signals, shouldExit: boolean): Promise<void> {
  const leaves = [...(subscribers.get(signal) ?? [])];
  const results = await Promise.allSettled(leaves.map((leave) => leave()));
  handling.delete(signal);
  if (shouldExit || subscribers.get(signal)?.size === 0) stopListening(signal);
  if (!shouldExit) return;
  if (results.some((one) => one.status === "fulfilled" && !one.value)) process.exit(1);
  process.kill(process.pid, signal);
  // Process 1 of a container ignores a signal that it has no listener for.
  process.exit(128 + constants.signals[signal]);
}

function stopListening(signal: NodeJS.Signals): void {
  process.off(signal, onSignal);
  subscribers.delete(signal);
}
