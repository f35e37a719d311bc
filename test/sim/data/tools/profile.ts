/**
 * Nodes that copy with their store's own tool (law 53), beside library nodes with movers. A seed is
 * several rounds under load, in which faults and operations overlap and mostly aim at one range.
 * Then all must come to rest, and a drained node must become empty. Some seeds end with the loss of
 * a sole copy.
 */

import { Prng } from "../../../../src/common/base/prng.ts";
import { MOVE_STEPS } from "../../../../src/directory/machine/shard/moves/records.ts";
import { createServerCore } from "../../../../src/directory/server/process/server-core.ts";
import { there } from "../../../kit/there.ts";
import { RAFT, RATES } from "../../heartbeats/profile.ts";
import { must } from "../../properties/must.ts";
import { PART_BYTES } from "../../shape.ts";
import { checkAtRest, checkMembers, notWhole, orphanOf } from "../checks/copy-checks.ts";
import { LIKE_MOVERS, LOSS_IS_NOT_HIDDEN } from "../checks/properties.ts";
import { FAULT_MS, FAULTS } from "../faults.ts";
import { BOUNDS, KEYS, KEYSPACE, LEASE_MS, NODE_IDS } from "../layout.ts";
import { Load } from "../load.ts";
import { keysOf } from "../mixed-profile.ts";
import { backUp, chooseDeletedKeyspace, insist, OPERATIONS } from "../operations.ts";
import { rejectionOf } from "../rejection.ts";
import type { DataWorld, Profile } from "../world.ts";
import {
  anyRows,
  checkAllKeys,
  checkMoves,
  checkOwners,
  notServed,
  strayRows,
  type ToolLoad,
  unfinishedMove,
} from "./checks.ts";
import { COPY_MISHAPS, type Scene, TOOL_FAULTS } from "./faults.ts";
import { SHARED, TOOL_SCRATCH, TOOLS } from "./layout.ts";
import { ToolData, ToolNodes } from "./nodes.ts";
import {
  loseSpareDisk,
  moveAway,
  moveToOtherKind,
  ownerOf,
  reaches,
  restoreAmidMove,
  STRUCK_STEPS,
  TOOL_OPERATIONS,
} from "./operations.ts";

const ROUNDS = 4;
const STEP_MS = 50;
const CALLS = ["append", "append", "put", "put", "delete", "read"] as const;

/** What a long run must have met. */
export const TOOL_COVERAGE: readonly string[] = [
  ...[TOOL_FAULTS, TOOL_OPERATIONS].flatMap((table) => Object.keys(table)),
  ...MOVE_STEPS.map((step) => `step ${step}`),
  ...STRUCK_STEPS.map((step) => `fault at ${step}`),
  ...["operator", "reverse", "drain", "balance"].map((cause) => `cause ${cause}`),
  ...COPY_MISHAPS.map((mishap) => `copy message ${mishap}`),
  ...["open", "rows", "complete"].flatMap((kind) => [`${kind} taken`, `${kind} rejected`]),
  "beat lost",
  "beat late",
  "beat repeated",
  "answer lost",
  "answer late",
  "copy replayed",
  "old batch amid a copy",
  "drop replayed",
  "list from before a restore",
  "lost spare disk",
  "emptied spare store",
  "sole copy lost",
  "clean stop",
  "range split",
  "range merged",
  "range expired",
  "deletion",
  "purge",
  "restore",
  "activity sent",
  "unready sent",
  "otherMover",
  "call given up",
  "library fault",
  "library operation",
];

export function toolProfile(seed: number): Profile {
  const prng = Prng.fromSeed(seed * 11 + 5);
  const heartbeatPartBytes = prng.pick(PART_BYTES);
  return {
    options: {
      count: prng.pick([3, 3, 4]),
      replicas: prng.pick([1, 1, 2]),
      raft: RAFT,
      rateOf: () => prng.pick(RATES),
      coreOf: () => (options) => createServerCore({ ...options, heartbeatPartBytes }),
    },
    run: (world) => new ToolRun(world, seed % 3 === 0).run(),
  };
}

type Act = () => Promise<unknown>;

class ToolRun implements Scene {
  readonly world: DataWorld;
  readonly nodes: ToolNodes;
  /** By keyspace. The library's own keyspace is among them. */
  readonly #loads = new Map<string, ToolLoad>();
  readonly #purged: ToolLoad[] = [];
  readonly #counted = new Set<string>();
  /** The key whose range this round aims at. */
  #focus = "";
  #isCalling = true;

