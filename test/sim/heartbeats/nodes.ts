/**
 * The Heartbeat nodes of one seed, in either world: their faults, a supervisor that restarts them,
 * and what must hold of them once the faults have ended.
 */

import type { RootState } from "../../../src/directory/machine/root/state.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { sameOwner } from "../../../src/directory/machine/shard/types.ts";
import { EpochMap } from "../../../src/library/fence/epochs/epoch-map.ts";
import { RIGHT_EXIT } from "../data/checks/properties.ts";
import { show } from "../data/events.ts";
import { must } from "../properties/must.ts";
import { Lines } from "./lines.ts";
import { HeartbeatProcess, type Machine, type ProcessWorld } from "./process.ts";

export const HEARTBEAT_IDS = ["h1", "h2", "h3"];
/** A node's timeout, a dead process's session and a clone's leases may follow each other. */
export const REST_WITHIN_MS = 60_000;
const FAULTS = ["killed", "frozen", "cut off", "cloned", "replaced", "leaving", "stopped"] as const;
const FAULT_MS = [50, 400, 1_200, 2_500, 4_000, 12_000];
const SUPERVISE_MS = 200;

export interface NodesWorld extends ProcessWorld {
  readonly root: () => RootState | undefined;
}

export class HeartbeatNodes {
  processes: HeartbeatProcess[] = [];
  readonly #world: NodesWorld;
  readonly #lines: Lines;
  readonly #machines: Machine[];
  #cancelFault = (): void => {};

  constructor(world: NodesWorld) {
    this.#world = world;
    this.#lines = new Lines(world);
    this.#machines = HEARTBEAT_IDS.map((nodeId) => {
      return { nodeId, epochs: new EpochMap(), verdicts: new Map(), starts: 0 };
    });
    this.#supervise();
  }

  /** Begins a drawn part of the faults. */
  disturb(): void {
    const { clock, prng } = this.#world;
    const share = (): number => prng.pick([0, 0.02, 0.1]);
    this.#lines.noise = { lost: share() / 2, late: share(), repeated: 2 * share() };
    const [faults, gapMs] = [FAULTS.filter(() => prng.chance(0.3)), prng.pick([3_000, 8_000])];
    const plan = (): void => {
      this.#cancelFault = clock.after(prng.nextFraction() * gapMs, () => {
        this.#strike(prng.pick(this.processes), prng.pick(faults));
        plan();
      });
    };
    if (faults.length > 0) plan();
  }

  heal(): void {
    this.#cancelFault();
    this.#lines.noise = undefined;
    this.#lines.cuts.clear();
    for (const { clock } of this.processes) clock.resume();
  }

  /** Names a node whose table is not exactly what the shards say that it owns, or is not served. */
  complaint(shards: readonly ShardState[]): string | undefined {
    for (const { isDead, isTwofold, name, node, seat } of this.processes) {
      if (isTwofold) return `${name} still runs although it was cloned`;
      if (isDead || node.state !== "running") return `${name} has not ended`;
      if (!seat || !shards.every(({ sessions }) => sameOwner(sessions.get(seat.nodeId), seat)))
        return `${name} lacks a session`;
      const owned = shards
        .flatMap(({ keyspaces }) => keyspaces.toValues())
        .flatMap(({ ranges, terms }) =>
          Array.from(ranges.values(), ({ record }) => record)
            .filter(({ owner }) => sameOwner(owner, seat))
            .map(({ endKey, epoch, startKey }) => show([terms.name, startKey, endKey, epoch])),
        );
      const held = node.ranges.map(({ epoch, keyspace, span }) =>
        show([keyspace, span.startKey, span.endKey, epoch]),
      );
      const [missing] = owned.filter((range) => !held.includes(range));
      if (missing !== undefined) return `${name} does not know that it owns ${missing}`;
      const [extra] = held.filter((range) => !owned.includes(range));
      if (extra !== undefined) return `${name} keeps ${extra}, which it does not own`;
      const idle = held[node.ranges.findIndex((range) => !node.serves(range))];
      if (idle !== undefined) return `${name} does not serve ${idle}`;
    }
    return undefined;
  }

  #strike(process: HeartbeatProcess, fault: (typeof FAULTS)[number]): void {
    const { clock, events, prng, serverIds } = this.#world;
    const { machine, node } = process;
    if (process.isTwofold || process.isDead || node.state !== "running") return;
    if (fault === "cloned" && process.seat === undefined) return;
    events.count(`node ${fault}`);
    events.say(`* ${process.name} is ${fault}`);
    const later = (run: () => void): void => void clock.after(prng.pick(FAULT_MS), run);
    switch (fault) {
      case "killed":
        return node.kill();
      case "frozen":
        process.clock.pause();
        return later(() => process.clock.resume());
      case "cut off": {
        const cut = { ...machine, servers: serverIds().filter(() => prng.chance(0.8)) };
        this.#lines.cuts.add(cut);
        return later(() => this.#lines.cuts.delete(cut));
      }
      case "cloned":
        return this.#start(machine, process);
      case "replaced":
        return this.#start(machine);
      case "leaving":
      case "stopped":
        return node.leave(fault);
    }
  }

  #start(machine: Machine, original?: HeartbeatProcess): void {
    this.processes.push(new HeartbeatProcess(this.#world, this.#lines, machine, original));
  }

  #supervise(): void {
    const { clock, onBug } = this.#world;
    clock.after(SUPERVISE_MS, () => {
      try {
        for (const process of this.processes) this.#tend(process);
      } catch (error) {
        onBug(error);
      }
      this.#supervise();
    });
    this.processes = this.processes.filter(({ isDead }) => !isDead);
    for (const machine of this.#machines)
      if (!this.processes.some((one) => one.machine === machine)) this.#start(machine);
  }

  #tend(process: HeartbeatProcess): void {
    const { isTwofold, machine, name, node, seat } = process;
    const root = this.#world.root();
    const latest = root?.nodes.get(machine.nodeId)?.incarnation;
    const isReplaced = latest !== seat?.incarnation;
    if (this.#lines.noise === undefined) {
      // An older process that renews keeps the next one waiting for as long as it runs.
      const isAwaited = this.processes.some(
        (one) => one.machine === machine && one.seat === undefined && !one.isDead,
      );
      if (seat && ((latest && latest > seat.incarnation) || isAwaited)) node.kill();
      // The cluster must end one of two clones. The other one need not have a whole table.
      const hasTwin = this.processes.some((one) => one !== process && sameOwner(one.seat, seat));
      if (isTwofold && !hasTwin) node.kill();
    }
    if (node.exit === undefined) return;
    this.#world.events.count(`exit ${node.exit}`);
    this.#world.events.say(`${name} exits: ${node.exit}`);
    const excuses: Record<string, boolean> = {
      killed: true,
      closed: true,
      SESSION_CLOSED: isTwofold,
      STALE_INCARNATION: isReplaced,
    };
    must(excuses[node.exit] === true, RIGHT_EXIT, `${name} is ended with ${node.exit}`);
  }
}
