// The peer network with faults: without them it is a network, with them each does its harm.
import { expect, test, vi } from "vitest";
import type { Revision, ServerId } from "../../src/common/base/brands.ts";
import { Prng } from "../../src/common/base/prng.ts";
import {
  FaultyNetwork,
  type LinkQuality,
  type NetworkHarm,
  PERFECT_LINKS,
} from "../kit/faults/faulty-network.ts";
import { type Standing, volatileStanding } from "../../src/directory/net/connect/standing.ts";
import { ProcessClock } from "../kit/virtual/process-clock.ts";
import { VirtualClock } from "../../src/testing/virtual/virtual-clock.ts";
import {
  type ConformanceServer,
  recordingEvents,
  REFUSE_FORWARD,
  transportConformance,
} from "../kit/conformance/transport.ts";
import { heartbeat, id } from "../integration/net/support.ts";
import { finish, keepRunning } from "../kit/virtual/time.ts";

interface TestNetwork {
  readonly clock: VirtualClock;
  readonly network: FaultyNetwork;
  readonly harm: Map<NetworkHarm, number>;
  readonly servers: readonly [ConformanceServer, ConformanceServer, ConformanceServer];
  readonly standings: readonly Standing[];
  rounds(to: number): number[];
}

function newNetwork(quality: Partial<LinkQuality> = {}): TestNetwork {
  const clock = new VirtualClock();
  const harm = new Map<NetworkHarm, number>();
  const network = new FaultyNetwork({
    world: clock,
    prng: Prng.fromSeed(7),
    quality: { ...PERFECT_LINKS, ...quality },
    onHarm: (what) => harm.set(what, (harm.get(what) ?? 0) + 1),
  });
  const standings: Standing[] = [];
  const join = (number: number): ConformanceServer => {
    const self = id.server(number);
    const standing = volatileStanding(`store-${number}`);
    standings.push(standing);
    const events = recordingEvents();
    const server = { self, ...events, onForward: REFUSE_FORWARD };
    const { transport, forwarder } = network.join({
      self,
      clock: new ProcessClock(clock),
      bootNonce: `process-${number}`,
      standing,
      isPeer: () => true,
      events,
      onForward: (from, call) => joined.onForward(from, call),
    });
    const joined: ConformanceServer = { ...server, transport, forwarder };
    return joined;
  };
  const servers = [join(1), join(2), join(3)] as const;
  const rounds = (to: number): number[] =>
    (servers[to - 1]?.received ?? []).map(({ envelope: { message } }) =>
      message.kind === "heartbeat" ? message.round : 0,
    );
  return { clock, network, harm, servers, standings, rounds };
}

transportConformance(async () => {
  const { clock, network, servers } = newNetwork();
  // All dialling is over.
  await clock.advance(1_000);
  const stopClock = keepRunning(clock, 1);
  return {
    servers,
    stop: async (self) => network.leave(self),
    close: async () => {
      await stopClock();
    },
  };
});

const [ONE, TWO] = [1 as ServerId, 2 as ServerId];

function sendRounds({ servers: [one] }: TestNetwork, count: number): void {
  for (let round = 1; round <= count; round++) one.transport.send(TWO, heartbeat(round));
}

test("a link with losses, repeats and reordering does each, and says so", async () => {
  const net = newNetwork({ loss: 0.2, duplication: 0.2, reordering: 0.2, delayMsMax: 20 });
  await net.clock.advance(1_000);
  sendRounds(net, 200);
  await net.clock.advance(500);
  const rounds = net.rounds(2);
  expect(new Set(rounds).size).toBe(200 - (net.harm.get("messagesLost") ?? 0));
  expect(rounds).toHaveLength(new Set(rounds).size + (net.harm.get("messagesRepeated") ?? 0));
  expect(net.harm.get("messagesLost")).toBeGreaterThan(10);
  expect(net.harm.get("messagesReordered")).toBeGreaterThan(10);
  expect(rounds).not.toEqual(rounds.toSorted((a, b) => a - b));
});

