/**
 * One replica as an immutable value: the real core, its disk, and the writes under way. Equal
 * replicas are one object, and what an event makes of one is worked out once: millions of states of
 * a group are made of far fewer of them.
 */

import type { LogIndex, MonotonicMs, ReplicaId } from "../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { RaftCore } from "../../../src/directory/raft/core.ts";
import { checkStep } from "../invariants/raft.ts";
import type { Message } from "../../../src/directory/raft/messages.ts";
import type { Outbound, Output, Persist, ReadReady } from "../../../src/directory/raft/output.ts";
import type {
  RaftConfig,
  RestoredState,
  SnapshotPoint,
} from "../../../src/directory/raft/types.ts";
import type { Given } from "../../directory/raft/checked-core.ts";
import { firstConfiguration, raftConfig } from "../../directory/raft/raft-config.ts";
import { SimDisk } from "../raft/raft-disk.ts";

/** What happens only as often as a scope allows. */
export const STIMULI = [
  "timeout",
  "heartbeat",
  "disconnect",
  "crash",
  "propose",
  "read",
  "transfer",
  "shrink",
  "checkpoint",
] as const;
export type Stimulus = (typeof STIMULI)[number];

/** sync: the oldest write completes. fetch: the offered snapshot has arrived. */
export type Event = Stimulus | "sync" | "fetch" | Letter;

export interface Letter {
  readonly id: number;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly message: Message;
}

interface Host {
  core: RaftCore;
  disk: RestoredState;
  writes: readonly { readonly persist: Persist; readonly held: readonly Letter[] }[];
  fetching: SnapshotPoint | undefined;
  lastReadId: number;
}

export interface Replica extends Readonly<Host> {
  readonly id: number;
  /** Each entry as text, at its index; undefined where it is compacted away. */
  readonly log: readonly (string | undefined)[];
  readonly effects: Map<Event, Effect>;
}

export interface Effect {
  readonly replica: Replica;
  readonly sent: readonly Letter[];
  readonly readsReady: readonly ReadReady[];
}

/** One object for each key, numbered from 0. */
export class Pool<Value> {
  readonly #values = new Map<string, Value>();

  get(key: string, make: (id: number) => Value): Value {
    let value = this.#values.get(key);
    if (value === undefined) {
      value = make(this.#values.size);
      this.#values.set(key, value);
    }
    return value;
  }
}

export class Replicas {
  /** Whether test/sim/invariants/raft.ts judges each step of a core. */
  readonly checksSteps: boolean;
  readonly #replicas = new Pool<Replica>();
  readonly #letters = new Pool<Letter>();

  constructor(checksSteps: boolean) {
    this.checksSteps = checksSteps;
  }

  newborn(self: ReplicaId): Replica {
    const disk = emptyDisk().restore();
    const core = new RaftCore(configOf(self), disk);
    return this.#replica({ core, disk, writes: [], fetching: undefined, lastReadId: 0 });
  }

  /** An event that cannot happen to this replica leaves it as it is. */
  effectOf(replica: Replica, event: Event): Effect {
    let effect = replica.effects.get(event);
    if (effect === undefined) {
      const turn = new Turn(this, replica);
      turn.take(event);
      effect = { replica: this.#replica(turn.host), sent: turn.sent, readsReady: turn.readsReady };
      replica.effects.set(event, effect);
    }
    return effect;
  }

  letter(from: ReplicaId, { to, message }: Outbound): Letter {
    const key = JSON.stringify([from, to, message]);
    return this.#letters.get(key, (id) => ({ id, from, to, message }));
  }

  #replica(host: Host): Replica {
    const { core, disk, fetching, lastReadId } = host;
    const writes = host.writes.map(({ persist, held }) => [persist, held.map(({ id }) => id)]);
    const key = JSON.stringify([core.canonicalForm(), disk, writes, fetching, lastReadId]);
    return this.#replicas.get(key, (id) => ({ ...host, id, log: logOf(core), effects: new Map() }));
  }
}

/** One event, on a copy. */
class Turn {
  readonly host: Host;
  readonly sent: Letter[] = [];
  readonly readsReady: ReadReady[] = [];
  readonly #replicas: Replicas;
  readonly #config: RaftConfig;

  constructor(replicas: Replicas, { core, disk, writes, fetching, lastReadId }: Host) {
    this.#replicas = replicas;
    this.#config = configOf(core.self);
    this.host = { core: core.clone(), disk, writes, fetching, lastReadId };
  }

