/** The failover loop against scripted servers: who is asked when, and whose answer is final. */

import { expect, test, vi } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import { text } from "../../../../src/common/base/codec.ts";
import { failed, ok, type Result } from "../../../../src/common/base/result.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import type { ForwardAnswer, Forwarder } from "../../../../src/directory/replica/ports.ts";
import { ShardHolders } from "../../../../src/directory/server/groups/holders.ts";
import { NOT_LEADER } from "../../../../src/directory/server/peers/dispatcher.ts";
import { callPeer, PATIENCE_MS } from "../../../../src/directory/server/peers/failover.ts";
import { binaryCodecs, type PeerMethod } from "../../../../src/directory/server/peers/methods.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import type { Refusal } from "../../../../src/common/wire/api.ts";
import { outcomeToBytes } from "../../../../src/common/wire/proxied-read.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import { there } from "../../../kit/there.ts";

const DEADLINE_MS = 10_000;
const codecs = binaryCodecs(text, text);
type Script = readonly [afterMs: number, answer: ForwardAnswer];

function says(outcome: Result<string, Refusal>, afterMs = 0): Script {
  return [afterMs, { kind: "applied", index: 1 as never, result: outcomeToBytes(outcome, codecs) }];
}
const LOST = { kind: "failed", outcome: "unknown", reason: "deadlineExceeded" } as const;
const FROZEN: Script = [Infinity, LOST];
const DOWN: Script = [0, { kind: "failed", outcome: "notApplied", reason: "unreachable" }];
const OLD: Script = [0, NOT_LEADER];
const BEHIND = says(failed(refusal("TRANSIENT", "behind")));
const LACKS = says(failed(refusal("TRANSIENT", "none", { metadata: { cause: "noReplica" } })));
const MISSING = says(failed(refusal("NOT_FOUND", "missing")));
const FINE = says(ok("fine"));
const SLOW = says(ok("slow"), 3_000);

/** The scripts belong to servers 2, 3 and so on. Only frozen servers miss the holders' poll. */
function serversWith(...scripts: readonly Script[]) {
  const clock = new VirtualClock();
  const asked: number[] = [];
  const discarded: string[] = [];
  const forwarder: Forwarder = {
    forward: (server, { timeoutMs }) => {
      asked.push(server);
      const [afterMs, answer] = there(scripts[server - 2]);
      return new Promise((resolve) => {
        clock.after(Math.min(afterMs, timeoutMs), () => resolve(answer));
      });
    },
  };
  const ports = { clock, timers: clock, forwarder };
  const holders = new ShardHolders({
    ...ports,
    self: 1 as ServerId,
    others: () => scripts.map((_, at) => (at + 2) as ServerId),
    rootState: () => new RootMachine().state,
    held: () => [],
    remote: () => [],
    knownLeader: () => 3 as ServerId,
  });
  holders.isSilent = (server) => scripts[server - 2] === FROZEN;
  const call = async (rules: Partial<PeerMethod<string, string>>, request = "", isGone = false) => {
    const method = {
      name: "Test",
      framing: "held",
      target: "holder",
      retry: "hedge",
      codecs,
      serve: () => ok(""),
      ...rules,
    } as const;
    const startMs = clock.nowMs();
    const discard = (late: string) => void discarded.push(late);
    const ended = callPeer(
      { ...ports, holders },
      { group: 1 as GroupId, method, request, discard },
      { timeoutMs: DEADLINE_MS, isAbandoned: () => isGone },
    ).then((one) => ({ said: one.ok ? one.value : one.error.reason, ms: clock.nowMs() - startMs }));
    await clock.advance(2 * DEADLINE_MS);
    return { ...(await ended), asked: asked.splice(0) };
  };
  return { call, clock, discarded };
}

test.each([
  ["asks no second server after an answer", [FINE, FINE], "fine", 0, [2]],
  [
    "passes servers that cannot answer",
    [DOWN, OLD, LACKS, BEHIND, FINE],
    "fine",
    0,
    [2, 3, 4, 5, 6],
  ],
  ["takes a lasting error as final", [MISSING, FINE], "NOT_FOUND", 0, [2]],
  ["gets past frozen servers", [FROZEN, FROZEN, FINE], "fine", 2 * PATIENCE_MS, [2, 3, 4]],
  ["still takes a slow server's answer", [SLOW, DOWN, FROZEN], "slow", 3_000, [2, 3, 4]],
  [
    "does not hold an error for a frozen server",
    [BEHIND, FROZEN],
    "TRANSIENT",
    PATIENCE_MS,
    [2, 3],
  ],
  ["waits for a slow server although another is behind", [SLOW, BEHIND], "slow", 3_000, [2, 3]],
  ["ends at its deadline", [FROZEN, FROZEN], "TRANSIENT", DEADLINE_MS, [2, 3]],
])("a read %s", async (_what, scripts, said, ms, asked) => {
  expect(await serversWith(...scripts).call({})).toEqual({ said, ms, asked });
});

test.each([
  ["passes servers that did nothing", [DOWN, OLD, LACKS, FINE], "fine", 0, [2, 3, 4, 5]],
  ["is not sent twice when its answer is lost", [[0, LOST] as const, FINE], "UNCERTAIN", 0, [2]],
  ["waits for a slow server", [SLOW, FINE], "slow", 3_000, [2]],
  ["does not wait for a frozen server", [FROZEN, FINE], "UNCERTAIN", PATIENCE_MS, [2]],
  ["leaves a transient error to its caller", [BEHIND, FINE], "TRANSIENT", 0, [2]],
])("a mutation %s", async (_what, scripts, said, ms, asked) => {
  expect(await serversWith(...scripts).call({ retry: "ifNotApplied" })).toEqual({
    said,
    ms,
    asked,
  });
});

test("the server that answered last is asked first", async () => {
  const { call } = serversWith(BEHIND, FROZEN, FINE);
  await call({});
  expect(await call({})).toEqual({ said: "fine", ms: 0, asked: [4] });
});

test("the late answer of a hedged attempt is handed over, so that its cursor is closed", async () => {
  const { call, discarded } = serversWith(SLOW, FINE);
  expect(await call({})).toMatchObject({ said: "fine" });
  expect(discarded).toEqual(["slow"]);
});

test("a call that is abandoned, or too large for a message, is not sent", async () => {
  const { call } = serversWith(FINE);
  const unsent = { said: "TRANSIENT", ms: 0, asked: [] };
  expect(await call({}, "", true)).toEqual(unsent);
  expect(await call({}, "x".repeat(8 << 20))).toEqual(unsent);
});

test("a call that is never retried, like the pull of a quiet watch, sets no timers", async () => {
  const { call, clock } = serversWith(SLOW);
  const after = vi.spyOn(clock, "after");
  expect(await call({ retry: "never" })).toMatchObject({ said: "slow" });
  expect(after.mock.calls.filter(([ms]) => ms === PATIENCE_MS)).toHaveLength(0);
});