test("a cut of one direction leaves the other whole; what was under way is lost", async () => {
  const net = newNetwork();
  const [one, two] = net.servers;
  await net.clock.advance(1_000);
  sendRounds(net, 1);
  net.network.cut(ONE, TWO, "refused");
  sendRounds(net, 2);
  two.transport.send(ONE, heartbeat(9));
  await net.clock.advance(100);
  expect(net.rounds(2)).toEqual([]);
  expect(net.rounds(1)).toEqual([9]);
  expect(one.told.at(-1)).toBe("unreachable 2");
  net.network.heal(ONE, TWO);
  await net.clock.advance(1_000);
  expect(one.told.at(-1)).toBe("reachable 2");
  sendRounds(net, 3);
  await net.clock.advance(100);
  expect(net.rounds(2)).toEqual([1, 2, 3]);
});

test("a silent cut is noticed late, and a forwarded command's outcome is unknown", async () => {
  const net = newNetwork();
  const [one] = net.servers;
  await net.clock.advance(1_000);
  net.network.cut(ONE, TWO, "silent");
  await net.clock.advance(500);
  expect(one.told.at(-1)).not.toBe("unreachable 2");
  const call = { group: id.group(1), command: new Uint8Array(1), timeoutMs: 200 };
  const answer = await finish(net.clock, one.forwarder.forward(TWO, call));
  expect(answer).toMatchObject({ outcome: "unknown" });
  await net.clock.advance(2_000);
  expect(one.told.at(-1)).toBe("unreachable 2");
});

test.each(["refused", "silent"] as const)(
  "both ends hear that a %s cut has healed",
  async (kind) => {
    const { clock, network, servers } = newNetwork();
    const lastTold = () => servers.slice(0, 2).map(({ told }) => told.at(-1));
    await clock.advance(1_000);
    network.cut(ONE, TWO, kind);
    await clock.advance(3_000);
    expect(lastTold()).toEqual(["unreachable 2", "unreachable 1"]);
    network.heal(ONE, TWO);
    await clock.advance(1_000);
    expect(lastTold()).toEqual(["reachable 2", "reachable 1"]);
  },
);

test("an old message comes again, to whatever process is there by then", async () => {
  const net = newNetwork();
  await net.clock.advance(1_000);
  sendRounds(net, 1);
  await net.clock.advance(100);
  net.network.repeatOldMessage();
  expect(net.rounds(2)).toEqual([1, 1]);
  expect(net.harm.get("oldMessages")).toBe(1);
});

test.each([false, true])("an idle peer hears of newer servers; cut at first: %s", async (isCut) => {
  const { clock, network, standings } = newNetwork();
  const list = { revision: 9 as Revision, servers: [] };
  const onServers = vi.fn();
  await clock.advance(1_000);
  Object.assign(standings[0] ?? {}, { servers: () => list });
  Object.assign(standings[1] ?? {}, { onServers });
  if (isCut) network.cut(id.server(1), id.server(2), "silent");
  network.peersChanged(id.server(1));
  await clock.advance(1_000);
  expect(onServers).toHaveBeenCalledTimes(isCut ? 0 : 1);
  network.healAll();
  await clock.advance(1_000);
  expect(onServers.mock.calls).toEqual([[list]]);
});

test("a server that is not dialled knocks, and is met by what it tells", async () => {
  const clock = new VirtualClock();
  const prng = Prng.fromSeed(7);
  const network = new FaultyNetwork({ world: clock, prng, quality: PERFECT_LINKS });
  let hasHeard = false;
  const join = (self: ServerId, standing: Partial<Standing>, isPeer: () => boolean) =>
    network.join({
      self,
      clock: new ProcessClock(clock),
      bootNonce: `process-${self}`,
      standing: { ...volatileStanding(`store-${self}`), ...standing },
      isPeer,
      events: recordingEvents(),
      onForward: REFUSE_FORWARD,
    });
  const onServers = (): void => {
    if (hasHeard) return;
    hasHeard = true;
    network.peersChanged(ONE);
  };
  join(ONE, { onServers }, () => hasHeard);
  join(TWO, { servers: () => ({ revision: 9 as Revision, servers: [] }) }, () => true);
  await clock.advance(3_000);
  expect(network.haveMet(ONE, TWO)).toBe(true);
});
