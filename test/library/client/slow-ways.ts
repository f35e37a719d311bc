// Slow and lossy ways to fake servers, as a process with pauses meets them: after a pause its
// timers run first, and then it reads what has arrived.
import { afterListening } from "../../../src/library/client/calls/own-time.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { there } from "../../kit/there.ts";
import { type FakeNetwork, refuse } from "./support.ts";

/** The time of a call there and back, read when it is sent. Infinity: it is lost. */
export type RoundTrip = (address: string, method: string) => number;

/** Puts the ways in front of the handlers that the network has now. */
export function slowWays(network: FakeNetwork, roundTrip: RoundTrip, own?: ProcessClock): void {
  const { clock, handlers } = network;
  const caller = { clock: own ?? clock, timers: own ?? clock };
  const enter = (run: () => void): void => (own ? own.enter(run) : run());
  for (const address of handlers.keys()) {
    const serve = there(handlers.get(address));
    handlers.set(address, (method, request, context) => {
      return new Promise((resolve) => {
        afterListening(caller, context.timeoutMs, () => resolve(refuse("UNCERTAIN")));
        const halfMs = roundTrip(address, method) / 2;
        if (halfMs === Infinity) return;
        clock.after(halfMs, () => {
          const answer = serve(method, request, context);
          const read = (): void => void clock.after(0, () => enter(() => resolve(answer)));
          clock.after(halfMs, () => enter(read));
        });
      });
    });
  }
}

/** Blocks the process in steps, with a millisecond between two, for about this long. */
export async function inSteps(
  own: ProcessClock,
  pass: (ms: number) => Promise<void>,
  { stepMs, forMs }: { readonly stepMs: number; readonly forMs: number },
): Promise<void> {
  for (let passedMs = 0; passedMs < forMs; passedMs += stepMs) {
    own.pause();
    await pass(stepMs);
    own.resume();
    await pass(1);
  }
}
