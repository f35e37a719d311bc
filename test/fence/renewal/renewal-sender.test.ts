// What the sender tells its session of refusals that meet overlapping or earlier renewals.
import { expect, test } from "vitest";
import { failed } from "../../../src/common/base/result.ts";
import { LEASE_CALL, type LeaseCallOptions } from "../../../src/library/client/calls/lease-call.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError, localRefusal } from "../../../src/library/client/errors.ts";
import {
  DirectSender,
  type RenewedSession,
} from "../../../src/library/fence/renewal/renewal-sender.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import type { Reason } from "../../../src/common/wire/errors.ts";
import { there } from "../../there.ts";
import { revision } from "../support.ts";

function refusalOf(reason: Reason) {
  return localRefusal(reason, reason, { metadata: { last_sequence: "2" } });
}

function start() {
  const calls: { refuse(reason: Reason): void; refuseLate(reason: Reason): void }[] = [];
  const renew = (_request: unknown, options: LeaseCallOptions) =>
    new Promise((_resolve, reject) => {
      const refuse = (reason: Reason): void => {
        const rest = { outcome: "unknown", attempts: [], requestId: undefined } as const;
        reject(new CoordinationError({ refusal: refusalOf(reason), ...rest }));
      };
      options.signal?.addEventListener("abort", () => refuse("UNCERTAIN"));
      const { onAnswer } = there(options[LEASE_CALL]?.late);
      calls.push({ refuse, refuseLate: (reason) => onAnswer(failed(refusalOf(reason))) });
    });
  const session = { clock: new VirtualClock(), stopped: new AbortController().signal };
  const client = { ownership: { renew } } as unknown as Client;
  const parts = { ...(session as unknown as RenewedSession), client, freshNonce: () => 1 };
  const sender = new DirectSender(parts, () => {});
  const send = async () => {
    const limits = { deadlineMs: 3_000, attemptMs: 1_000, leaseMs: 10_000 };
    return (await sender.send({ asOf: revision(1), except: [] }, limits))?.failure.reason;
  };
  return { send, call: (at: number) => there(calls[at]) };
}

test.each([
  ["LATE_COPY", "UNCERTAIN"],
  ["VIEW_TOO_OLD", "UNCERTAIN"],
  ["NO_SESSION", "NO_SESSION"],
] as const)("after a late %s, the next silent renewal ends with %s", async (late, told) => {
  const { send, call } = start();
  const first = send();
  call(0).refuse("UNCERTAIN");
  await first;
  const second = send();
  call(0).refuseLate(late);
  call(1).refuse("UNCERTAIN");
  expect(await second).toBe(told);
});

test("a renewal that its successor has overtaken has not failed", async () => {
  const { send, call } = start();
  const [first] = [send(), send()];
  call(0).refuse("LATE_COPY");
  expect(await first).toBeUndefined();
});