  constructor(world: DataWorld, hasShared: boolean) {
    this.world = world;
    this.nodes = new ToolNodes(world, [TOOLS, TOOL_SCRATCH, ...(hasShared ? [SHARED] : [])]);
  }

  async run(): Promise<void> {
    const { events, pacer, prng } = this.world;
    await this.#wait(this.#setUp());
    pacer.inBackground(this.#keepChecking());
    const clients = Promise.all([
      ...KEYS.map((client) => this.#keepCalling(TOOLS, [client])),
      ...this.#ofLibrary.map((name) => this.#keepCalling(name, KEYS)),
    ]);
    pacer.inBackground(clients);
    for (let round = 0; round < ROUNDS; round++) await this.#round();
    this.#isCalling = false;
    this.nodes.stepMs = 2;
    events.say("all faults have healed");
    await this.#wait(clients);
    await this.#untilServed();
    if (this.#loads.has(SHARED)) await this.#checkOtherMover();
    await this.#drainAndRest();
    if (prng.chance(0.3)) await this.#wait(this.#loseSoleCopy());
  }

  get #ofLibrary(): string[] {
    return [KEYSPACE, ...this.nodes.keyspaces.filter((name) => name === SHARED)];
  }

  get #ofTools(): ToolLoad[] {
    return this.nodes.keyspaces.map((name) => this.#loadOf(name));
  }

  #loadOf(keyspace: string): ToolLoad {
    return there(this.#loads.get(keyspace));
  }

  async #setUp(): Promise<void> {
    const { nodes, world } = this;
    const names = [KEYSPACE, ...nodes.keyspaces];
    for (const name of names) await this.#create(name);
    for (const name of names.filter((one) => one !== TOOL_SCRATCH))
      nodes.guards.samples.add(name, KEYS);
    world.pacer.inBackground(world.map.watch(TOOLS));
    world.program = (cadastre, options) =>
      cadastre.join({ ...options, keyspaces: this.#ofLibrary });
    for (let left = world.between(3, 4); left > 0; left--) nodes.add();
    const libraryIds = NODE_IDS.slice(0, (world.options.replicas ?? 1) + 1);
    await Promise.all(libraryIds.map((id) => world.start(id)));
    await Promise.all(names.map((name) => this.#fill(name)));
  }

  async #create(name: string): Promise<void> {
    const { nodes, world } = this;
    const splitAt = BOUNDS.filter(() => world.prng.chance(0.6));
    const options = {
      ...(name === TOOL_SCRATCH ? { partitions: 2 } : { splitAt }),
      ...(name !== KEYSPACE && { replicas: 1 }),
    };
    await insist(world, async () => {
      const keyspace = await world.createKeyspace(name, options);
      const data = new ToolData(nodes, name);
      const load = new Load(world, keyspace, await world.cadastre.routes(name), data);
      this.#loads.set(name, { load, data });
    });
  }

  async #fill(name: string): Promise<void> {
    const { load } = this.#loadOf(name);
    const keys = name === TOOLS ? KEYS.flatMap(keysOf) : KEYS.map((key) => there(keysOf(key)[0]));
    await Promise.all(keys.map((key) => load.write("put", key)));
  }

  async #round(): Promise<void> {
    const { nodes, world } = this;
    const { events, prng } = world;
    if (this.#focus === "" || prng.chance(0.4)) this.#focus = prng.pick(KEYS);
    nodes.stepMs = prng.pick([2, 30, 150]);
    nodes.catchUpMs = prng.pick([0, 0, 0, 1_200]);
    nodes.wires.echoShare = prng.pick([0, 0.5]);
    events.act("round", `at key ${this.#focus}, with steps of ${nodes.stepMs} ms`);
    const backup = prng.chance(0.2) ? await this.#wait(backUp(world)) : undefined;
    const scratch = this.#loadOf(TOOL_SCRATCH);
    const hasDeletion = prng.chance(0.2);
    await this.#together([
      ...this.#some(1, 4, () => this.#strike()),
      ...this.#some(2, 4, () => this.#operate()),
      ...this.#some(0, 2, () => this.#disturbLibrary()),
      ...(this.#loads.has(SHARED) ? [() => rejectionOf(moveToOtherKind(this))] : []),
      ...(hasDeletion ? [() => this.#recreate(scratch, !backup && prng.chance(0.6))] : []),
    ]);
    if (backup !== undefined) {
      const restore = () => restoreAmidMove(this, backup, this.#focus);
      await this.#together([restore, ...this.#some(0, 2, () => this.#strike())]);
      // The restore undoes a deletion, so the earlier data must be served again.
      if (hasDeletion) await this.#wait(chooseDeletedKeyspace(world));
      await this.#wait(this.#reopen(scratch));
    }
    const hasDiskFault = prng.chance(0.15);
    if (backup || hasDeletion || hasDiskFault || prng.chance(0.5)) await this.#untilServed();
    if (hasDiskFault) await this.#wait(rejectionOf(loseSpareDisk(this, this.#focus)));
  }

  #some(least: number, most: number, act: Act): Act[] {
    return Array.from({ length: this.world.between(least, most) }, () => act);
  }

  async #together(acts: readonly Act[]): Promise<void> {
    const { world } = this;
    const spreadMs = world.prng.pick([300, 2_000, 4_000]);
    await this.#wait(
      Promise.all(acts.map((act) => world.pass(world.between(0, spreadMs)).then(act))),
    );
  }

  async #strike(): Promise<void> {
    const { events, prng } = this.world;
    const [name, fault] = prng.pick(Object.entries(TOOL_FAULTS));
    const id = prng.chance(0.4) ? ownerOf(this, this.#focus) : prng.pick(this.nodes.ids);
    const ms = prng.pick(FAULT_MS);
    events.act(name, `(${id}, ${ms} ms)`);
    await fault(this, id, ms);
    events.say(`over: ${name} (${id})`);
  }

  async #operate(): Promise<void> {
    const { events, prng } = this.world;
    const favoured = Object.entries(TOOL_OPERATIONS).filter(([name]) => /fro$|step$/.test(name));
    const [name, operate] = prng.pick([...Object.entries(TOOL_OPERATIONS), ...favoured]);
    const key = prng.chance(0.7) ? this.#focus : prng.pick(KEYS);
    events.say(`* ${name} at key ${key}`);
    const rejection = await rejectionOf(operate(this, key));
    if (rejection === undefined) events.count(name);
    else events.say(`rejected: ${name}: ${rejection.message}`);
  }

  async #disturbLibrary(): Promise<void> {
    const { world } = this;
    const { events, prng } = world;
    const key = prng.pick(KEYS);
    if (prng.chance(0.5)) {
      const [name, operate] = prng.pick(Object.entries(OPERATIONS));
      events.act("library operation", `${name} at key ${key}`);
      await rejectionOf(operate(world, key));
      return;
    }
    const [name, fault] = prng.pick(Object.entries(FAULTS));
    events.act("library fault", name);
    await fault(world, prng.pick(world.nodeIds), prng.pick(FAULT_MS), key);
  }

