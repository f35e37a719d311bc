/**
 * The profile of a key's state (law 60). Nodes with three replicas serve the accounts of
 * test/kit/ledger through `node.http` and `node.alarm`, under the faults of the mixed profile. A
 * round aims at the range of one account, and damages at most one disk.
 */

import { Prng } from "../../../../src/common/base/prng.ts";
import type { Descriptor } from "../../../../src/common/wire/api.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { there } from "../../../kit/there.ts";
import { must } from "../../properties/must.ts";
import { describeRange, inSyncOf } from "../checks/map-checks.ts";
import { COPIES_EQUAL } from "../checks/properties.ts";
import { DISK_FAULTS, type Fault, FAULT_MS, FAULTS } from "../faults.ts";
import { KEYSPACE, NODE_IDS } from "../layout.ts";
import { insist, OPERATIONS } from "../operations.ts";
import { rejectionOf } from "../rejection.ts";
import type { DataWorld, Profile } from "../world.ts";
import { ACCOUNTS, Customers, startBranch } from "./bank.ts";

const ROUNDS = 4;
const CALLERS = 6;
const STEP_MS = 20;
/** Copies must look whole for this long, because a node finishes a copy after its last key. */
const WHOLE_FOR_MS = 1_500;

/** The two that are left out name places that a hash keyspace does not have. */
const { "range split or merge": _, "shard split": __, ...ON_ANY_KEYSPACE } = OPERATIONS;
const CHANGES: typeof OPERATIONS = { ...ON_ANY_KEYSPACE, split, merge };

/** What a long run must have met. */
export const STATE_COVERAGE: readonly string[] = [
  ...[FAULTS, DISK_FAULTS, CHANGES].flatMap((table) => Object.keys(table)),
  ...["acknowledged", "unknown", "not applied"].flatMap((one) => [one, `repeat ${one}`]),
  ...["split", "merged", "expired"].map((cause) => `range ${cause}`),
  "move done",
  "read",
  "alarm",
  "follower",
  "payment",
];

export function stateProfile(seed: number): Profile {
  const prng = Prng.fromSeed(seed + 2 ** 31);
  const hasTable = prng.chance(0.5);
  const skews = new Map(NODE_IDS.map((id) => [id, prng.pick([0, 0, 20, 1_500])]));
  return {
    options: {
      replicas: 3,
      minInSync: 2,
      hasTable,
      // Without a table, a short log would forget receipts.
      logBytes: hasTable ? prng.pick([undefined, 8_000, 40_000]) : undefined,
      pageBytes: prng.pick([600, 2_000, 20_000]),
      wallAheadMsOf: (id) => skews.get(id) ?? 0,
      // A failing alarm waits for up to a minute.
      patienceMs: 300_000,
    },
    run: async (world) => new StateRun(world, await open(world)).run(),
  };
}

async function open(world: DataWorld): Promise<Customers> {
  const { cadastre, map, pacer, prng } = world;
  world.program = (...given) => startBranch(world, ...given);
  const options = { partitions: 4, state: true, repairAfterMs: prng.pick([1_000, 4_000]) };
  await pacer.wait(insist(world, () => world.createKeyspace(KEYSPACE, options)));
  const ids = NODE_IDS.slice(0, world.between(3, 5));
  await pacer.wait(Promise.all(ids.map((id) => world.start(id))));
  pacer.inBackground(map.watch(KEYSPACE));
  return new Customers(world, await pacer.wait(cadastre.routes(KEYSPACE)));
}

class StateRun {
  readonly #world: DataWorld;
  readonly #customers: Customers;
  /** The account whose range this round aims at. */
  #focus = there(ACCOUNTS[0]);
  #isCalling = true;

  constructor(world: DataWorld, customers: Customers) {
    this.#world = world;
    this.#customers = customers;
  }

