/**
 * The gray failures: what is hit, how, and on what scale. A seed draws the severity evenly on the
 * logarithm of the scale, because the bugs lie between two timeouts.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import type { OwnerProcess } from "../actors/owner.ts";
import type { Party } from "../actors/party.ts";
import type { SimServer } from "../servers/sim-server.ts";
import type { SimWorld } from "../world.ts";
import { flood } from "./flood.ts";
import {
  blockInSteps,
  forgetConnections,
  lossy,
  slowChannels,
  slowDisk,
  slowPeers,
  slowServerLinks,
  throttle,
} from "./injections.ts";
import { LEASE_MS } from "./shape.ts";

/** Law 43: up to this time for a sync or a round trip, a cluster that is slow alike only slows. */
const ALIKE_MS_MAX = LEASE_MS / 20;
/** A failover takes six syncs and four round trips. With both this slow, it still fits a lease. */
const FAILOVER_MS_MAX = 333;
/** The longest steps that the manual allows a storage node, one after the other. */
const STEP_MS_MAX = 2_000;
/** A node renews in time while each callback takes no longer, or its links lose no more. */
const CALLBACK_MS_MAX = 50;
const LOSS_MAX = 0.05;

export interface Scene {
  readonly world: SimWorld;
  readonly prng: Prng;
  readonly severity: number;
  /** The shard's leader, or a follower, as the scenario says. */
  readonly server: SimServer;
  readonly node: OwnerProcess;
  /** The clients that measure. */
  readonly probes: readonly Party[];
}

export interface Scenario {
  readonly name: string;
  /** "all": everything is slow alike, or nothing is. */
  readonly at: "leader" | "follower" | "node" | "all";
  readonly scale: readonly [least: number, most: number];
  /** At a node: up to this severity, it must keep its leases too. */
  readonly bearable?: number;
  /** At a server: from this severity on, the verdict must name it first. */
  readonly namedFrom?: number;
  /** At "all": how long one call may take, as a multiple of the severity in ms. */
  readonly callsTake?: number;
  /** The leader is killed once everything is slow. */
  readonly killsLeader?: boolean;
  /** Leaders may change although nobody is at fault. */
  readonly mayElect?: boolean;
  readonly inject: (scene: Scene) => void;
}

type Fault = Omit<Scenario, "at">;

const SERVER_FAULTS: readonly Fault[] = [
  {
    name: "disk",
    scale: [20, 30_000],
    namedFrom: 250,
    inject: ({ server, severity }) => slowDisk(server, severity),
  },
  {
    name: "links",
    scale: [20, 8_000],
    namedFrom: 250,
    inject: ({ world, server, severity }) => slowServerLinks(world, server, () => severity / 2),
  },
  {
    name: "peer-links",
    scale: [20, 8_000],
    namedFrom: 250,
    inject: ({ world, server: { id }, severity }) =>
      slowPeers(
        world,
        (from, to) => from === id || to === id,
        () => severity / 2,
      ),
  },
  {
    name: "client-links",
    scale: [20, 8_000],
    inject: ({ world, server, severity }) =>
      slowChannels(
        world,
        (_, address) => address === server.address,
        () => severity / 2,
      ),
  },
  {
    name: "loss",
    scale: [0.01, 0.9],
    inject: ({ world, server, prng, severity }) =>
      slowServerLinks(world, server, lossy(prng, severity)),
  },
  { name: "cut", scale: [1, 1], inject: cutServer },
  {
    name: "cpu",
    scale: [0.2, 200],
    inject: ({ world, server, severity }) => throttle(world, server.clock, severity),
  },
  {
    name: "steps",
    scale: [20, 15_000],
    namedFrom: 300,
    inject: ({ world, server, severity }) => blockInSteps(world, server.clock, severity),
  },
];

