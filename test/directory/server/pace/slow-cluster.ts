/** A virtual cluster whose disks, links and event loops can be made slow while it runs. */

import type { ServerId } from "../../../../src/common/base/brands.ts";
import type { DurableStep, LogStore, Timers } from "../../../../src/directory/replica/ports.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import type { Owner } from "../../../../src/common/wire/api.ts";
import { clusterWith, join } from "../../../kit/virtual/calls.ts";
import { ROOT, SHARD, type VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";

export interface Delay {
  syncMs?: number;
  /** Of each link of the server. A link is as slow as the slower of its ends. */
  roundTripMs?: number;
  /** The time from one tick to the next. */
  stepMs?: number;
}

export interface SlowCluster {
  readonly cluster: VirtualCluster;
  readonly delays: Map<ServerId, Delay>;
  /** Resolves with the time that a write through this server took; Infinity if it failed. */
  readonly write: (at: ServerId) => Promise<number>;
  /** Lets time pass, with a write through this server every `everyMs`. */
  readonly work: (ms: number, at: ServerId, everyMs?: number) => Promise<void>;
  readonly leads: (id: ServerId) => number;
  /** The sum of the groups' terms, which every election raises. */
  readonly terms: (at: ServerId) => number;
  readonly blamed: () => ServerId[];
}

export async function slowCluster(options: {
  seed?: number;
  count?: number;
}): Promise<SlowCluster> {
  const delays = new Map<ServerId, Delay>();
  const coreOf = (id: ServerId): typeof createServerCore => slowedCore(id, delays);
  const cluster = await clusterWith([], { ...options, coreOf });
  const owner: Owner = await join(cluster, await cluster.leader(SHARD), "n1");
  const { clock } = cluster;
  const write = async (at: ServerId): Promise<number> => {
    const startMs = clock.nowMs();
    const request = { owner, group: SHARD, ranges: [], untrusted: false };
    const answer = await cluster.at(at).ownership.release(request, WAIT);
    return answer.ok ? clock.nowMs() - startMs : Infinity;
  };
  const coresOf = (id: ServerId) => {
    const { root, shards } = cluster.core(id).groups;
    return [root, shards.get(SHARD)?.access].flatMap((access) => access?.replica.core ?? []);
  };
  await cluster.leader(ROOT);
  return {
    cluster,
    delays,
    write,
    work: async (ms, at, everyMs = 500) => {
      for (let passedMs = 0; passedMs < ms; passedMs += everyMs) {
        void write(at);
        await clock.advance(everyMs);
      }
    },
    leads: (id) => coresOf(id).filter(({ role }) => role === "leader").length,
    terms: (at) => coresOf(at).reduce((sum, { term }) => sum + term, 0),
    blamed: () => cluster.warnings.flatMap((one) => (one.event === "serverSlow" ? one.server : [])),
  };
}

function slowedCore(id: ServerId, delays: ReadonlyMap<ServerId, Delay>): typeof createServerCore {
  return (options) => {
    const { clock, timers, transport, forwarder } = options;
    const travel = (peer: ServerId, arrive: () => void): void => {
      const ms = Math.max(...[id, peer].map((end) => delays.get(end)?.roundTripMs ?? 0)) / 2;
      if (ms === 0) arrive();
      else timers.after(ms, arrive);
    };
    const core = createServerCore({
      ...options,
      store: slowStore(options.store, timers, () => delays.get(id)?.syncMs ?? 0),
      transport: { send: (to, envelope) => travel(to, () => transport.send(to, envelope)) },
      forwarder: {
        forward: async (to, call) => {
          await new Promise<void>((resolve) => travel(to, resolve));
          const answer = await forwarder.forward(to, call);
          await new Promise<void>((resolve) => travel(to, resolve));
          return answer;
        },
      },
    });
    let tickedMs = -Infinity;
    const tick = (plannedMs?: number): void => {
      if (clock.nowMs() - tickedMs < (delays.get(id)?.stepMs ?? 0)) return;
      tickedMs = clock.nowMs();
      core.tick(plannedMs);
    };
    return { ...core, tick };
  };
}

/** As in the real store, steps that wait share the next write, and a vote takes two syncs. */
function slowStore(store: LogStore, timers: Timers, syncMs: () => number): LogStore {
  const waiting: DurableStep[] = [];
  let isWriting = false;
  const write = (): void => {
    const steps = waiting.splice(0);
    isWriting = steps.length > 0;
    if (!isWriting) return;
    const syncs = steps.some(({ hardState }) => hardState !== undefined) ? 2 : 1;
    timers.after(syncs * syncMs(), () => {
      for (const step of steps) store.submit(step);
      write();
    });
  };
  return {
    submit: (step) => {
      waiting.push(step);
      if (!isWriting) write();
    },
    close: () => store.close(),
  };
}
