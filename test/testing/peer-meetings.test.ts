// Simulated servers meet as real ones do, and judge each other's stores by the same rules (law 30).
import { expect, test } from "vitest";
import type { GroupId, LogIndex, ServerId, Term } from "../../src/common/base/brands.ts";
import { Prng } from "../../src/common/base/prng.ts";
import {
  type OpenedLog,
  type Standing,
  volatileStanding,
} from "../../src/directory/net/connect/standing.ts";
import type { Envelope, Message } from "../../src/directory/raft/messages.ts";
import { FaultyNetwork, PERFECT_LINKS } from "../kit/faults/faulty-network.ts";
import { ProcessClock } from "../kit/virtual/process-clock.ts";
import { VirtualClock } from "../../src/testing/virtual/virtual-clock.ts";
import { REFUSE_FORWARD } from "../kit/conformance/transport.ts";
import { envelope } from "../integration/net/support.ts";

const [ONE, TWO] = [1 as ServerId, 2 as ServerId];
const GROUP = 1 as GroupId;

interface Joined {
  readonly clock: ProcessClock;
  readonly received: Envelope[];
  readonly disowned: string[];
  readonly rememberedBy: ServerId[];
  /** How often it was told that it is no part of the cluster any more. */
  removals: number;
  /** Those that are not on its list. */
  readonly strangers: Set<ServerId>;
  readonly send: (message: Message) => void;
}

class Bench {
  readonly clock = new VirtualClock();
  readonly network = new FaultyNetwork({
    world: this.clock,
    prng: Prng.fromSeed(5),
    quality: PERFECT_LINKS,
  });
  #processes = 0;

  /** A server's next process, on its store of this name; what it sends goes to the other one. */
  join(self: ServerId, storeUuid: string, changes: Partial<Standing> = {}): Joined {
    const clock = new ProcessClock(this.clock);
    const received: Envelope[] = [];
    const disowned: string[] = [];
    const rememberedBy: ServerId[] = [];
    const strangers = new Set<ServerId>();
    const { transport } = this.network.join({
      self,
      clock,
      bootNonce: `process ${++this.#processes}`,
      standing: {
        ...volatileStanding(storeUuid),
        onDisowned: (what) => disowned.push(what),
        onRemembered: (peer) => rememberedBy.push(peer),
        onRemoved: () => joined.removals++,
        ...changes,
      },
      isPeer: (server) => !strangers.has(server),
      events: {
        onEnvelope: (_from, one) => received.push(one),
        onPeerReachable: () => {},
        onPeerUnreachable: () => {},
      },
      onForward: REFUSE_FORWARD,
    });
    const other = self === ONE ? TWO : ONE;
    const send = (message: Message): void => transport.send(other, envelope(message));
    const joined = { clock, received, disowned, rememberedBy, removals: 0, strangers, send };
    return joined;
  }

  end(self: ServerId, { clock }: Joined): void {
    clock.kill();
    this.network.leave(self);
  }
}

const accepted: Message = {
  kind: "appendEntriesReply",
  term: 2 as Term,
  result: { kind: "accepted", matchIndex: 9 as LogIndex },
};

function logUpTo(lastIndex: number): ReadonlyMap<GroupId, OpenedLog> {
  const log = { term: 2 as Term, votedFor: undefined, lastIndex: lastIndex as LogIndex };
  return new Map([[GROUP, log]]);
}

test("nothing is heard before two processes have met, and each has remembered the other", async () => {
  const bench = new Bench();
  const one = bench.join(ONE, "a");
  const two = bench.join(TWO, "b");
  two.send(accepted);
  await bench.clock.advance(1_000);
  expect(one.received).toEqual([]);
  expect([one.rememberedBy, two.rememberedBy]).toEqual([[TWO], [ONE]]);
  two.send(accepted);
  await bench.clock.advance(10);
  expect(one.received).toHaveLength(1);
});

test("an old message reaches a new process only after a Hello of its sender", async () => {
  const bench = new Bench();
  const [one, two] = [bench.join(ONE, "a"), bench.join(TWO, "b")];
  await bench.clock.advance(1_000);
  two.send(accepted);
  bench.end(ONE, one);
  const next = bench.join(ONE, "a");
  bench.network.repeatOldMessage();
  expect(next.received).toEqual([]);
  await bench.clock.advance(1_000);
  bench.end(TWO, two);
  bench.network.repeatOldMessage();
  expect(next.received).toHaveLength(1);
});