  async #recreate(old: ToolLoad, purgeData: boolean): Promise<void> {
    const { world } = this;
    await rejectionOf(there(TOOL_OPERATIONS["move of hashed keys"])(this, this.#focus));
    await world.pass(world.between(0, 4 * this.nodes.stepMs));
    world.events.act(purgeData ? "purge" : "deletion");
    await old.load.routes.close();
    const { keyspaceId } = old.load.keyspace;
    const request = { keyspace: TOOL_SCRATCH, keyspaceId, force: true, purgeData };
    await insist(world, () => world.cadastre.client.keyspaces.deleteKeyspace(request), "NOT_FOUND");
    if (purgeData) this.#purged.push(old);
    await this.#create(TOOL_SCRATCH);
    await this.#fill(TOOL_SCRATCH);
  }

  async #reopen(scratch: ToolLoad): Promise<void> {
    const { world } = this;
    await this.#loadOf(TOOL_SCRATCH).load.routes.close();
    await insist(world, async () => {
      scratch.load.routes = await world.cadastre.routes(TOOL_SCRATCH);
    });
    this.#loads.set(TOOL_SCRATCH, scratch);
  }

  async #keepChecking(): Promise<void> {
    const { nodes, world } = this;
    for (let turn = 0; ; turn++) {
      nodes.guards.check([...nodes.guards.ofLibrary, ...nodes.processes.values()]);
      checkMoves(this, this.#counted);
      if (turn % 4 === 0) {
        checkMembers(world, this.#loadOf(KEYSPACE).load);
        if (world.damagedId === undefined) for (const one of this.#ofTools) checkOwners(this, one);
      }
      await world.pass(STEP_MS);
    }
  }

  /** The client of the round's range is the busiest, so that writes meet each step of a move. */
  async #keepCalling(keyspace: string, clients: readonly string[]): Promise<void> {
    const { world } = this;
    const { prng } = world;
    const { load } = this.#loadOf(keyspace);
    while (this.#isCalling) {
      const client = prng.pick(clients);
      await world.pass(world.between(0, keyspace === TOOLS && client === this.#focus ? 60 : 800));
      const key = prng.pick(keysOf(client));
      const kind = prng.pick(CALLS);
      const deadlineMs = prng.pick([8, 100, 300, 1_000, 4_000]);
      await (kind === "read" ? load.read(key, deadlineMs) : load.write(kind, key, { deadlineMs }));
    }
  }

  #notServed(): string | undefined {
    const { nodes, world } = this;
    const absent = [
      ...world.nodeIds.filter((id) => world.processes.get(id)?.node === undefined),
      ...nodes.ids.filter((id) => nodes.processes.get(id)?.seat === undefined),
    ];
    if (absent.length > 0) return `${absent.join()} has not joined`;
    const complaints = this.#ofTools.map((one) => notServed(this, one));
    return complaints.find(Boolean) ?? notWhole(world, this.#loadOf(KEYSPACE).load);
  }

  #untilServed(): Promise<void> {
    return this.world.pacer.untilNo(100, () => this.#notServed());
  }

  /** A node that has just restarted has no mover yet, so the operator may have to ask again. */
  async #checkOtherMover(): Promise<void> {
    const { world } = this;
    for (let left = 30; ; left--) {
      const rejection = await this.#wait(moveToOtherKind(this));
      if (rejection?.refusal.metadata["cause"] === "otherMover") break;
      const what = `a move to the other kind of node ends with: ${rejection?.message ?? "success"}`;
      must(rejection !== undefined && left > 0, LIKE_MOVERS, what);
      await this.#wait(world.pass(1_000));
    }
    world.events.count("otherMover");
  }

  async #drainAndRest(): Promise<void> {
    const { nodes, world } = this;
    const { ownership } = world.cadastre.client;
    const { load } = this.#loadOf(KEYSPACE);
    const nodeId = world.prng.pick(nodes.ids);
    world.events.act("last drain", nodeId);
    await this.#wait(insist(world, () => ownership.drainNode({ nodeId })));
    await world.pacer.untilNo(200, () =>
      [
        this.#notServed(),
        unfinishedMove(this),
        ...this.#ofTools.map((one) => strayRows(this, one) ?? anyRows([nodeId], one)),
        ...this.#purged.map((one) => anyRows(nodes.ids, one)),
        orphanOf(world, load),
        world.map.unfinished,
      ].find(Boolean),
    );
    for (const one of this.#ofTools) await checkAllKeys(this, one);
    await checkAtRest(world, load);
  }

  /** The range's former owner may still have a retired copy, which lacks the last write. */
  async #loseSoleCopy(): Promise<void> {
    const { nodes, world } = this;
    const { load } = this.#loadOf(TOOLS);
    const key = there(keysOf(this.#focus)[0]);
    await rejectionOf(
      moveAway(this, key, 60_000).then((started) => reaches(this, started, "settle")),
    );
    if (!(await load.write("put", key))) return;
    world.map.check();
    const id = ownerOf(this, key);
    const holders = nodes.ids.filter((one) => load.wrongOn(one, undefined, [key]) === undefined);
    if (holders.join() !== id) return;
    world.events.act("sole copy lost", id);
    world.damagedId = id;
    const restart = nodes.strike(id, "killed");
    nodes.emptyStore(id);
    await restart();
    const isAnswered = await load.read(key, 4 * LEASE_MS);
    must(!isAnswered, LOSS_IS_NOT_HIDDEN, `key ${key} is served although its sole copy is lost`);
  }

  #wait<T>(work: Promise<T>): Promise<T> {
    return this.world.pacer.wait(work, "the operator's calls end", STEP_MS);
  }
}