  take(event: Event): void {
    const { host } = this;
    const { core, fetching } = host;
    if (typeof event !== "string") {
      this.#step({ kind: "message", from: event.from, message: event.message });
      return;
    }
    switch (event) {
      case "sync":
        return this.#sync();
      case "fetch":
        host.fetching = undefined;
        if (fetching !== undefined) this.#step({ kind: "snapshotReceived", position: fetching });
        return;
      case "timeout":
        for (let tick = 0; tick < this.#config.electionTimeoutTicksMax; tick++) {
          if (this.#step({ kind: "tick" }).transitions.length > 0) break;
        }
        return;
      case "heartbeat":
        if (core.role === "leader") this.#step({ kind: "tick" });
        return;
      case "disconnect":
        if (core.leaderId !== undefined)
          this.#step({ kind: "peerUnreachable", peer: core.leaderId });
        return;
      case "crash":
        // One that keeps some of the writes is their syncs, a crash, and letters that never arrive.
        host.core = new RaftCore(this.#config, host.disk);
        host.writes = [];
        host.fetching = undefined;
        return;
      case "propose":
        this.#step({ kind: "propose", proposalId: 0, payloads: [Uint8Array.of(core.self)] });
        return;
      case "read":
        if (core.leaderId !== undefined)
          this.#step({ kind: "readIndex", readId: ++host.lastReadId });
        return;
      case "transfer":
        this.#step({ kind: "transfer", target: undefined });
        return;
      case "shrink":
        return this.#shrink();
      case "checkpoint":
        return this.#checkpoint();
    }
  }

  #sync(): void {
    const [write, ...later] = this.host.writes;
    if (write === undefined) return;
    const { persist, held } = write;
    const disk = emptyDisk();
    disk.preset(this.host.disk);
    if (persist.snapshot !== undefined) disk.addFile(persist.snapshot);
    disk.submit(persist);
    disk.startWrite(1);
    disk.finishWrite();
    this.host.disk = disk.restore();
    this.host.writes = later;
    this.sent.push(...held);
    this.#step({ kind: "persisted", lastTerm: persist.lastTerm, lastIndex: persist.lastIndex });
  }

  /** To the leader alone: of three, only then need an old and a new majority not meet. */
  #shrink(): void {
    const { self, configuration } = this.host.core;
    const { voters, changeCount: asOf } = configuration.configuration;
    const change = { add: [], promote: [], remove: voters.filter((voter) => voter !== self) };
    this.#step({ kind: "changeMembership", proposalId: 0, asOf, change });
  }

  #checkpoint(): void {
    const { core } = this.host;
    const entry = core.entryAt(core.status().deliveredIndex);
    if (entry === undefined) return;
    const { index, term, timeMs } = entry;
    this.#step({ kind: "applied", index });
    this.#step({ kind: "snapshotTaken", position: { index, term, timeMs } });
  }

  #step(given: Given): Output {
    const { host } = this;
    const { core } = host;
    const before = core.status();
    const input = { ...given, nowMs: 0 as MonotonicMs };
    const output = core.step(input);
    if (this.#replicas.checksSteps)
      checkStep({ config: this.#config, core, before, input, output });
    const toLetter = (outbound: Outbound): Letter => this.#replicas.letter(core.self, outbound);
    const { persist, sendNow, sendAfterPersist, fetches, readsReady } = output;
    if (persist !== undefined) host.writes = [...host.writes, { persist, held: [] }];
    host.fetching = fetches.at(-1)?.position ?? host.fetching;
    this.readsReady.push(...readsReady);
    this.sent.push(...sendNow.map(toLetter));
    const last = host.writes.at(-1);
    const held = union(last?.held ?? [], sendAfterPersist.map(toLetter));
    if (last === undefined) this.sent.push(...held);
    else host.writes = host.writes.with(-1, { ...last, held });
    return output;
  }
}

/** Ascending by id. */
export function union(some: readonly Letter[], others: readonly Letter[]): readonly Letter[] {
  return [...new Set([...some, ...others])].toSorted((a, b) => a.id - b.id);
}

/** Every entry travels alone, and a timeout has one length: the search decides who is first. */
function configOf(self: ReplicaId): RaftConfig {
  return raftConfig({ self, appendBytesMax: 1, electionTimeoutTicksMax: 11 });
}

function emptyDisk(): SimDisk {
  return new SimDisk(firstConfiguration(), () => {});
}

function logOf(core: RaftCore): Replica["log"] {
  return Array.from({ length: core.lastIndex + 1 }, (_, index) => {
    const entry = core.entryAt(index as LogIndex);
    return entry && `${entry.term} ${entry.kind} ${bytesToHex(entry.payload)}`;
  });
}