const NODE_FAULTS: readonly Fault[] = [
  {
    name: "links",
    scale: [20, 15_000],
    bearable: ALIKE_MS_MAX,
    inject: ({ world, node, severity }) =>
      slowChannels(
        world,
        (party) => party === node.name,
        () => severity / 2,
      ),
  },
  {
    name: "loss",
    scale: [0.01, 0.9],
    bearable: LOSS_MAX,
    inject: ({ world, node, prng, severity }) =>
      slowChannels(world, (party) => party === node.name, lossy(prng, severity)),
  },
  { name: "cut", scale: [1, 1], bearable: 1, inject: cutNode },
  {
    name: "forgotten",
    scale: [1, 1],
    bearable: 1,
    inject: ({ world, node }) => forgetConnections(world, [node], false),
  },
  {
    name: "cpu",
    scale: [0.2, 2_000],
    bearable: CALLBACK_MS_MAX,
    inject: ({ world, node, severity }) => throttle(world, node.clock, severity),
  },
  {
    name: "steps",
    scale: [100, 15_000],
    bearable: STEP_MS_MAX,
    inject: ({ world, node, severity }) => blockInSteps(world, node.clock, severity),
  },
  {
    name: "flood",
    scale: [300, 20_000],
    bearable: 20_000,
    inject: ({ world, node, severity }) => flood(world, node, severity),
  },
];

const ALIKE = { scale: [60, ALIKE_MS_MAX] } as const;

const SHARED_FAULTS: readonly Fault[] = [
  ...[false, true].flatMap((killsLeader): Fault[] => {
    const end = killsLeader ? "-kill" : "";
    const both = (scene: Scene): void => [slowDisks, slowLinks].forEach((one) => one(scene));
    const scale = [ALIKE.scale[0], killsLeader ? FAILOVER_MS_MAX : ALIKE_MS_MAX] as const;
    return [
      { ...ALIKE, name: `disks${end}`, killsLeader, callsTake: 5, inject: slowDisks },
      { ...ALIKE, name: `links${end}`, killsLeader, callsTake: 5, inject: slowLinks },
      { scale, name: `both${end}`, killsLeader, callsTake: 9, inject: both },
    ];
  }),
  {
    name: "forgotten-clients",
    scale: [1, 1],
    inject: ({ world, probes }) => forgetConnections(world, [...world.processes, ...probes], false),
  },
  {
    name: "forgotten",
    scale: [1, 1],
    mayElect: true,
    inject: ({ world, probes }) => forgetConnections(world, [...world.processes, ...probes], true),
  },
  {
    name: "flood",
    scale: [300, 20_000],
    inject: ({ world, severity }) => flood(world, world.importer, severity),
  },
];

export const SCENARIOS: readonly Scenario[] = [
  ...placed("leader", SERVER_FAULTS),
  ...placed("follower", SERVER_FAULTS),
  ...placed("node", NODE_FAULTS),
  ...placed("all", SHARED_FAULTS),
];

/** Whether the fault is at a node, and more than that node has to bear. */
export function isTooMuch({ at, bearable = 0 }: Scenario, severity: number): boolean {
  return at === "node" && severity > bearable;
}

function placed(at: Scenario["at"], faults: readonly Fault[]): Scenario[] {
  return faults.map((fault) => ({ ...fault, at, name: `${at}-${fault.name}` }));
}

function slowDisks({ world, severity }: Scene): void {
  for (const server of world.servers.all) slowDisk(server, severity);
}

function slowLinks({ world, severity }: Scene): void {
  const oneWay = (): number => severity / 2;
  slowPeers(world, () => true, oneWay);
  slowChannels(world, () => true, oneWay);
}

/** Silently, in one direction or both, from some of its peers or from its clients. */
function cutServer({ world, server, prng }: Scene): void {
  const way = prng.pick(["out", "back", "both"] as const);
  const others = world.servers.ids.filter((id) => id !== server.id);
  const peers = prng.pick([[], [prng.pick(others)], others.slice(1), others]);
  world.trace.say(`cut ${way} between server ${server.id} and ${peers.join() || "its clients"}`);
  for (const peer of peers) {
    if (way !== "back") world.network.cut(peer, server.id, "silent");
    if (way !== "out") world.network.cut(server.id, peer, "silent");
  }
  if (peers.length > 0) return;
  slowChannels(
    world,
    (_, address, direction) => address === server.address && (way === "both" || way === direction),
    () => Number.POSITIVE_INFINITY,
  );
}

/** Silently, in one direction, from all servers but one follower. */
function cutNode({ world, node, server, prng }: Scene): void {
  const way = prng.pick(["out", "back"] as const);
  slowChannels(
    world,
    (party, address, direction) =>
      party === node.name && address !== server.address && direction === way,
    () => Number.POSITIVE_INFINITY,
  );
}
