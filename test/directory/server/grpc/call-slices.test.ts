// Turns of the event loop are played by hand, on a virtual clock.
import { expect, onTestFinished, test, vi } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import { CallScope } from "../../../../src/common/wire/call-scope.ts";
import { METHODS } from "../../../../src/common/wire/methods.ts";
import {
  Admission,
  CROWDED_CALLS,
  DEFAULT_LIMITS,
} from "../../../../src/directory/server/transport/grpc/admission.ts";
import {
  CallSlices,
  SLICE_MS,
  SLICE_MS_MAX,
} from "../../../../src/directory/server/transport/grpc/call-slices.ts";
import {
  serveCall,
  type UnaryMethod,
} from "../../../../src/directory/server/transport/grpc/serve-call.ts";
import { systemClock } from "../../../../src/directory/server/transport/system.ts";

function loop() {
  const clock = { ms: 0 };
  const due: (() => void)[] = [];
  const started: string[] = [];
  const slices = new CallSlices({ nowMs: () => clock.ms, atEndOfTurn: (run) => due.push(run) });
  const call = async (name: "lease" | "other", costMs = 1): Promise<void> => {
    const turn = slices.turn(name === "lease");
    if (turn !== undefined) await turn;
    started.push(name);
    clock.ms += costMs;
  };
  const burst = (count: number, ...one: Parameters<typeof call>): void => {
    for (let at = 0; at < count; at++) void call(...one);
  };
  /** Returns the calls that the turn has started. */
  const endTurn = async (): Promise<string[]> => {
    for (const run of due.splice(0)) run();
    await new Promise((resolve) => setImmediate(resolve));
    return started.splice(0);
  };
  return { burst, clock, due, endTurn, slices };
}

test("a burst is served a slice in each turn, and then nothing stays planned", async () => {
  const { burst, due, endTurn } = loop();
  burst(3 * SLICE_MS, "lease");
  for (let turn = 0; turn < 3; turn++) expect(await endTurn()).toHaveLength(SLICE_MS);
  expect(due).toEqual([]);
  burst(1, "other");
  expect(await endTurn()).toEqual(["other"]);
});

test("the wait of lease traffic is measured apart from that of other calls", () => {
  const { burst, clock, slices } = loop();
  burst(SLICE_MS + 1, "other");
  clock.ms += 500;
  burst(1, "lease");
  clock.ms += 300;
  expect([slices.delayMs, slices.leaseDelayMs]).toEqual([800, 300]);
});

test("lease traffic overtakes a backlog, and leaves it one call in each slice", async () => {
  const { burst, endTurn } = loop();
  burst(1_000, "other");
  await endTurn();
  burst(1_000, "lease");
  expect(await endTurn()).toEqual(["other", ...Array<string>(SLICE_MS - 1).fill("lease")]);
});

test("a process that is frozen in every call still serves both kinds in each turn", async () => {
  const { burst, endTurn } = loop();
  burst(5, "other", 500);
  burst(5, "lease", 500);
  expect(await endTurn()).toEqual(["other"]);
  expect(await endTurn()).toEqual(["other", "lease"]);
});

test.each([
  [60, 60],
  [10_000, SLICE_MS_MAX],
])("after %i ms of other work, a slice lasts %i ms", async (otherMs, sliceMs) => {
  const { burst, clock, endTurn } = loop();
  burst(1_000, "other");
  await endTurn();
  clock.ms += otherMs;
  expect(await endTurn()).toHaveLength(sliceMs);
});

function behindServer() {
  const { burst, clock, endTurn, slices } = loop();
  const now = vi.spyOn(systemClock, "nowMs").mockImplementation(() => clock.ms as never);
  onTestFinished(() => now.mockRestore());
  const admission = new Admission(DEFAULT_LIMITS, {
    clock: systemClock,
    timers: { afterReading: (run) => run() },
    callDelayMs: () => slices.delayMs,
  });
  const timeoutsMs: number[] = [];
  const method = {
    row: { ...METHODS.cluster.getStatus, encodeAnswer: () => Buffer.alloc(0) },
    service: (_: unknown, context: CallScope) => ok(timeoutsMs.push(context.timeoutMs)),
    admission,
    admissionClass: "other",
    slices,
  } as unknown as UnaryMethod;
  burst(1, "lease", SLICE_MS);
  const serve = (scope: CallScope) => serveCall(method, Buffer.alloc(0), scope);
  return { admission, clock, endTurn, serve, timeoutsMs };
}

test("a call that was cancelled or ran out of time while it waited is not worked on", async () => {
  const { admission, clock, endTurn, serve, timeoutsMs } = behindServer();
  const cancelled = new CallScope(5_000);
  const answers = [cancelled, new CallScope(300), new CallScope(1_000)].map(serve);
  await endTurn();
  cancelled.cancel();
  clock.ms += 300;
  await endTurn();
  const outcomes = (await Promise.all(answers)).map((one) => (one.ok ? "ok" : one.error.reason));
  expect(outcomes).toEqual(["OVERLOADED", "OVERLOADED", "ok"]);
  expect(timeoutsMs).toEqual([700]);
  expect(admission.calls).toBe(0);
});

test("admission counts the wait for a slice as queue delay", () => {
  const { admission, clock, serve } = behindServer();
  for (let at = 0; at < CROWDED_CALLS; at++) void serve(new CallScope(5_000));
  expect(admission.refusalFor("other", 1_000)).toBeUndefined();
  clock.ms += 101;
  expect(admission.refusalFor("other", 1_000)?.reason).toBe("OVERLOADED");
  expect(admission.refusalFor("keepsRanges", 1_000)).toBeUndefined();
});
