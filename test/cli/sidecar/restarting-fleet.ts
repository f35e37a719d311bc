// Sidecars' nodes with their real guards, in virtual time. Each service is a model of a cache, and
// every range gets a write ten times a second.
import { expect, onTestFinished } from "vitest";
import { MemoryGuard } from "../../../src/cli/sidecar/memory/memory-guard.ts";
import { Untouched } from "../../../src/cli/sidecar/memory/untouched.ts";
import { StorageNode } from "../../../src/library/join/storage-node.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

export const START_MS = 3_000;
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

export type Mode = "restart" | "preloaded";

export class RestartingFleet extends VirtualNodes {
  mode: Mode = "restart";
  startMs = START_MS;
  /** The ids of the restarted services, in order. */
  restarts: string[] = [];
  mostAtOnce = 0;
  isIdle = false;
  readonly restarting = new Set<string>();
  /** By range id: how many writes it has had. */
  readonly #store = new Map<string, number>();
  readonly #guards: MemoryGuard[] = [];
  readonly #staleIds: string[] = [];

  /** Every lazy service has served every range long ago, so any new range restarts it. */
  static async of(mode: Mode, ids: string, partitions = 72, splits = ""): Promise<RestartingFleet> {
    const fleet = Object.assign(new RestartingFleet(), { mode });
    onTestFinished(() => expect(fleet.#staleIds, "writes to stale memory").toEqual([]));
    await fleet.create({ partitions, leaseMs: 10_000 });
    for (const key of splits) await fleet.cluster.split("kv", key.padEnd(8, "\0"));
    for (const id of ids) await fleet.add(id);
    await fleet.settle();
    for (const { descriptor } of mode === "restart" ? await fleet.ranges() : []) {
      const range = { ...descriptor, epoch: 1 } as never;
      for (const guard of fleet.#guards) if (guard.judge(range) === "send") guard.lost(range);
    }
    await fleet.pass(1_000);
    return Object.assign(fleet, { restarts: [], mostAtOnce: 0 });
  }

  /** `whileStarting` runs after the service has loaded, and before its node joins. */
  async add(id: string, whileStarting?: () => Promise<unknown>): Promise<void> {
    const { clock } = this.cluster;
    const load = () => new Map(this.mode === "preloaded" ? this.#store : []);
    const guard: MemoryGuard = new MemoryGuard({
      mode: this.mode,
      timers: clock,
      drainMs: 10_000,
      logger: QUIET,
      upstream: { address: "" },
      send: () => ({}) as never,
      restart: () => {
        this.restarts.push(id);
        this.mostAtOnce = Math.max(this.mostAtOnce, this.restarting.add(id).size);
        guard.onStarting();
        cache = load();
        clock.after(this.startMs, () => this.restarting.delete(id) && guard.onReady());
      },
    });
    const records = await this.ranges();
    let cache = load();
    await whileStarting?.();
    if (this.mode === "preloaded")
      guard.untouched = new Untouched(records, await this.ranges(), clock);
    const node = await this.join(id, { keyspaces: ["kv"], leaveTimeoutMs: 20_000 });
    StorageNode.add(node, guard.attach);
    this.#guards.push(guard);
    const write = (): void => {
      if (this.nodes.get(id) !== node) return;
      for (const { fenceToken, rangeId, signal } of this.isIdle ? [] : node.ranges()) {
        if (signal.aborted || guard.judge(fenceToken) !== "send") continue;
        const stored = this.#store.get(rangeId) ?? 0;
        if ((cache.get(rangeId) ?? stored) !== stored) this.#staleIds.push(`${id} ${rangeId}`);
        for (const map of [cache, this.#store]) map.set(rangeId, stored + 1);
      }
      clock.after(100, write);
    };
    write();
  }

  /** Resolves to how long the stop took. `meanwhile` runs once it has begun. */
  async stop(id: string, meanwhile?: () => Promise<unknown>): Promise<number> {
    const { clock } = this.cluster;
    const startMs = clock.nowMs();
    let tookMs = -1;
    void there(this.nodes.get(id))
      .leave()
      .then(() => (tookMs = clock.nowMs() - startMs));
    await meanwhile?.();
    await this.cluster.until(() => tookMs >= 0, 60_000);
    this.nodes.delete(id);
    this.restarting.delete(id);
    return tookMs;
  }

  /** Waits until nothing has moved or restarted for longer than any rule of balancing waits. */
  async settle(): Promise<void> {
    for (let [count, rounds] = [-1, 0]; count < this.events.length || this.restarting.size > 0;) {
      expect(rounds++).toBeLessThan(20);
      count = this.events.length;
      await this.pass(9_000);
    }
  }

  get spread(): number {
    const counts = [...this.nodes.values()].map((node) => node.ranges().length);
    return Math.max(...counts) - Math.min(...counts);
  }
}
