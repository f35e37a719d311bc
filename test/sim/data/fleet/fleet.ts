/**
 * An orchestrator for the data simulation. It runs a release in each pod, stops pods with a signal,
 * and restarts crashed ones as Kubernetes does: at once, then after 10 s, doubling to five minutes.
 */

import type { StorageNode } from "../../../../src/index.ts";
import { there } from "../../../kit/there.ts";
import { KEYSPACE } from "../layout.ts";
import type { DataWorld, NodeProcess } from "../world.ts";

const LOOK_MS = 100;

/** What a process has been doing. */
export interface Life {
  readonly id: string;
  readonly upMs: number;
  /** How long it has served any range, and how long the range of this key. -1: it does not. */
  readonly servingMs: number;
  readonly holdsMs: (key: string) => number;
}

/** Returns whether the process crashes now. */
export type Release = (life: Life) => boolean;

export const SOUND: Release = () => false;

export interface FleetOptions {
  readonly isReplicated: boolean;
  /** A restarted process can prove that its predecessor is dead. */
  readonly hasProof: boolean;
  /** How long a process takes to start. */
  readonly startMs: number;
}

interface Pod {
  readonly release: Release;
  crashCount: number;
}

export class Fleet {
  readonly pods = new Map<string, Pod>();
  /** The id of the pod of each crash. */
  readonly crashes: string[] = [];
  /** Adds the application's listeners to each process. */
  onJoined: (process: NodeProcess, node: StorageNode) => void = () => {};
  readonly #world: DataWorld;
  readonly #options: FleetOptions;
  #nameCount = 0;

  constructor(world: DataWorld, options: FleetOptions) {
    this.#world = world;
    this.#options = options;
    world.program = async (cadastre, { mover, ...joined }, process) => {
      const data = options.isReplicated && { mover };
      const node = await cadastre.join({ ...joined, ...data, keyspaces: [KEYSPACE] });
      this.onJoined(process, node);
      world.pacer.inBackground(this.#live(process, node));
      return node;
    };
  }

  get ids(): string[] {
    return [...this.pods.keys()];
  }

  /** Resolves with the pod's name when its process has joined. */
  async start(release: Release, id = `p${++this.#nameCount}`): Promise<string> {
    const pod = { release, crashCount: 0 };
    this.pods.set(id, pod);
    await this.#launch(id, pod, 0);
    return id;
  }

  /** The process leaves, if it runs. */
  async stop(id: string, timeoutMs?: number): Promise<void> {
    const process = this.#world.processes.get(id);
    this.pods.delete(id);
    this.#world.events.act("clean stop", id);
    await process?.node?.leave({ timeoutMs });
    if (process !== undefined) this.#world.strikeNode(id, "killed");
  }

  /** The machine loses its power, and the pod stays down. */
  cut(id: string): void {
    this.pods.delete(id);
    this.#world.strikeNode(id, "killed");
    this.#world.diskOf(id).boots++;
  }

  async #launch(id: string, pod: Pod, afterMs: number): Promise<void> {
    await this.#world.pass(afterMs + this.#options.startMs);
    if (this.pods.get(id) !== pod) return;
    const disk = this.#world.disks.get(id);
    if (disk !== undefined && !this.#options.hasProof) disk.boots++;
    await this.#world.start(id);
  }

  async #live({ clock, id }: NodeProcess, node: StorageNode): Promise<void> {
    const [world, pod, startMs] = [this.#world, this.pods.get(id), this.#world.nowMs];
    const sinceMs = new Map<string, number>();
    const forMs = (what: string, isSo: boolean): number => {
      if (!isSo) return (sinceMs.delete(what), -1);
      if (!sinceMs.has(what)) sinceMs.set(what, world.nowMs);
      return world.nowMs - there(sinceMs.get(what));
    };
    const holdsMs = (key: string): number => forMs(key, node.seat.isHeld(KEYSPACE, key));
    while (pod !== undefined && pod.release !== SOUND && this.pods.get(id) === pod) {
      const servingMs = forMs("any range", node.ranges().length > 0);
      if (pod.release({ id, upMs: world.nowMs - startMs, servingMs, holdsMs })) {
        this.crashes.push(id);
        world.events.act("crash", id);
        world.strikeNode(id, "killed");
        const backoffMs = pod.crashCount === 0 ? 0 : Math.min(300_000, 5_000 * 2 ** pod.crashCount);
        pod.crashCount++;
        return this.#launch(id, pod, backoffMs);
      }
      await clock.passing(LOOK_MS);
    }
  }
}
