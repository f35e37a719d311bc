// The pace at which waiting requests go to a restarted service, in virtual time.

import { expect, test } from "vitest";
import { RequestHold, type Verdict } from "../../../src/cli/sidecar/memory/request-hold.ts";
import type { Call } from "../../../src/library/proxy/caller/call.ts";
import type { UpstreamOptions } from "../../../src/library/proxy/upstream-request.ts";
import type { SendUpstream } from "../../../src/library/proxy/service/upstream.ts";
import { VirtualClock } from "../../../src/testing/index.ts";

const COUNT = 100;
/** TCP repeats a connection attempt after so long, if the listen backlog was full. */
const SYN_RETRY_MS = 1_000;

/** The service takes `acceptMs` for each connection, and answers `answerMs` after that. */
async function release(backlog: number, acceptMs: number, answerMs: number) {
  const timers = new VirtualClock();
  const seen = { connecting: 0, connectingMax: 0, connected: 0, lastMs: 0 };
  const startMs = timers.nowMs();
  let freeAtMs = startMs;
  const send = (_address: string, _call: Call, { onAccepted }: UpstreamOptions) => {
    seen.connectingMax = Math.max(seen.connectingMax, ++seen.connecting);
    const outcome = new Promise((resolve) => {
      const connect = (): void => {
        const nowMs = timers.nowMs();
        if (freeAtMs - nowMs > backlog * acceptMs) return void timers.after(SYN_RETRY_MS, connect);
        freeAtMs = Math.max(freeAtMs, nowMs) + acceptMs;
        timers.after(freeAtMs - nowMs + answerMs, () => resolve({ ok: true }));
        seen.connecting--;
        seen.connected++;
        seen.lastMs = nowMs - startMs;
        onAccepted?.();
      };
      connect();
    });
    return { outcome };
  };
  let verdict: Verdict = "hold";
  const parts = { timers, upstream: { address: "service:80" }, isLeaving: () => false };
  const hold = new RequestHold({ ...parts, send: send as SendUpstream, judge: () => verdict });
  for (let count = 0; count < COUNT; count++) hold.send({ from: "outside" } as Call, {});
  verdict = "send";
  void hold.review();
  await timers.advance(600_000);
  return seen;
}

test.each([
  ["a large backlog and long polls", 511, 0, 30_000, 250],
  ["a small backlog and one quick thread", 5, 10, 0, 2_500],
  ["a small backlog and one slow thread", 5, 200, 0, 22_000],
  ["a small backlog and a thread for each long poll", 5, 5, 30_000, 3_000],
])("a service with %s gets one connection at a time", async (_, backlog, acceptMs, ...rest) => {
  const [answerMs, limitMs] = rest;
  const seen = await release(backlog, acceptMs, answerMs);
  expect(seen).toMatchObject({ connected: COUNT, connectingMax: 1 });
  expect(seen.lastMs).toBeLessThan(limitMs);
});
