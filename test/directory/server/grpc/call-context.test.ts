import { expect, test } from "vitest";
import { timeLeftMs } from "../../../../src/directory/server/transport/grpc/call-context.ts";
import { CallScope } from "../../../../src/common/wire/call-scope.ts";

test.each([
  ["no deadline gets the default", Infinity, 5_000],
  ["one that is no number, too", NaN, 5_000],
  ["a near one is kept", 1_250, 250],
  ["a far one is cut", 10 ** 9, 60_000],
  ["a past one is negative", 400, -600],
])("%s", (_, deadline, expected) => {
  expect(timeLeftMs(deadline, 1_000)).toBe(expected);
});

test("the signal tells of a cancellation before and after it is asked for", () => {
  const early = new CallScope(1);
  early.cancel();
  expect([early.signal.aborted, early.isAbandoned()]).toEqual([true, true]);

  const late = new CallScope(1);
  const { signal } = late;
  expect([signal.aborted, late.isAbandoned()]).toEqual([false, false]);
  late.cancel();
  expect(signal.aborted).toBe(true);
});

test("a stream that closes after the answer aborts nothing", () => {
  const scope = new CallScope(1);
  const { signal } = scope;
  scope.settle();
  scope.cancel();
  expect(signal.aborted).toBe(false);
});