test("who missed the word that it is remembered gets it over the next connection", async () => {
  const bench = new Bench();
  bench.join(ONE, "a");
  const two = bench.join(TWO, "b");
  while (!bench.network.haveMet(ONE, TWO)) await bench.clock.advance(0.01);
  bench.network.cut(ONE, TWO, "refused");
  await bench.clock.advance(1_000);
  expect(two.rememberedBy).toEqual([]);
  bench.network.heal(ONE, TWO);
  await bench.clock.advance(1_000);
  expect(two.rememberedBy).toEqual([ONE]);
});

test("who has not remembered a store for good does not meet its server", async () => {
  const bench = new Bench();
  bench.join(ONE, "a", { isRemembered: () => false, remember: () => new Promise(() => {}) });
  const two = bench.join(TWO, "b");
  await bench.clock.advance(1_000);
  expect(bench.network.haveMet(ONE, TWO)).toBe(false);
  expect(two.rememberedBy).toEqual([]);
});

test.each([
  ["called", ONE, TWO],
  ["dialling", TWO, ONE],
])("another store under a known id is told so, whichever end it is: %s", async (_, known, lost) => {
  const bench = new Bench();
  const stays = bench.join(known, "a");
  const first = bench.join(lost, "b");
  await bench.clock.advance(1_000);
  bench.end(lost, first);
  const second = bench.join(lost, "c");
  await bench.clock.advance(1_000);
  expect(second.disowned.join()).toMatch(`server ${known} says: another store`);
  second.send(accepted);
  await bench.clock.advance(100);
  expect(stays.received).toEqual([]);
});

test.each([
  ["less than it acknowledged", 8, true],
  ["all that it acknowledged", 9, false],
])("a store that comes back with %s is told what was seen", async (_, lastIndex, isLost) => {
  const bench = new Bench();
  bench.join(ONE, "a");
  const before = bench.join(TWO, "b");
  await bench.clock.advance(1_000);
  before.send(accepted);
  await bench.clock.advance(100);
  bench.end(TWO, before);
  const after = bench.join(TWO, "b", { opened: logUpTo(lastIndex) });
  await bench.clock.advance(1_000);
  expect(after.disowned.length > 0).toBe(isLost);
  expect(bench.network.haveMet(ONE, TWO)).toBe(!isLost);
});

test("one that takes no part any more is not heard, until another process of it is met", async () => {
  const bench = new Bench();
  const one = bench.join(ONE, "a");
  const two = bench.join(TWO, "b");
  await bench.clock.advance(1_000);
  bench.network.abstain(TWO);
  two.send(accepted);
  await bench.clock.advance(100);
  expect(one.received).toEqual([]);
  bench.end(TWO, two);
  bench.join(TWO, "b");
  await bench.clock.advance(1_000);
  expect(bench.network.haveMet(ONE, TWO)).toBe(true);
});

test("a server that is on nobody's list is met once it is, and heard no more when it leaves", async () => {
  const bench = new Bench();
  const one = bench.join(ONE, "a");
  one.strangers.add(TWO);
  const two = bench.join(TWO, "b");
  await bench.clock.advance(1_000);
  expect(bench.network.haveMet(ONE, TWO)).toBe(false);
  one.strangers.clear();
  bench.network.peersChanged(ONE);
  await bench.clock.advance(1_000);
  two.send(accepted);
  await bench.clock.advance(10);
  expect(one.received).toHaveLength(1);
  one.strangers.add(TWO);
  bench.network.peersChanged(ONE);
  two.send(accepted);
  await bench.clock.advance(1_000);
  expect(one.received).toHaveLength(1);
  expect(bench.network.haveMet(ONE, TWO)).toBe(false);
});

test("a removed server that dials one which knows is told so; a stranger is not", async () => {
  const bench = new Bench();
  const removals = async (isRemoved: boolean): Promise<number> => {
    const two = bench.join(TWO, "b", { isRemoved: () => isRemoved });
    two.strangers.add(ONE);
    const one = bench.join(ONE, "a");
    await bench.clock.advance(1_000);
    expect(bench.network.haveMet(ONE, TWO)).toBe(false);
    return one.removals;
  };
  expect(await removals(true)).toBe(1);
  expect(await removals(false)).toBe(0);
});

test("a joining server is heeded by those whose root records it, and by no other", async () => {
  const bench = new Bench();
  const born = { storeUuid: "a", isBorn: true };
  const joined = { storeUuid: "b", isBorn: false };
  const stores = new Map([[ONE, born]]);
  bench.join(ONE, "a", { recordOf: (peer) => stores.get(peer) });
  bench.join(TWO, "b", { isJoined: true, recordOf: () => born });
  await bench.clock.advance(1_000);
  expect(bench.network.haveMet(ONE, TWO)).toBe(false);
  stores.set(TWO, joined);
  bench.network.peersChanged(ONE);
  await bench.clock.advance(1_000);
  expect(bench.network.haveMet(ONE, TWO)).toBe(true);
});
