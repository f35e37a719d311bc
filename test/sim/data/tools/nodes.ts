/** The nodes of one seed that copy with their store's own tool: their disks and their processes. */

import type { Epoch } from "../../../../src/common/base/brands.ts";
import { type Bytes, bytesEqual } from "../../../../src/common/base/bytes.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import { type Span, WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type { Claim } from "../../../../src/index.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import type { Row } from "../../../kit/copying/store.ts";
import { there } from "../../../kit/there.ts";
import { Guards } from "../../heartbeats/guards.ts";
import { Lines } from "../../heartbeats/lines.ts";
import { must } from "../../properties/must.ts";
import { RIGHT_EXIT } from "../checks/properties.ts";
import { SERVERS } from "../links.ts";
import type { OtherNodes } from "../load.ts";
import { type DataWorld, inside } from "../world.ts";
import { isToolNode } from "./layout.ts";
import { RecordingStore, type ToolMachine } from "./machine.ts";
import { ToolProcess } from "./process.ts";
import { Wires } from "./wires.ts";

const RESTART_MS = 500;

export class ToolNodes {
  readonly keyspaces: readonly string[];
  readonly processes = new Map<string, ToolProcess>();
  readonly guards: Guards;
  readonly lines: Lines;
  readonly wires: Wires;
  /** The longest time that a sound store takes for a step of a copy, a take or a drop. */
  stepMs = 2;
  /** How long a new copy lasts at least. */
  catchUpMs = 0;
  readonly #world: DataWorld;
  readonly #machines = new Map<string, ToolMachine>();

  constructor(world: DataWorld, keyspaces: readonly string[]) {
    const { cluster, events, links, pacer, prng } = world;
    this.#world = world;
    this.keyspaces = keyspaces;
    this.guards = new Guards(world);
    this.wires = new Wires(world, this);
    this.lines = new Lines({
      clock: cluster.clock,
      prng,
      events,
      serverIds: () => cluster.ids,
      serverAt: (id) =>
        cluster.runningIds.includes(id)
          ? { core: cluster.core(id), clock: world.clockOf(id) }
          : undefined,
      isCut: (what, id) => (what === "beat" ? links.isCut(id, SERVERS) : links.isCut(SERVERS, id)),
      onBug: pacer.fail,
    });
  }

  get ids(): string[] {
    return [...this.#machines.keys()].filter((id) => !this.#world.lostIds.has(id));
  }

  machineOf(id: string): ToolMachine {
    return there(this.#machines.get(id));
  }

  /** Starts a new node on an empty disk, and returns its id. */
  add(): string {
    const number = this.#machines.size + 1;
    const nodeId = `t${number}`;
    const store = new RecordingStore(String(number).padStart(32, "c"));
    const sendsActivity = this.#world.prng.chance(0.6);
    const health = { slowMs: 0, isUnready: false, isFull: false };
    this.#machines.set(nodeId, { nodeId, sendsActivity, store, ...health });
    this.#start(nodeId);
    return nodeId;
  }

  /** Returns how to undo it. */
  strike(id: string, fault: "killed" | "frozen"): () => Promise<void> {
    const { clock, node } = there(this.processes.get(id));
    this.#world.events.say(`node ${id} is ${fault}`);
    if (fault === "frozen") {
      clock.pause();
      return async () => clock.resume();
    }
    node.heartbeat.kill();
    clock.kill();
    this.processes.delete(id);
    return async () => this.#start(id);
  }

  /** The node must be stopped. It keeps its data_uuid, so the cluster is not told. */
  emptyStore(id: string): void {
    const machine = this.machineOf(id);
    machine.store = new RecordingStore(machine.store.dataUuid);
    machine.listingBeat = undefined;
    this.#world.events.say(`the store of ${id} is emptied`);
  }

  /** A late beat of an earlier process can register, and so end the present one. */
  onFinalError({ clock, name, seat }: ToolProcess, reason: string): void {
    const { cluster, events } = this.#world;
    events.say(`node ${name} exits: ${reason}`);
    const latest = cluster.runningIds.length > 0 ? cluster.root.nodes.get(name) : undefined;
    const isReplaced = latest === undefined || latest.incarnation !== seat?.incarnation;
    const isExcused = reason === "STALE_INCARNATION" && isReplaced;
    must(isExcused, RIGHT_EXIT, `${name} is ended with ${reason}`);
    clock.after(RESTART_MS, () => void this.strike(name, "killed")());
  }

  #start(id: string): void {
    this.#world.events.say(`node ${id} starts`);
    this.processes.set(id, new ToolProcess(this.#world, this, this.machineOf(id)));
  }
}

/** One keyspace on these nodes, from its creation to its deletion. */
export class ToolData implements OtherNodes {
  readonly #nodes: ToolNodes;
  readonly #keyspace: string;
  /** As the first request has found it. No store has any data until then. */
  #epochFloor: Epoch | undefined;

  constructor(nodes: ToolNodes, keyspace: string) {
    this.#nodes = nodes;
    this.#keyspace = keyspace;
  }

  has(nodeId: string): boolean {
    return isToolNode(nodeId);
  }

  rowsOn(nodeId: string, span: Span = WHOLE_SPAN): Row[] {
    if (this.#epochFloor === undefined) return [];
    const place = { keyspace: this.#keyspace, epochFloor: this.#epochFloor, span };
    return this.#nodes.machineOf(nodeId).store.rows(place);
  }

  valueOn(nodeId: string, stored: Bytes): string {
    return this.rowsOn(nodeId).find(({ key }) => bytesEqual(key, stored))?.value ?? "";
  }

  async access(claim: Claim, key: Bytes, change?: (found: string) => string) {
    const { epoch, keyspace, nodeId = "" } = claim;
    const process = this.#nodes.processes.get(nodeId);
    if (process === undefined) return failed(localRefusal("LOST_AUTHORITY", "it is down"));
    const { clock, node, requests } = process;
    await inside(clock, Promise.resolve());
    const range = node.heartbeat.rangeOf(keyspace, key);
    if (range?.epoch === epoch) this.#epochFloor ??= range.epochFloor;
    if (range?.id !== undefined) requests.set(range.id, (requests.get(range.id) ?? 0) + 1);
    let before: string | undefined;
    const write = (found: string): string => {
      before = found;
      return there(change)(found);
    };
    const outcome = await node.access({ keyspace, key, epoch }, change && write);
    if (outcome === "rejected") return failed(localRefusal("LOST_AUTHORITY", "it is not served"));
    if (outcome === "uncertain") return failed(localRefusal("UNCERTAIN", "the lease has ended"));
    return ok(before ?? outcome.value ?? "");
  }
}
