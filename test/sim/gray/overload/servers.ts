/**
 * Three whole servers whose work takes time. The costs are of the size that a profile of a real
 * server shows. A simulated node stands for several real ones, so its messages cost that much more.
 */

import type { ServerId } from "../../../../src/common/base/brands.ts";
import { handOverAll } from "../../../../src/directory/server/features/cluster/slow-leader.ts";
import {
  createServerCore,
  type ServerCore,
  type ServerCoreOptions,
} from "../../../../src/directory/server/process/server-core.ts";
import { SHARD, VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Cpu } from "./cpu.ts";

/** In milliseconds of a core. */
export const COST_MS = {
  tick: 0.1,
  /** To send or to receive. */
  peerMessage: 0.05,
  write: 0.2,
  /** A call on the stream of the renewals, with its answer. */
  streamed: 0.12,
  unary: 0.35,
  watch: 0.5,
  frame: 0.04,
  plainHandshake: 1,
  tlsHandshake: 6,
  /** A connection whose caller has left is only closed. */
  skippedHandshake: 0.1,
} as const;

/** A server that stops cleanly waits at most so long for others to lead. */
const HAND_OVER_MS = 2_000;

export class Servers {
  readonly cluster: VirtualCluster;
  /** Of each server's latest process. */
  readonly cpus = new Map<ServerId, Cpu>();
  /** Called when a process has ended. */
  onDown: (cpu: Cpu) => void = () => {};
  #share = 1;

  constructor(seed: number, periodMs: number) {
    this.cluster = new VirtualCluster({
      seed,
      tracksLinks: true,
      clockOf: (id, world) => {
        const cpu = Object.assign(new Cpu(world, periodMs), { share: this.#share });
        this.cpus.set(id, cpu);
        return cpu;
      },
      coreOf: (id) => (options) => costlyCore(this.cpu(id), options),
    });
  }

  cpu(id: ServerId): Cpu {
    return there(this.cpus.get(id));
  }

  /** The server that leads the shard in the highest term, if any does. */
  get leader(): ServerId | undefined {
    const coreOf = (id: ServerId) =>
      there(this.cluster.core(id).groups.shards.get(SHARD)).access.replica.core;
    return this.cluster.runningIds
      .filter((id) => coreOf(id).isLeaderReady)
      .toSorted((a, b) => coreOf(b).term - coreOf(a).term)[0];
  }

  /** For how long the running servers have held log time. */
  get heldMs(): number {
    const { cluster } = this;
    return cluster.runningIds.reduce((ms, id) => ms + cluster.core(id).groups.heldTime.heldMs, 0);
  }

  /** Every server may use this share of a core. */
  limit(share: number): void {
    this.#share = share;
    for (const cpu of this.cpus.values()) cpu.share = share;
  }

  kill(id: ServerId): void {
    const cpu = this.cpu(id);
    if (cpu.isKilled) return;
    cpu.kill();
    this.cluster.crash(id);
    this.onDown(cpu);
  }

  async stop(id: ServerId): Promise<void> {
    const { groups, pace } = this.cluster.core(id);
    this.cluster.drain(id);
    const late = new Promise<void>((resolve) => this.cluster.clock.after(HAND_OVER_MS, resolve));
    await Promise.race([handOverAll(groups, pace), late]);
    this.kill(id);
  }
}

function costlyCore(cpu: Cpu, options: ServerCoreOptions): ServerCore {
  const { forwarder, store, transport } = options;
  const arrival = (): Promise<void> =>
    new Promise((resolve) => cpu.receive(2 * COST_MS.peerMessage, resolve));
  const core = createServerCore({
    ...options,
    leaseDelayMs: () => cpu.leaseDelayMs,
    transport: {
      send: (to, envelope) => {
        cpu.spend(COST_MS.peerMessage);
        transport.send(to, envelope);
      },
    },
    forwarder: {
      forward: async (to, call) => {
        const answer = await forwarder.forward(to, call);
        await arrival();
        return answer;
      },
    },
    store: {
      submit: (step) =>
        store.submit({ ...step, onDurable: () => cpu.receive(COST_MS.write, step.onDurable) }),
      close: () => store.close(),
    },
  });
  const onEnvelope = core.host.onEnvelope.bind(core.host);
  core.host.onEnvelope = (from, envelope) =>
    cpu.receive(COST_MS.peerMessage, () => onEnvelope(from, envelope));
  return {
    ...core,
    onForward: async (call) => {
      await arrival();
      return await core.onForward(call);
    },
    tick: (plannedMs) => {
      cpu.spend(COST_MS.tick);
      core.tick(plannedMs);
    },
  };
}
