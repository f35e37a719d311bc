/** The ways in which disks, links and processes of a simulated world are made slow, for good. */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import type { SlowChannels } from "../../kit/faults/channel-ways.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { Party } from "../actors/party.ts";
import type { SimServer } from "../servers/sim-server.ts";
import type { SimWorld } from "../world.ts";

/** Linux waits this long before it sends a lost packet again, and twice as long each next time. */
const RESEND_MS = 200;
/** The peer transport gives a stream up that is silent for this long, and dials again. */
export const STREAM_SILENCE_MS = 2_000;
/** A throttled process is looked at this often. */
const SLICE_MS = 5;

/** How much longer the next message of a link takes. */
export type Delay = () => number;

export function slowDisk({ disk, files }: SimServer, slowMs: number): void {
  disk.setQuality({ ...disk.quality, slowMs });
  files.setSlowMs(slowMs);
}

/** TCP turns lost packets into delay. */
export function lossy(prng: Prng, loss: number): Delay {
  return () => {
    let delayMs = 0;
    for (let waitMs = RESEND_MS; waitMs < 60_000 && prng.chance(loss); waitMs *= 2) {
      delayMs += waitMs;
    }
    return delayMs;
  };
}

/** A message that would take longer than the silence limit comes when the next stream is up. */
export function slowPeers(
  { network, shape }: SimWorld,
  isHit: (from: ServerId, to: ServerId) => boolean,
  delay: Delay,
): void {
  const slowMs = (from: ServerId, to: ServerId): number =>
    isHit(from, to) ? Math.min(delay(), 2 * STREAM_SILENCE_MS) : 0;
  network.setQuality({ ...shape.peers, slowMs });
}

export function slowChannels(
  { channels, shape }: SimWorld,
  isHit: (...link: Parameters<SlowChannels>) => boolean,
  delay: Delay,
): void {
  channels.setQuality({ ...shape.channels, slowMs: (...link) => (isHit(...link) ? delay() : 0) });
}

/** Every link of a server: to its peers and to its clients, both ways. */
export function slowServerLinks(world: SimWorld, server: SimServer, delay: Delay): void {
  slowPeers(world, (from, to) => from === server.id || to === server.id, delay);
  slowChannels(world, (_, address) => address === server.address, delay);
}

/** The open connections of these clients, and with `hasPeers` those between servers. */
export function forgetConnections(
  world: SimWorld,
  parties: readonly Party[],
  hasPeers: boolean,
): void {
  const { channels, clock, network, servers } = world;
  for (const party of parties) channels.forget(party);
  if (!hasPeers) return;
  for (const from of servers.ids) {
    for (const to of servers.ids) if (from !== to) network.cut(from, to, "silent");
  }
  clock.after(STREAM_SILENCE_MS + 1, () => network.healAll());
}

/** The process works in steps that block, and gives its event loop a millisecond between two. */
export function blockInSteps(world: SimWorld, process: ProcessClock, stepMs: number): void {
  repeatedly(world, process, 1, () => stepMs);
}

/** Each callback of the process takes this long. */
export function throttle(world: SimWorld, process: ProcessClock, callbackMs: number): void {
  let paid = process.runCount;
  repeatedly(world, process, SLICE_MS, () => {
    const owedMs = (process.runCount - paid) * callbackMs;
    paid = process.runCount;
    return owedMs;
  });
}

function repeatedly(
  world: SimWorld,
  process: ProcessClock,
  gapMs: number,
  blockMs: () => number,
): void {
  const next = (): void => {
    world.clock.after(gapMs, () => {
      if (process.isKilled) return;
      const ms = blockMs();
      if (ms === 0) next();
      else process.block(ms).then(next, world.onBug);
    });
  };
  next();
}