  async run(): Promise<void> {
    const world = this.#world;
    const { events, pacer } = world;
    const { auditor } = this.#customers;
    await this.#untilWhole();
    const callers = Promise.all(Array.from({ length: CALLERS }, () => this.#keepCalling()));
    pacer.inBackground(callers);
    for (let round = 0; round < ROUNDS; round++) await this.#round();
    this.#isCalling = false;
    events.say("all faults have healed");
    await pacer.wait(callers, "the callers end", STEP_MS);
    await this.#untilWhole();
    await pacer.wait(this.#untilAtRest(), "all alarms have fired", STEP_MS);
    auditor.close();
    await this.#untilWhole();
    this.#checkCopies();
    const counts = Object.entries(auditor.summary()).filter(([, count]) => count > 0);
    Object.assign(events.coverage, Object.fromEntries(counts));
    events.say(JSON.stringify(counts));
  }

  async #round(): Promise<void> {
    const world = this.#world;
    const { pacer, prng } = world;
    this.#focus = prng.pick(ACCOUNTS);
    world.events.say(`a round at ${this.#focus}`);
    const hasDiskFault = prng.chance(0.5);
    const acts = [
      ...Array.from({ length: world.between(1, 4) }, () => () => this.#strike(FAULTS)),
      ...Array.from({ length: world.between(1, 3) }, () => () => this.#change(CHANGES)),
      ...(prng.chance(0.4) ? [() => this.#change({ split, merge })] : []),
      ...(hasDiskFault ? [() => this.#strike(DISK_FAULTS)] : []),
    ];
    const spreadMs = prng.pick([300, 2_000, 4_000]);
    const running = acts.map((act) => world.pass(world.between(0, spreadMs)).then(act));
    await pacer.wait(Promise.all(running), "the round's operations end", STEP_MS);
    if (hasDiskFault || prng.chance(0.5)) await this.#untilWhole();
  }

  async #strike(faults: Readonly<Record<string, Fault>>): Promise<void> {
    const world = this.#world;
    const { events, prng } = world;
    const [name, fault] = prng.pick(Object.entries(faults));
    const holders = world.holdersOf(this.#focus);
    const id = prng.pick(prng.pick([holders.slice(0, 1), holders, world.nodeIds]));
    const ms = prng.pick(FAULT_MS);
    if (faults === DISK_FAULTS) world.damagedId = id;
    events.act(name, `(${id}, ${ms} ms)`);
    await fault(world, id, ms, this.#focus);
    events.say(`over: ${name} (${id})`);
  }

  async #change(changes: typeof OPERATIONS): Promise<void> {
    const { events, prng } = this.#world;
    const [name, change] = prng.pick(Object.entries(changes));
    events.say(`* ${name}`);
    const rejection = await rejectionOf(change(this.#world, this.#focus));
    if (rejection === undefined) events.count(name);
    else events.say(`rejected: ${name}: ${rejection.message}`);
  }

  async #keepCalling(): Promise<void> {
    const world = this.#world;
    const { prng } = world;
    while (this.#isCalling) {
      const key = prng.chance(0.5) ? this.#focus : prng.pick(ACCOUNTS);
      await (prng.chance(0.25) ? this.#customers.read(key) : this.#customers.order(key));
      await world.pass(world.between(0, 400));
    }
  }

  /** An alarm that fires between two reads may pay into an account that was read before. */
  async #untilAtRest(): Promise<void> {
    for (let quietCount = 0; quietCount < 2;) {
      const reads = ACCOUNTS.map((key) => this.#customers.read(key, 20_000));
      const statements = await Promise.all(reads);
      const isQuiet = statements.every((one) => one && one.entries.at(-1)?.alarm === undefined);
      quietCount = isQuiet ? quietCount + 1 : 0;
      await this.#world.pass(2_000);
    }
  }

  async #untilWhole(): Promise<void> {
    const world = this.#world;
    let last = { atMs: world.nowMs, complaint: "" };
    await world.pacer.untilNo(100, () => {
      const complaint = notWhole(world);
      if (complaint !== undefined) last = { atMs: world.nowMs, complaint };
      return world.nowMs - last.atMs < WHOLE_FOR_MS ? last.complaint : undefined;
    });
    world.damagedId = undefined;
    world.events.say("all copies are whole");
  }

  #checkCopies(): void {
    const world = this.#world;
    for (const range of world.map.rangesOf(KEYSPACE)) {
      const copies = inSyncOf(range).map((id) => {
        const entries = [...world.diskOf(id).store.entries(KEYSPACE, range)];
        return Buffer.concat(entries.flatMap(({ key, value }) => [key, there(value)]));
      });
      const areEqual = copies.every((copy) => copy.equals(there(copies[0])));
      must(areEqual, COPIES_EQUAL, `the copies differ in ${describeRange(range)}`);
    }
  }
}

function notWhole({ map, nodeIds, processes }: DataWorld): string | undefined {
  const absent = nodeIds.find((id) => processes.get(id)?.node === undefined);
  if (absent !== undefined) return `${absent} has not joined`;
  const ranges = map.rangesOf(KEYSPACE);
  const wanting = ranges.find((range) => {
    const served = processes.get(range.owner?.nodeId ?? "")?.node?.ranges() ?? [];
    const isServed = served.some(({ rangeId }) => rangeId === range.rangeId);
    const members = inSyncOf(range).filter((id) => processes.has(id));
    return !isServed || range.acceptedEpoch !== range.epoch || members.length !== 3;
  });
  if (ranges.length === 0) return "there are no ranges";
  return wanting && `no owner or no three copies of ${describeRange(wanting)}`;
}

/** Splits the range just before the account, unless a move is still running there. */
async function split(world: DataWorld, account: string): Promise<void> {
  const splitKey = positionAt(account.charCodeAt(0));
  const range = await rangeAt(world, splitKey);
  const request = { group: range.group, range: expectedOf(range), splitKey };
  await world.cadastre.client.ownership.splitRange({ ...request, atOnce: false });
}

/** Only ranges with the same owner and copies can be merged, as they are just after a split. */
async function merge(world: DataWorld, account: string): Promise<void> {
  await rejectionOf(split(world, account));
  await world.pass(world.between(100, 2_000));
  const left = await rangeAt(world, positionAt(account.charCodeAt(0) - 1));
  const right = await rangeAt(world, positionAt(account.charCodeAt(0)));
  const sides = { left: expectedOf(left), right: expectedOf(right) };
  await world.cadastre.client.ownership.mergeRanges({ group: left.group, ...sides, atOnce: false });
}

function positionAt(firstByte: number): Uint8Array {
  return Uint8Array.of(firstByte, 0, 0, 0, 0, 0, 0, 0);
}

async function rangeAt({ cadastre }: DataWorld, key: Uint8Array): Promise<Descriptor> {
  return (await cadastre.client.directory.lookup({ keyspace: KEYSPACE, key, isPosition: true }))
    .route.descriptor;
}
