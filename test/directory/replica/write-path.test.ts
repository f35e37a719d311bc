/** What a write costs and waits for between a replica's ports. */

import { expect, test } from "vitest";
import type { LogIndex } from "../../../src/common/base/brands.ts";
import type { ForwardAnswer } from "../../../src/directory/replica/ports.ts";
import { OLD_LEADER_GRACE_MS } from "../../../src/directory/replica/requests/group-access.ts";
import { appendOf } from "../../kit/values.ts";
import { accessOf } from "./cluster.ts";
import { add } from "./counting-machine.ts";
import { serverOf } from "../../../src/directory/replica/host.ts";
import {
  addBytes,
  entry,
  loneLeader,
  LoneReplica,
  OTHER,
  PEER,
  SELF,
  watchOutcome,
} from "./lone-replica.ts";

test("while a write is under way, the calls that come until the sockets were read share an append", async () => {
  const lone = await loneLeader();
  lone.take("appendEntries");
  lone.holdsSlices = true;
  for (let call = 0; call < 10; call++) {
    void lone.replica.propose(add(1), lone.deadline(1_000));
    await lone.clock.settle();
  }
  await lone.nextSlice();
  expect(lone.take("appendEntries").map(({ entries }) => entries.length)).toEqual([1, 9]);
  await lone.clock.advance(7);
  expect(lone.replica.queueDelayMs).toBe(7);
  await lone.acknowledge();
  expect([lone.machine.total, lone.replica.queueDelayMs]).toEqual([10, 0]);
});

test("a follower submits its write before it applies what the same append commits", async () => {
  const storedWhenApplied: number[] = [];
  const lone: LoneReplica = new LoneReplica({
    onApplied: () => void storedWhenApplied.push(lone.replica.core.lastIndex),
  });
  await lone.follow([entry(1, 1, addBytes(1))], { term: 1, prev: [0, 0], commit: 0 });
  const [term, index] = [lone.term, 1 as LogIndex];
  await lone.receive(
    PEER,
    { kind: "heartbeat", term, commitIndex: index, round: 0 },
    appendOf([entry(2, 1, addBytes(1))], { term, prev: [index, term], commit: index }),
  );
  expect(storedWhenApplied).toEqual([2]);
});

test("a command forwarded to a silent leader ends as unknown soon after another one leads", async () => {
  const lone = new LoneReplica();
  const answers: ((answer: ForwardAnswer) => void)[] = [];
  const forward = () => new Promise<ForwardAnswer>((resolve) => answers.push(resolve));
  const access = accessOf(serverOf(SELF), lone.replica, { forward }, lone.clock);
  await lone.follow([], { term: 1, prev: [0, 0], commit: 0 });
  const toOld = watchOutcome(access.submit(add(1), 30_000));
  await lone.clock.advance(500);
  expect(access.queueDelayMs).toBe(500);
  const term = (lone.term + 1) as typeof lone.term;
  await lone.receive(OTHER, { kind: "heartbeat", term, commitIndex: 0 as LogIndex, round: 1 });
  access.onLeaderChanged();
  const toNew = watchOutcome(access.submit(add(1), 30_000));
  await lone.clock.advance(OLD_LEADER_GRACE_MS - 1);
  expect(toOld.value).toBeUndefined();
  await lone.clock.advance(1);
  expect(toOld.value).toEqual({ kind: "failed", outcome: "unknown", reason: "leaderChanged" });
  expect([toNew.value, answers.length]).toEqual([undefined, 2]);
  expect(access.queueDelayMs).toBe(OLD_LEADER_GRACE_MS);
});
